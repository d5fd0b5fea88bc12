// One group of peers, and the changes that can be made to it.

import { read, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { number, plural } from '../lib/format.js';
import { mayAdminister } from '../lib/rights.js';
import { readStatus } from '../lib/silos.js';
import { ask } from '../parts/dialog.js';
import { peersTable, toneOf, verdictOf } from '../parts/peers.js';
import { button, facts, index, lacks } from '../parts/words.js';

export const groupView = ({ parts: [id = '0'], refresh }) => ({
  title: `Group ${id}`,
  async load(signal) {
    const [group, status] = await Promise.all([
      read(`v1/groups/${encodeURIComponent(id)}/peers`, {}, signal),
      readStatus(signal),
    ]);
    const told = status.groups.find(one => one.group === group.group)?.peers ?? [];
    const peers = group.peers.map(peer => ({ ...peer, ...placeOf(told.find(one => one.peer === peer.peer)) }));
    return { group: { ...group, peers }, status };
  },
  draw({ group, status }) {
    const denied = lacks(mayAdminister(), 'administer');
    const isReachable = peer => !['unknown', 'stopped', 'quarantined', 'suspended', 'lost'].includes(peer.state);
    return [
      h('section', { class: `verdict ${toneOf(group)}` }, h('p', { class: 'headline' }, verdictOf(group))),
      facts([
        ['Term', number(group.term)],
        ['Sessions', number(group.sessions)],
        ['Commit index', index(group.commitIndex)],
        ['Revision', index(group.revision)],
        ['Feature level', group.featureLevel],
      ]),
      peersTable(group, peer => [
        peer.peer !== group.leader &&
          peer.role === 'voter' &&
          button('Let it lead…', () => transfer(group, peer).then(refresh), {
            lacks: denied ?? (isReachable(peer) ? null : 'It does not run.'),
          }),
        peer.role === 'voter' &&
          placesOf(status) &&
          button('Replace…', () => replace(group, peer, status).then(refresh), { tone: peer.state === 'lost' ? 'main' : '', lacks: denied }),
        button('Remove…', () => remove(group, peer).then(refresh), { tone: 'danger', lacks: denied }),
      ]),
      h(
        'div',
        { class: 'actions' },
        button('Add a peer…', () => add(group, status).then(refresh), { lacks: denied }),
      ),
    ];
  },
});

/** In the Orleans host a group's own list has databases for silos: the status has both. */
const placeOf = told => (told?.database ? { silo: told.silo, database: told.database } : {});

const transfer = (group, peer) =>
  ask({
    title: `Let peer ${peer.peer} lead group ${group.group}?`,
    body: h(
      'ul',
      null,
      h(
        'li',
        null,
        group.leader === null ? 'No peer leads now.' : `Peer ${group.leader} hands over when peer ${peer.peer} has all entries.`,
      ),
      h('li', null, 'Requests wait for a moment. Nobody loses a lock, a lease or a session.'),
    ),
    confirm: 'Hand over',
    run: () => send('POST', `v1/groups/${group.group}/transfer-leadership`, { to: peer.peer }),
  });

function remove(group, peer) {
  const voters = group.voters - (peer.role === 'voter' ? 1 : 0);
  return ask({
    title: `Remove peer ${peer.peer} of group ${group.group}?`,
    body: h(
      'ul',
      null,
      h('li', null, 'Its copy of the data is given up, and its number is never used again.'),
      peer.peer === group.leader && h('li', null, 'It leads now, and hands over first.'),
      h(
        'li',
        null,
        `${plural(voters, 'voter')} ${voters === 1 ? 'is' : 'are'} left: `,
        h('b', null, `${plural(Math.max(0, Math.floor((voters - 1) / 2)), 'of them', 'of them')} may fail`),
        '.',
      ),
      h('li', null, 'It is refused if too few of the others answer.'),
    ),
    confirm: 'Remove it',
    tone: 'danger',
    run: () => send('DELETE', `v1/groups/${group.group}/peers/${peer.peer}`),
  });
}

/** For a peer that is lost, or a machine that is to be emptied. */
function replace(group, peer, status) {
  const nonce = newNonce();
  const place = peer.database ?? peer.silo;
  return ask({
    title: `Put a new peer in the place of peer ${peer.peer}?`,
    body: h(
      'ul',
      null,
      peer.detail && h('li', null, peer.detail),
      h('li', null, `The new one gets a copy of the data first, which nobody has to wait for. Then it votes, and peer ${peer.peer} leaves the group for good.`),
    ),
    fields: [placeField(group, status, place)],
    confirm: 'Replace it',
    run: ({ silo }) => send('POST', `v1/groups/${group.group}/peers`, { nonce, silo: silo.trim(), replaces: peer.peer }),
  });
}

function add(group, status) {
  // Sent again after an answer that was lost, it adds no second peer.
  const nonce = newNonce();
  const lost = group.peers.find(peer => peer.state === 'lost');
  return ask({
    title: `Add a peer to group ${group.group}?`,
    body: h(
      'ul',
      null,
      h('li', null, 'It gets a copy of the data first, which nobody has to wait for, and votes once it has caught up.'),
      h('li', null, 'Let the number of voters be odd: a fourth one makes no further failure harmless.'),
      lost && h('li', null, h('b', null, `Peer ${lost.peer} is lost: replace that one instead.`)),
    ),
    fields: [
      ...(placesOf(status) ? [placeField(group, status)] : []),
      {
        name: 'role',
        title: 'What for',
        value: 'voter',
        options: [
          ['voter', 'It votes'],
          ['learner', 'It only has a copy'],
        ],
      },
    ],
    confirm: 'Add it',
    run: ({ silo, role }) => send('POST', `v1/groups/${group.group}/peers`, { nonce, silo: silo?.trim(), learner: role === 'learner' }),
  });
}

/** Where peers can be: on silos, or in databases. Null: all are in one database, and nobody has to say where. */
function placesOf(status) {
  const peers = status.groups.flatMap(one => one.peers);
  if (!status.silos || peers.every(({ peer, database }) => database === `peer ${peer}`)) return null;
  const isOrleans = peers.some(({ database }) => database);
  const names = isOrleans ? peers.map(({ database }) => database) : status.silos.map(({ silo }) => silo);
  return { isOrleans, names: [...new Set(names)].filter(Boolean) };
}

/** @param own of the peer that is replaced; undefined: there is none */
function placeField(group, status, own) {
  const { isOrleans, names } = placesOf(status);
  const peers = status.groups.find(one => one.group === group.group)?.peers ?? [];
  const taken = peers.map(({ silo, database }) => database ?? silo).filter(place => place !== own);
  return {
    name: 'silo',
    title: isOrleans ? 'Database' : 'Silo',
    value: own,
    required: true,
    suggestions: names.filter(place => !taken.includes(place)),
    hint: `One of Coordinator:${isOrleans ? 'Orleans:Databases' : 'Cluster:Silos'} that has no ${own ? 'other ' : ''}peer of this group.`,
  };
}

/** crypto.randomUUID is there for https and localhost alone. */
function newNonce() {
  const digits = [...crypto.getRandomValues(new Uint8Array(16))].map(byte => byte.toString(16).padStart(2, '0')).join('');
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}
