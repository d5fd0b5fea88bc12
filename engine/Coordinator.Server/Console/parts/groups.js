// Several groups: what no name places is asked of each of them.

import { h } from '../lib/dom.js';
import { readStatus } from '../lib/silos.js';

/** More are not asked one by one every few seconds: then one has to be chosen. */
const ASKED_MAX = 32;

let known = 0;

/** How many the cluster has: chosen when it was founded, for good. */
export async function loadGroups(signal) {
  if (known === 0) known = (await readStatus(signal)).groups.length;
  return known;
}

/** How often a page reads that asks all groups. Any question wakes those that rest: of many it asks seldom. */
export const everyMsOf = (groups, usual) => (groups <= ASKED_MAX ? usual : 30000);

/** The values of the parameter `group` that have to be asked; with a single group it has none. */
export const groupsToAsk = (groups, chosen) =>
  groups === 1 ? [undefined] : chosen ? [chosen] : groups <= ASKED_MAX ? [...Array(groups).keys()] : [0];

/**
 * How many sessions a group of /v1/status has; null: the silo that was asked has no peer of it, and can't tell. No group that it has a
 * peer of is at revision 0.
 */
export const sessionsOf = group => (group.revision === 0 && group.sessions === 0 ? null : group.sessions);

/**
 * The groups of /v1/status in which somebody may have a session; null: they are too many to be asked one by one. Those that are left
 * out may rest, and any question would wake them.
 */
export function groupsInUse(groups) {
  const inUse = groups.filter(group => sessionsOf(group) !== 0 || !isSettled(group)).map(({ group }) => group);
  return inUse.length <= ASKED_MAX ? inUse : null;
}

/** Otherwise what the silo's own peer says may be old. */
const isSettled = ({ peers, commitIndex }) =>
  peers.every(({ state, appliedIndex }) => ['leader', 'follower', 'learner'].includes(state) && appliedIndex >= commitIndex);

/** @param chosen '' for all of them, or for the first if there are too many */
export const groupPicker = (groups, chosen, onChoose, hint = groups <= ASKED_MAX ? 'all' : '0') =>
  groups > 1 &&
  h(
    'div',
    { class: 'filters' },
    h(
      'label',
      { class: 'check' },
      'Group',
      h('input', {
        type: 'number',
        min: 0,
        max: groups - 1,
        value: chosen ?? '',
        placeholder: hint,
        onChange: event => onChoose(event.target.value),
      }),
      `of 0 to ${groups - 1}`,
    ),
  );
