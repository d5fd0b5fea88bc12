// Access tokens: who has one, a new one, and the end of one.

import { call, read, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { accessTabs } from '../parts/accessTabs.js';
import { ask } from '../parts/dialog.js';
import { table } from '../parts/table.js';
import { button, index, note, when } from '../parts/words.js';

const DAY_SECONDS = 86400;

export function tokensView({ redraw, refresh }) {
  /** Told once: the cluster keeps only its hash. */
  let made = null;
  const create = async () => {
    const isMade = await ask({
      title: 'New access token',
      fields: [
        { name: 'identity', title: 'For whom', required: true, hint: 'The name that the policy knows, such as shop-api.' },
        { name: 'groups', title: 'Groups', hint: 'With commas between them.' },
        { name: 'days', title: 'Ends after so many days', hint: 'Empty: never.' },
        { name: 'note', title: 'Note' },
      ],
      confirm: 'Make it',
      run: async ({ identity, groups, days, note: words }) => {
        if (days.trim() && !(Number(days) > 0)) throw new Error(`“${days}” is no number of days.`);
        made = await send('POST', 'v1/access/tokens', {
          identity,
          groups: groups
            .split(',')
            .map(group => group.trim())
            .filter(Boolean),
          note: words,
          ...(days.trim() ? { expiresInSeconds: Number(days) * DAY_SECONDS } : {}),
        });
      },
    });
    if (!isMade) return;
    redraw();
    refresh();
  };
  return {
    title: 'Access tokens',
    everyMs: 10000,
    load: signal => readAll(signal),
    draw: tokens => [
      accessTabs('tokens'),
      made &&
        note(
          'good',
          'The token of ',
          h('b', null, made.identity),
          '. Copy it now: it is not shown again.',
          h('pre', { class: 'value', tabindex: 0, 'aria-label': 'Access token' }, made.token),
        ),
      h('div', { class: 'actions' }, button('New token…', create)),
      table(
        'Access tokens',
        ['Of', 'Groups', 'Made', 'By', 'Ends', 'Note', '#Number', ''],
        tokens.map(token => ({
          key: token.tokenId,
          cells: [
            token.identity,
            token.groups.join(', '),
            when(token.createdAt),
            token.createdBy,
            when(token.expiresAt) || 'never',
            token.note,
            index(token.tokenId),
            h('span', { class: 'actions' }, button('End…', () => end(token).then(refresh), { tone: 'danger' })),
          ],
        })),
        'There are none.',
      ),
    ],
  };
}

async function readAll(signal) {
  const all = [];
  for (let page = { more: true }; page.more; ) {
    page = await read('v1/access/tokens', { after: all.at(-1)?.tokenId }, signal);
    all.push(...page.tokens);
  }
  return all;
}

const end = token =>
  ask({
    title: 'End this token?',
    body: h('p', null, 'Within ten seconds nobody gets in with the token of ', h('b', null, token.identity), ' any more, and connections that it has opened are closed.'),
    confirm: 'End it',
    tone: 'danger',
    run: () => call('DELETE', `v1/access/tokens/${token.tokenId}`, { body: '{}', headers: { 'Content-Type': 'application/json' } }),
  });
