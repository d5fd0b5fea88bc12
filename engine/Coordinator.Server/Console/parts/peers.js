// The peers of a group, and in a word how the group is.

import { h } from '../lib/dom.js';
import { moment, number, plural } from '../lib/format.js';
import { table } from './table.js';

/** Entries that a follower may be behind without anybody noticing: they are on their way. */
const LAG_MIN = 100;

/** @returns 'bad': it does not serve; 'warn': one more failure and it does not; 'good' */
export const toneOf = group =>
  group.leader === null || group.votersCaughtUp * 2 <= group.voters
    ? 'bad'
    : group.grantsHeldBackUntil || (group.failuresTolerated === 0 && group.voters > 1) || group.votersCaughtUp < group.voters
      ? 'warn'
      : 'good';

/** After a restore. */
export const heldBack = until => `Nobody gets a lock until ${moment(until)}, since the cluster was restored.`;

export function verdictOf(group) {
  const peers = `${group.votersCaughtUp} of ${plural(group.voters, 'voter')} ${group.voters === 1 ? 'has' : 'have'} caught up`;
  if (group.leader === null) return `No peer leads: requests wait or are refused. ${peers}.`;
  if (group.grantsHeldBackUntil) return `${heldBack(group.grantsHeldBackUntil)} ${peers}.`;
  if (group.voters === 1) return 'It has a single peer: if that fails, it stands still until the peer is back.';
  if (group.failuresTolerated === 0) return `One more failure, and it stands still: ${peers}.`;
  return `All is well: ${spareOf(group)}`;
}

/** What a group that is well can still lose. */
export const spareOf = group =>
  `${plural(group.failuresTolerated, 'more peer')} may fail. ${group.votersCaughtUp} of ${plural(group.voters, 'voter')} have caught up.`;

export const peersTable = (group, actionsOf) =>
  table(
    `Peers of group ${group.group}`,
    ['Peer', 'State', 'Where', '#Behind', ...(actionsOf ? [''] : [])],
    group.peers.map(peer => ({
      key: peer.peer,
      cells: [
        h('span', null, `Peer ${peer.peer}`),
        [
          h('span', { class: `state ${stateTone(peer)}` }, peer.state),
          peer.role === 'learner' && ' learns',
          peer.detail && h('small', { class: 'detail' }, peer.detail),
        ],
        [peer.silo && h('span', { class: 'who' }, peer.silo), peer.database && h('small', null, ` ${peer.database}`)],
        lagOf(group, peer),
        ...(actionsOf ? [h('span', { class: 'actions' }, actionsOf(peer))] : []),
      ],
    })),
    'No peer is known here.',
  );

const stateTone = ({ state }) =>
  state === 'leader'
    ? 'lead'
    : state === 'follower' || state === 'learner'
      ? 'good'
      : ['quarantined', 'stopped', 'lost'].includes(state)
        ? 'bad'
        : 'warn';

function lagOf(group, peer) {
  if (['unknown', 'stopped', 'lost'].includes(peer.state)) return '–';
  const lag = Math.max(0, group.commitIndex - peer.appliedIndex);
  return lag < LAG_MIN ? h('span', { class: 'quiet' }, 'no') : h('b', { class: 'late' }, `${number(lag)} entries`);
}
