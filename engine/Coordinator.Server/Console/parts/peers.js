// The peers of a group and a summary of the group's health.

import { h } from '../lib/dom.js';
import { moment, number, plural } from '../lib/format.js';
import { table } from './table.js';

/** A lag below this number of entries is normal for replication in progress and is not shown. */
const LAG_MIN = 100;

/** The number of voters that can fail. Unlike failuresTolerated, it ignores shared machines and databases. */
const spareVoters = group => Math.max(0, group.votersCaughtUp - Math.floor(group.voters / 2) - 1);

/** @returns 'bad' if the group is unavailable, 'warn' if it is degraded, otherwise 'good' */
export const toneOf = group =>
  group.leader === null || group.votersCaughtUp * 2 <= group.voters
    ? 'bad'
    : group.grantsHeldBackUntil ||
        group.leasesHeldBackUntil ||
        (spareVoters(group) === 0 && group.voters > 1) ||
        group.votersCaughtUp < group.voters
      ? 'warn'
      : 'good';

/** Describes the grace period after a restore. */
export const gracePeriodNotice = (until, grants = 'locks') =>
  `The cluster was restored or its database has restarted, so no ${grants} are granted until ${moment(until)}.`;

const copiesOf = group => `${group.votersCaughtUp} of ${group.voters} copies of the data ${group.votersCaughtUp === 1 ? 'is' : 'are'} up to date`;

export function verdictOf(group) {
  const copies = group.voters > 1 ? ` ${copiesOf(group)}.` : '';
  if (toneOf(group) === 'bad') return `No primary instance is available, so requests wait or are rejected.${copies}`;
  if (group.grantsHeldBackUntil) return gracePeriodNotice(group.grantsHeldBackUntil) + copies;
  if (group.leasesHeldBackUntil) return gracePeriodNotice(group.leasesHeldBackUntil, 'leases') + copies;
  if (group.voters === 1) return ONE_COPY;
  if (spareVoters(group) === 0) return `One more failure makes the group unavailable: ${copiesOf(group)}.`;
  return `Healthy. ${spareOf(group)}`;
}

export const ONE_COPY = 'The data has a single copy, so requests need its database and a primary instance.';

/** Describes how many failures a healthy group tolerates. */
export const spareOf = group =>
  `${copiesOf(group)}, and ${spareVoters(group)} can fail.` +
  (group.limitedBy ? ` The group tolerates ${plural(group.failuresTolerated, 'machine or database failure')}.` : '');

export const peersTable = (group, actionsOf) =>
  table(
    `Peers of group ${group.group}`,
    ['Peer', 'State', 'Location', '#Lag', ''],
    group.peers.map(peer => ({
      key: peer.peer,
      cells: [
        h('span', null, `Peer ${peer.peer}`),
        [
          h('span', { class: `state ${stateTone(peer)}` }, peer.state),
          peer.role === 'learner' && ' (non-voting)',
          peer.detail && h('small', { class: 'detail' }, peer.detail),
        ],
        [peer.silo && h('span', { class: 'who' }, peer.silo), peer.database && h('small', null, ` ${peer.database}`)],
        lagOf(group, peer),
        h('span', { class: 'actions' }, actionsOf(peer)),
      ],
    })),
    'This server knows of no peers.',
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
  return lag < LAG_MIN ? h('span', { class: 'quiet' }, 'none') : h('b', { class: 'late' }, `${number(lag)} entries`);
}
