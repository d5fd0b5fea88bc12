// How the cluster is: what may fail now, who leads, which peers lag, the silos, and who waits.

import { h } from '../lib/dom.js';
import { duration, number, plural } from '../lib/format.js';
import { go, link } from '../lib/router.js';
import { otherSilos, programOf, readStatus, warningsOf } from '../lib/silos.js';
import { causesOf, loadWaits, troublesOf } from '../lib/waits.js';
import { groupPicker, groupsInUse, sessionsOf } from '../parts/groups.js';
import { peersTable, spareOf, toneOf, verdictOf } from '../parts/peers.js';
import { table } from '../parts/table.js';
import { upgradeOffer } from '../parts/upgrade.js';
import { facts, holderOf, joined, note, resourceLink, sessionLink } from '../parts/words.js';

const CAUSES_SHOWN = 6,
  GROUPS_LISTED = 50;

export const overviewView = () => ({
  title: 'Overview',
  everyMs: 2500,
  async load(signal) {
    const status = await readStatus(signal);
    const inUse = groupsInUse(status.groups);
    // Whoever may not see all waits still sees how the cluster is.
    return { status, isLarge: !inUse, waits: inUse && (await loadWaits(signal, inUse).catch(() => null)) };
  },
  draw({ status, isLarge, waits }, { isPast }) {
    const { groups } = status;
    const troubles = waits ? troublesOf(waits.resources) : { circle: [], long: [] };
    // What is on this page itself is not told twice.
    const warnings = warningsOf(status).filter(({ code }) => !waits || !['Deadlock', 'LongWait'].includes(code));
    const needsLook = warnings.length + troubles.circle.length + troubles.long.length > 0 || areProgramsMixed(status);
    return [
      isPast ? unknownNow() : verdict(status, needsLook),
      troubles.circle.length > 0 &&
        note(
          'warn',
          h('b', null, 'They wait for each other: '),
          joined(troubles.circle.map(resourceLink)),
          '. It is a deadlock, unless one of the programs does several things at once and lets go by itself. ',
          h('a', { href: link('waits') }, 'See who waits for whom'),
        ),
      troubles.long.length > 0 && longWait(troubles.long),
      warnings.map(({ silo, code, detail }) => note('warn', h('b', null, silo ? `${silo}: ${code}` : code), ' ', detail)),
      areProgramsMixed(status) && note('plain', 'The silos run different versions of the program, as during an upgrade: see below.'),
      groups
        .filter(group => group.notice)
        .slice(0, 5)
        .map(group => note('plain', group.notice)),
      waits && waiting(waits),
      isLarge && waitingSomewhere(),
      groups.length === 1 ? onlyGroup(groups[0]) : manyGroups(groups),
      status.silos && silos(status),
    ];
  },
});

/** A silo that is not reached tells none. */
const areProgramsMixed = ({ silos }) => new Set((silos ?? []).filter(silo => silo.link !== 'down').map(programOf)).size > 1;

const unknownNow = () =>
  h(
    'section',
    { class: 'verdict unknown', 'aria-label': 'How the cluster is' },
    h('p', { class: 'headline' }, 'How the cluster is now is not known here.'),
    otherSilos().length > 0 && h('p', null, 'The other silos may well serve.'),
  );

const longWait = ([{ resource, waiter }, ...others]) =>
  note(
    'warn',
    h('b', null, `Waiting for ${duration(waiter.waitedSeconds)}: `),
    sessionLink(waiter.sessionId, waiter.sessionMetadata),
    ', for ',
    resourceLink(resource),
    others.length > 0 && `, and ${plural(others.length, 'other')} for very long`,
    '. The holder may hang.',
  );

/** @param needsLook the groups may be well, and something else is not */
function verdict({ groups, durability, upgrade }, needsLook) {
  const tones = groups.map(toneOf);
  const tone = tones.includes('bad') ? 'bad' : tones.includes('warn') ? 'warn' : 'good';
  const count = wanted => tones.filter(one => one === wanted).length;
  const text =
    groups.length === 1
      ? verdictOf(groups[0])
      : tone === 'good'
        ? groups.some(group => group.voters === 1)
          ? `All ${number(groups.length)} groups are well. One with a single peer stands still if that fails, until it is back.`
          : `All ${number(groups.length)} groups are well: each goes on when a peer fails.`
        : [
            count('bad') && `${plural(count('bad'), 'group')} without a quorum.`,
            count('warn') && `${plural(count('warn'), 'group')} with a peer that lags or is gone, or that grants nothing yet.`,
          ]
            .filter(Boolean)
            .join(' ');
  return h(
    'section',
    { class: `verdict ${tone === 'good' && needsLook ? 'warn' : tone}`, 'aria-label': 'How the cluster is' },
    h('p', { class: 'headline' }, tone === 'good' && needsLook ? 'The cluster serves, and something needs a look.' : text),
    tone === 'good' && needsLook && h('p', null, groups.length === 1 && groups[0].voters > 1 ? spareOf(groups[0]) : text),
    durability &&
      h(
        'p',
        null,
        durability.faultsTolerated === 0
          ? 'No PostgreSQL server may be lost'
          : `${plural(durability.faultsTolerated, 'PostgreSQL server')} may be lost, and no data with ${durability.faultsTolerated === 1 ? 'it' : 'them'}`,
        durability.because ? `: ${durability.because}.` : '.',
      ),
    upgrade?.possible > upgrade?.level && upgradeOffer(upgrade),
  );
}

