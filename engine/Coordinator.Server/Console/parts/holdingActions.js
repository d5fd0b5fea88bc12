// Asks a holder to let go, takes a holding from him, or hands an election over.

import { h } from '../lib/dom.js';
import { collectionOf, pathOf, send } from '../lib/api.js';
import { duration, plural } from '../lib/format.js';
import { ask } from './dialog.js';
import { holderOf, index, joined, label, note, sessionLink } from './words.js';

/** Who was granted it together has it with the same token, by which it is asked for and taken. */
function holding(resource, { token, heldSeconds }, whatAllDo) {
  const holders = resource.holders.filter(one => one.token === token);
  return [
    h(
      'p',
      null,
      'The ',
      resource.kind,
      ' ',
      h('b', { class: 'name' }, resource.name),
      ' is held by ',
      joined(
        holders.map(one => [holderOf(one), one.label && [' ', label(one.label)]]),
        ' and ',
      ),
      ' for ',
      duration(heldSeconds),
      ', with token ',
      index(token),
      '.',
    ),
    holders.length > 1 && note('warn', `All of them ${whatAllDo}: they were granted it together, with one token.`),
  ];
}

export const requestRelease = (resource, holder) =>
  ask({
    title: 'Ask to let go?',
    body: [
      holding(resource, holder, 'are asked'),
      h(
        'p',
        null,
        holder.leaseId
          ? 'Nobody is told, as a lease has no session; whoever looks at the lease sees your reason.'
          : 'The program that holds it is told your reason, and may let go when it has finished. Nothing is taken from it.',
      ),
    ],
    fields: [{ name: 'reason', title: 'Reason', required: true }],
    confirm: 'Ask',
    run: ({ reason }) =>
      send('POST', `${pathOf(collectionOf(resource.kind), resource.name)}/request-release`, { token: holder.token, reason }),
  });

export const forceRelease = (resource, holder) =>
  ask({
    title: `Take the ${resource.kind} away?`,
    body: [
      holding(resource, holder, 'lose it'),
      h(
        'ul',
        null,
        h('li', null, h('b', null, 'It is lost at once'), ', and everything that is done under it after that is without protection.'),
        h('li', null, nextInLine(resource)),
        h(
          'li',
          null,
          h('b', null, 'No program is stopped.'),
          ' What checks the fencing token refuses such writes as soon as it has seen a later one than ',
          index(holder.token),
          '. What does not check it can be written to by old and new holders at the same time.',
        ),
      ),
    ],
    fields: [{ name: 'reason', title: 'Reason', required: true, hint: 'It is kept in the list of forced releases.' }],
    confirm: 'Take it away',
    tone: 'danger',
    run: ({ reason }) =>
      send('POST', `${pathOf(collectionOf(resource.kind), resource.name)}/force-release`, { token: holder.token, reason }),
  });

export const handOver = (election, candidate) => {
  const [leader] = election.holders;
  return ask({
    title: 'Let this candidate lead?',
    body: [
      h(
        'p',
        null,
        sessionLink(candidate.sessionId, candidate.sessionMetadata),
        ' leads ',
        h('b', { class: 'name' }, election.name),
        ' at once, whatever its place in line.',
      ),
      h(
        'p',
        null,
        holderOf(leader),
        ' loses the leadership. Its program is told, and not stopped: what checks the fencing token refuses it as soon as it has seen a later one than ',
        index(leader.token),
        '.',
      ),
    ],
    confirm: 'Hand over',
    tone: 'danger',
    run: () =>
      send('POST', `${pathOf('elections', election.name)}/hand-over`, {
        sessionId: leader.sessionId,
        token: leader.token,
        toSessionId: candidate.sessionId,
      }),
  });
};

function nextInLine(resource) {
  const [first, ...others] = resource.waiters ?? [];
  if (!first) return 'Nobody waits for it.';
  const who = first.sessionMetadata || first.label || `session ${first.sessionId}`;
  return [h('b', null, who), ' is next in line', others.length > 0 && `, before ${plural(others.length, 'other')}`, '.'];
}
