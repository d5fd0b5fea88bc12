// One lock, semaphore, election or lease: who holds it, why others wait, and who is behind that.

import { collectionOf, find, pathOf, read } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { duration, number, plural } from '../lib/format.js';
import { button, facts, holderOf, index, joined, label, lacks, note, resourceLink, sessionLink, when } from '../parts/words.js';
import { may, mayActForOthers } from '../lib/rights.js';
import { link } from '../lib/router.js';
import { readStatus } from '../lib/silos.js';
import { causesOf, graphOf, loadChain, resourceId } from '../lib/waits.js';
import { pastHoldings } from '../parts/past.js';
import { heldBack } from '../parts/peers.js';
import { forceRelease, handOver, requestRelease } from '../parts/holdingActions.js';
import { table } from '../parts/table.js';
import { waitGraph } from '../parts/waitGraph.js';

const PAST_SHOWN = 20;

export function holdingView({ parts: [kind, name], refresh }) {
  const path = pathOf(collectionOf(kind) ?? 'locks', name);
  return {
    title: name,
    isName: true,
    heading: [name, ' ', h('span', { class: 'tag' }, kind)],
    watch: kind === 'election' ? { path, query: { observe: true } } : null,
    async load(signal) {
      const resource = await find(path, {}, signal);
      // An earlier program does not know them.
      const past = await read('v1/holdings/past', { kind, name, limit: PAST_SHOWN }, signal).then(
        page => page.holdings.filter(item => item.end !== 'held'),
        () => [],
      );
      if (!resource) return { resource: null, past };
      const start = { kind, ...resource };
      // Free, and awaited: after a restore nothing is granted for a while.
      if (resource.holders.length === 0) {
        const { groups } = await readStatus(signal);
        start.heldBackUntil = groups.map(group => group.grantsHeldBackUntil).find(Boolean);
      }
      // Whoever may not see sessions still sees who holds this.
      return { resource: start, past, chain: await loadChain([start], signal).catch(() => [start]) };
    },
    draw: ({ resource, chain, past }) => [
      resource
        ? shown(resource, chain, refresh)
        : [
            h('p', { class: 'answer' }, 'Nobody holds it, and nobody waits for it.'),
            h(
              'p',
              null,
              h('a', { href: link('find', name) }, 'Find names like this one'),
              ' · ',
              h('a', { href: link('log', 'forced') }, 'Forced releases'),
            ),
          ],
      past.length > 0 && h('section', null, h('h2', null, 'Who held it before'), pastHoldings(past, true)),
    ],
  };
}

function shown(resource, chain, refresh) {
  const waiters = resource.waiters ?? [];
  return [
    answer(resource, chain),
    holders(resource, refresh),
    waiters.length > 0 &&
      h(
        'section',
        null,
        h('h2', null, 'In line'),
        table(
          'Who waits, first in line first',
          ['Who', 'Wants', '#Waited', '#Gives up in', ...(canHandOver(resource) ? [''] : [])],
          waiters.map(waiter => ({
            key: waiter.entryIndex,
            cells: [
              [sessionLink(waiter.sessionId, waiter.sessionMetadata), ' ', label(waiter.label)],
              [wants(resource, waiter), waiter.resources > 1 && `, with ${plural(waiter.resources - 1, 'other name')}`],
              duration(waiter.waitedSeconds),
              duration(waiter.remainingSeconds),
              ...(canHandOver(resource)
                ? [
                    h(
                      'span',
                      { class: 'actions' },
                      button('Let it lead…', () => handOver(resource, waiter).then(refresh)),
                    ),
                  ]
                : []),
            ],
          })),
        ),
      ),
    waiters.length > 0 && h('section', null, h('h2', null, 'Who waits for whom'), waitGraph(chain, resourceId(resource))),
  ];
}

const canHandOver = resource => resource.kind === 'election' && resource.holders.length > 0 && mayActForOthers();