function waiting({ resources, isPart }) {
  const requests = resources.reduce((sum, resource) => sum + resource.waiters.length, 0);
  const causes = causesOf(resources);
  return h(
    'section',
    null,
    h('h2', null, 'Waiting now'),
    requests === 0
      ? h('p', { class: 'empty' }, 'Nobody waits for anything.')
      : [
          h(
            'p',
            null,
            `${isPart ? 'More than ' : ''}${plural(requests, 'request waits', 'requests wait')} for ${plural(resources.length, 'name')}. `,
            h('a', { href: link('waits') }, 'See who waits for whom'),
          ),
          causes.length > 0 &&
            table(
              'Who keeps others waiting',
              ['Who keeps others waiting', 'With', '#Held for', '#Waiting'],
              causes.slice(0, CAUSES_SHOWN).map(cause => ({
                key: cause.holder.sessionId ?? cause.holder.leaseId,
                cells: [
                  holderOf(cause.holder),
                  joined(cause.resources.slice(0, 3).map(resourceLink)),
                  duration(cause.holder.heldSeconds),
                  number(cause.waiting),
                ],
              })),
            ),
        ],
  );
}

const waitingSomewhere = () =>
  h(
    'section',
    null,
    h('h2', null, 'Waiting now'),
    h(
      'p',
      null,
      'Many groups are in use, and are asked who waits only when you want to know: ',
      h('a', { href: link('waits') }, 'see who waits for whom'),
      '.',
    ),
  );

const onlyGroup = group =>
  h(
    'section',
    null,
    h('h2', null, 'Peers'),
    peersTable(group),
    h(
      'p',
      null,
      `Term ${number(group.term)}${sessionsOf(group) === null ? '' : `, ${plural(group.sessions, 'session')}`}. `,
      h('a', { href: link('group', group.group) }, 'Change who leads, add or remove peers'),
    ),
  );

function manyGroups(groups) {
  const troubled = groups.filter(group => toneOf(group) !== 'good');
  return h(
    'section',
    null,
    h('h2', null, `${number(groups.length)} groups`),
    groupPicker(groups.length, '', chosen => go(link('group', chosen)), 'open'),
    // The field above leads to each from the keyboard: a thousand stops on the way down would be too many.
    h(
      'div',
      { class: 'cells' },
      groups.map(group =>
        h('a', {
          key: group.group,
          class: toneOf(group),
          tabindex: -1,
          href: link('group', group.group),
          title: `Group ${group.group}: ${verdictOf(group)}`,
          'aria-label': `Group ${group.group}: ${toneOf(group)}`,
        }),
      ),
    ),
    troubled.length > 0 &&
      table(
        'Groups that need a look',
        ['Group', 'What is the matter', '#Leader'],
        troubled.slice(0, GROUPS_LISTED).map(group => ({
          key: group.group,
          cells: [
            h('a', { href: link('group', group.group) }, `Group ${group.group}`),
            verdictOf(group),
            group.leader === null ? 'none' : `peer ${group.leader}`,
          ],
        })),
      ),
  );
}

const silos = status =>
  h(
    'section',
    null,
    h('h2', null, 'Silos'),
    table(
      'Silos',
      ['Silo', 'Address', 'Link', 'Program', ...(status.groups.length > 1 ? ['#Leads'] : [])],
      status.silos.map(silo => ({
        key: silo.silo,
        cells: [
          h('span', { class: 'who' }, silo.silo),
          silo.url && h(silo.link === 'self' ? 'span' : 'a', { class: 'who', href: silo.link === 'self' ? null : silo.url }, silo.url),
          h('span', { class: `state ${silo.link === 'down' ? 'bad' : 'good'}` }, silo.link === 'self' ? 'this one' : silo.link),
          programOf(silo),
          ...(status.groups.length > 1 ? [number(silo.leads ?? 0)] : []),
        ],
      })),
    ),
    status.database &&
      facts([
        ['Database of this silo', status.database.available ? 'answers' : 'does not answer'],
        ['Refused settings', status.database.refusals?.join('; ')],
      ]),
  );
