// Makes the keys of a prefix what they were at a revision, after showing what that changes.

import { get, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { moment, number, plural, readMoment } from '../lib/format.js';
import { ask } from './dialog.js';
import { diff } from './diff.js';
import { index, note, when } from './words.js';

/** Of each listing. More would take the page too long. */
const PAGES_MAX = 10;

const HOUR_MS = 3600000;

export async function rollBack(prefix) {
  let revision = null,
    at = null,
    changes = null,
    end = null;
  const chosen = await ask({
    title: `Roll back ${prefix || 'all keys'}?`,
    body: h(
      'p',
      null,
      'All keys that begin with ',
      h('b', { class: 'name' }, prefix || 'anything'),
      ' become what they were at a revision, or at a time. You see first what that changes.',
    ),
    fields: [
      {
        name: 'revision',
        title: 'Revision or time',
        required: true,
        hint: `A key's page lists the revisions that have changed it. A time is yours, such as 14:00 or ${moment(Date.now() - HOUR_MS).slice(0, 16)}.`,
      },
    ],
    confirm: 'Show what it changes',
    run: async values => {
      [revision, at] = await revisionOf(values.revision, prefix);
      ({ changes, end } = await compare(prefix, revision));
    },
  });
  if (!chosen) return false;
  let isOld = false;
  do {
    const shown = { changes, end, isOld, at, revision };
    isOld = false;
    const isDone = await confirm(prefix, shown, async () => {
      ({ changes, end } = await compare(prefix, revision));
      isOld = signOf({ changes, end }, shown.isOld) !== signOf(shown, shown.isOld);
      if (!isOld) await send('POST', 'v1/config/rollback', { prefix, revision });
    });
    if (!isDone) return false;
  } while (isOld);
  return true;
}

/**
 * The same for two comparisons that would change the same.
 * @param isAgain whether it was asked before: then the same keys will do, as some may be written all the time
 */
const signOf = ({ changes, end }, isAgain) => JSON.stringify([end, changes.map(({ key, now }) => [key, isAgain || now?.modifyRevision])]);

/** @param isOld whether it was asked before, and the keys have changed since */
function confirm(prefix, { changes, end, isOld, at, revision }, run) {
  const isNothing = changes.length === 0 && !end;
  return ask({
    title: isNothing ? 'Nothing to roll back' : `Roll back ${end ? prefix || 'all keys' : plural(changes.length, 'key')}?`,
    body: isNothing
      ? h('p', null, 'The keys are what they were then.')
      : [
          at && h('p', null, 'To what was in force at ', when(at), ', revision ', index(revision), '.'),
          isOld && note('warn', 'The keys have changed since you looked. This is what it changes now.'),
          h('p', null, 'Done as one new revision, which can be rolled back too. Keys that are bound to a session stay as they are.'),
          end &&
            note(
              'warn',
              'Only the keys up to ',
              h('b', { class: 'name' }, end),
              ` were compared: ${changes.length === 0 ? 'none' : number(changes.length)} of them would change. The roll-back is of all.`,
            ),
          h(
            'div',
            null,
            changes.map(({ key, now, then }) => {
              const name = h('span', { class: 'name' }, key);
              return now && then
                ? h(
                    'details',
                    { key },
                    h('summary', null, name, ' changes'),
                    now.secret ? h('p', { class: 'quiet' }, 'A secret value.') : diff(now.value ?? null, then.value ?? null),
                  )
                : h('p', { key }, name, then ? ' comes back' : ' is deleted');
            }),
          ),
        ],
    confirm: isNothing ? 'Good' : 'Roll back',
    tone: isNothing ? 'main' : 'danger',
    run: isNothing ? () => null : run,
  });
}

/** Of digits it is a revision; anything else is a time, and the cluster knows what was in force then. */
async function revisionOf(text, prefix) {
  if (/^[\d\s.,]+$/.test(text)) return [Number(text.replace(/\D/g, '')), null];
  const at = readMoment(text);
  if (!at) throw new Error(`“${text}” is no revision, and no time that has been: write 14:00, or ${moment(Date.now() - HOUR_MS).slice(0, 16)}.`);
  const response = await get('v1/config', { prefix, at: at.toISOString(), limit: 1, values: false });
  return [Number(response.headers.get('X-Coordinator-At-Revision')), at.toISOString()];
}

/** `end`: the last key that was compared, if there are more. */
async function compare(prefix, revision) {
  const [now, then] = await Promise.all([list(prefix), list(prefix, revision)]);
  // Past the end of the shorter listing a key may be missing only there.
  const [end] = [now, then]
    .filter(({ more }) => more)
    .map(({ entries }) => [...entries.keys()].at(-1))
    .sort();
  const changes = [...new Set([...now.entries.keys(), ...then.entries.keys()])]
    .filter(key => !end || key <= end)
    .sort()
    .map(key => ({ key, now: now.entries.get(key), then: then.entries.get(key) }))
    // What is bound to a session is left alone, and what was then does not come back.
    .filter(change => !change.now?.sessionId)
    .map(change => (change.then?.sessionId ? { ...change, then: undefined } : change))
    .filter(change => !isSame(change.now, change.then));
  return { changes, end };
}

/** All pages are of one revision. */
async function list(prefix, revision) {
  const entries = new Map();
  let page = { more: true };
  for (let i = 0; i < PAGES_MAX && page.more; i++) {
    const response = await get('v1/config', { prefix, revision, after: [...entries.keys()].at(-1) });
    revision ??= response.headers.get('X-Coordinator-Revision');
    page = await response.json();
    page.entries.forEach(entry => entries.set(entry.key, entry));
  }
  return { entries, more: page.more };
}

/** A secret value is not in a listing. */
const isSame = (now, then) =>
  now?.modifyRevision === then?.modifyRevision ||
  (now && then && !now.secret && now.contentType === then.contentType && now.value === then.value && now.valueBase64 === then.valueBase64);