/** The question that most people come with, in a sentence. */
function answer(resource, chain) {
  const { holders: held, waiters = [] } = resource;
  if (held.length === 0) {
    return h(
      'p',
      { class: 'answer' },
      resource.heldBackUntil
        ? `${heldBack(resource.heldBackUntil)} Whoever held one before may still work.`
        : resource.lockDelaySeconds
        ? `Nobody gets it for ${duration(resource.lockDelaySeconds)} more: its last holder died, and may still be at work, or wanted it held for so long at least.`
        : 'Nobody holds it now; it is about to be granted.',
    );
  }
  const [first, ...others] = held;
  const permits = held.reduce((sum, holder) => sum + (holder.permits ?? 0), 0);
  const behind = chain.filter(
    other =>
      other !== resource &&
      other.kind !== 'election' &&
      other.waiters?.some(waiter => held.some(holder => holder.sessionId === waiter.sessionId)),
  );
  const causes = causesOf(chain).filter(cause => !held.some(holder => holder.sessionId === cause.holder.sessionId));
  return h(
    'div',
    { class: 'answer' },
    h(
      'p',
      null,
      holderOf(first),
      ' ',
      label(first.label),
      ' ',
      resource.kind === 'election' ? 'has led' : 'has held it',
      ` for ${duration(first.heldSeconds)}`,
      others.length > 0 && `, beside ${plural(others.length, 'other')}`,
      resource.limit && `: ${number(permits)} of ${plural(resource.limit, 'permit')} are taken`,
      '.',
    ),
    behind.length > 0 &&
      h(
        'p',
        null,
        others.length > 0 ? 'Among the holders are some who wait too, for ' : 'But that one is waiting too, for ',
        joined(behind.slice(0, 3).map(resourceLink), ' and '),
        '.',
      ),
    behind.length > 0 &&
      (causes.length > 0
        ? h(
            'p',
            null,
            others.length > 0 ? 'Behind those: ' : 'Behind it all: ',
            h('b', null, holderOf(causes[0].holder)),
            ' ',
            label(causes[0].holder.label),
            ' has held ',
            joined(causes[0].resources.slice(0, 3).map(resourceLink), ' and '),
            ` for ${duration(causes[0].holder.heldSeconds)}, and waits for nothing.`,
          )
        : graphOf(chain).nodes.some(node => node.cycle !== undefined) &&
          note(
            'warn',
            'They wait for each other in a circle: it may be a deadlock, unless one of them does several things at once and lets go by itself.',
          )),
    resource.kind !== 'lease' && waiters.length === 0 && h('p', { class: 'quiet' }, 'Nobody waits for it.'),
  );
}

function wants(resource, waiter) {
  if (resource.kind === 'semaphore') return plural(waiter.permits, 'permit');
  if (resource.kind === 'election') return waiter.value ? ['to lead as ', waiter.value] : 'to lead';
  return waiter.mode;
}

function holders(resource, refresh) {
  const { holders: held, kind } = resource;
  if (held.length === 0) return null;
  return h(
    'section',
    null,
    h('h2', null, kind === 'election' ? 'Leader' : held.length > 1 ? 'Holders' : 'Holder'),
    held.length === 1
      ? onlyHolder(resource, held[0], refresh)
      : table(
          'Who holds it',
          ['Who', kind === 'semaphore' ? '#Permits' : 'Mode', '#For', '#Token', ''],
          held.map(holder => ({
            key: `${holder.token}:${holder.sessionId}:${holder.permits}`,
            cells: [
              [holderOf(holder), ' ', label(holder.label), asked(holder)],
              kind === 'semaphore' ? number(holder.permits) : holder.mode,
              duration(holder.heldSeconds),
              index(holder.token),
              actions(resource, holder, refresh),
            ],
          })),
        ),
  );
}

const onlyHolder = (resource, holder, refresh) =>
  h(
    'div',
    { class: 'card' },
    h('p', null, holderOf(holder), ' ', label(holder.label)),
    asked(holder),
    facts([
      ['Held for', duration(holder.heldSeconds)],
      ['Since', when(holder.since)],
      ['Fencing token', index(holder.token)],
      ['Session', holder.sessionId && index(holder.sessionId)],
      ['Mode', holder.mode],
      ['Permits', holder.permits],
      ['Value', holder.value],
      ['Entered', holder.holds && `${holder.holds} times`],
      ['Ends in', holder.remainingSeconds !== undefined && duration(holder.remainingSeconds)],
      ['Floor', holder.floor && index(holder.floor)],
      ['Trace', holder.traceId],
    ]),
    actions(resource, holder, refresh),
  );

const asked = holder =>
  holder.releaseRequested !== undefined &&
  note(
    'plain',
    `Asked to let go ${duration(holder.releaseRequestedSeconds)} ago`,
    holder.releaseRequested && ': ',
    holder.releaseRequested,
  );

const actions = (resource, holder, refresh) =>
  h(
    'div',
    { class: 'actions' },
    button('Ask to let go…', () => requestRelease(resource, holder).then(refresh), {
      lacks: lacks(may('hold', resource.kind, resource.name), 'hold'),
    }),
    button('Take it away…', () => forceRelease(resource, holder).then(refresh), {
      tone: 'danger',
      lacks: lacks(may('force', resource.kind, resource.name), 'force'),
    }),
  );
