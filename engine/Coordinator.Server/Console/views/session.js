// One session: what it holds, what it waits for and why, and how to end it.

import { collectionOf, find, pathOf, send } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { duration, plural } from '../lib/format.js';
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
            ['Caller', session.caller],
            ['Age', duration(session.ageSeconds)],
            ['Time to live', duration(session.ttlSeconds)],
            ['Ends without a keep-alive in', duration(session.remainingSeconds)],
          ]),
          h(
            'section',
            null,
            h('h2', null, 'Waits for'),
            table(
              'What it waits for',
              ['Name', 'Held by', '#Waited', '#Gives up in'],
              waitsFor.map(wait => ({
                key: `${wait.kind}:${wait.name}`,
                cells: [
                  [resourceLink(wait), ' ', kindTag(wait.kind)],
                  joined((wait.holders ?? []).slice(0, 3).map(holderOf)),
                  duration(wait.waitedSeconds),
                  duration(wait.remainingSeconds),
                ],
              })),
              'Nothing.',
            ),
            chain.length > 0 && waitGraph(chain, `session:${session.sessionId}`),
          ),
          h(
            'section',
            null,
            h('h2', null, 'Holds'),
            table(
              'What it holds',
              ['Name', 'Kind', '#Token'],
              session.holdings.map(holding => ({
                key: `${holding.kind}:${holding.name}:${holding.token}`,
                cells: [resourceLink(holding), holding.kind, index(holding.token)],
              })),
              'Nothing.',
            ),
          ),
          h(
            'div',
            { class: 'actions' },
            button('End this session…', () => end(session).then(refresh), {
              tone: 'danger',
              lacks: mayEndSession(session) ? null : "A session is its owner's; an operator can end it too.",
            }),
          ),
        ]
      : h('p', { class: 'answer' }, 'There is no such session, or none that you may see. It has ended, or its time to live has run out.'),
});

const end = session =>
  ask({
    title: 'End this session?',
    body: [
      h(
        'p',
        null,
        session.metadata || `Session ${session.sessionId}`,
        ` loses all that it holds at once: ${plural(session.holdings.length, 'holding')}`,
        session.holdings.length > 0 && [
          ', ',
          joined(session.holdings.slice(0, 8).map(holding => h('b', { class: 'name' }, holding.name))),
          session.holdings.length > 8 && ' and more',
        ],
        `. Keys that are bound to it are deleted, and it waits for nothing any more.`,
      ),
      h('p', null, 'Its program is not stopped. Only what checks fencing tokens refuses what it still writes.'),
    ],
    confirm: 'End it',
    tone: 'danger',
    run: () => send('DELETE', `v1/sessions/${session.sessionId}`),
  });
