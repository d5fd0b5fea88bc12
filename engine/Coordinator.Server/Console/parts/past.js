// Who held what, from when until when.

import { h } from '../lib/dom.js';
import { duration } from '../lib/format.js';
import { table } from './table.js';
import { index, kindTag, label, resourceLink, when } from './words.js';

const ENDS = {
  held: 'still held',
  released: 'released',
  sessionClosed: 'its session was closed',
  sessionExpired: 'its session expired',
  maxHold: 'its time was over',
  leaseExpired: 'expired',
  revoked: 'the right to it was taken away',
  handedOver: 'handed over',
  upgraded: 'held exclusively from then on',
  restored: 'the cluster was restored',
};

/** @param isOfOne all are of one name, which needs not be said */
export const pastHoldings = (items, isOfOne, empty) =>
  table(
    'Who held it',
    [...(isOfOne ? [] : ['What']), 'Held by', 'From', 'To', '#For', 'Ended', '#Token'],
    items.map(item => ({
      key: `${item.group} ${item.number ?? `now ${item.token} ${item.sessionId}`}`,
      cells: [
        ...(isOfOne ? [] : [[resourceLink(item), ' ', kindTag(item.kind)]]),
        who(item),
        when(item.from),
        when(item.to),
        spanOf(item),
        item.end === 'forced' ? `taken by ${item.endedBy || 'somebody without a name'}` : ENDS[item.end],
        index(item.token),
      ],
    })),
    empty,
  );

export const who = ({ sessionMetadata, sessionId, label: words, owner }) =>
  h(
    'span',
    { class: 'who' },
    sessionMetadata || owner || (sessionId ? 'a session' : 'an owner without a name'),
    words && [' ', label(words)],
    sessionId && h('small', null, ' session ', index(sessionId)),
  );

/** A clock that was set back makes no time. */
function spanOf({ from, to }) {
  const seconds = (new Date(to ?? Date.now()) - new Date(from)) / 1000;
  return from && seconds >= 0 ? duration(seconds) : '';
}
