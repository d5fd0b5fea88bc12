// Shows one session with its grants and waits, and lets the user close it.

import { collectionOf, find, pathOf, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { callerName, duration, plural } from '../lib/format.js';
import { mayEndSession } from '../lib/rights.js';
import { loadChain } from '../lib/waits.js';
import { ask } from '../parts/dialog.js';
import { table } from '../parts/table.js';
import { waitGraph } from '../parts/waitGraph.js';
import { button, facts, holderOf, index, joined, kindTag, resourceLink } from '../parts/words.js';

export const sessionView = ({ parts: [id], refresh }) => ({
  title: `Session ${id}`,
  heading: data =>
    data?.session?.metadata ? [data.session.metadata, ' ', h('span', { class: 'tag' }, 'session')] : ['Session ', index(id)],
  async load(signal) {
    const session = await find(`v1/sessions/${encodeURIComponent(id)}`, {}, signal);
    const waitsFor = await Promise.all(
      (session?.waitsFor ?? []).map(async wait => ({ ...wait, ...(await find(pathOf(collectionOf(wait.kind), wait.name), {}, signal)) })),
    );
    const resources = waitsFor.filter(wait => wait.holders);
    return { session, waitsFor, chain: resources.length > 0 ? await loadChain(resources, signal) : [] };
  },
  draw: ({ session, waitsFor, chain }) =>
    session
      ? [
          facts([
            ['Session', index(session.sessionId)],
            ['Caller', callerName(session.caller)],
            ['Age', duration(session.ageSeconds)],
            ['Time to live', duration(session.ttlSeconds)],
            ['Expires without a keep-alive in', duration(session.remainingSeconds)],
          ]),
          h(
            'section',
            null,
            h('h2', null, 'Waiting for'),
            table(
              'Awaited resources',
              ['Name', 'Held by', '#Waiting for', '#Times out in'],
              waitsFor.map(wait => ({
                key: `${wait.kind}:${wait.name}`,
                cells: [
                  [resourceLink(wait), ' ', kindTag(wait.kind)],
                  joined((wait.holders ?? []).slice(0, 3).map(holderOf)),
                  duration(wait.waitedSeconds),
                  duration(wait.remainingSeconds),
                ],
              })),
              'The session is not waiting for any resource.',
            ),
            chain.length > 0 && waitGraph(chain, `session:${session.sessionId}`),
          ),
          h(
            'section',
            null,
            h('h2', null, 'Held resources'),
            table(
              'Held resources',
              ['Name', 'Kind', '#Token'],
              session.holdings.map(holding => ({
                key: `${holding.kind}:${holding.name}:${holding.token}`,
                cells: [resourceLink(holding), holding.kind, index(holding.token)],
              })),
              'The session holds no resources.',
            ),
          ),
          h(
            'div',
            { class: 'actions' },
            button('Close session…', () => end(session).then(refresh), {
              tone: 'danger',
              lacks: mayEndSession(session) ? null : 'Only the owner of the session or an operator can close it.',
            }),
          ),
        ]
      : h('p', { class: 'answer' }, 'The session was not found. It was closed, it expired, or you do not have permission to view it.'),
});

const end = session =>
  ask({
    title: 'Close this session?',
    body: [
      h(
        'p',
        null,
        session.metadata || `Session ${session.sessionId}`,
        ` immediately loses all its resources: ${plural(session.holdings.length, 'grant')}`,
        session.holdings.length > 0 && [
          ', ',
          joined(session.holdings.slice(0, 8).map(holding => h('b', { class: 'name' }, holding.name))),
          session.holdings.length > 8 && ' and more',
        ],
        `. Keys that are bound to the session are deleted, and its waits are canceled.`,
      ),
      h('p', null, 'The client process is not stopped, and can still be working. Only systems that check fencing tokens reject its later writes.'),
    ],
    confirm: 'Close session',
    tone: 'danger',
    run: () => send('DELETE', `v1/sessions/${session.sessionId}`),
  });
