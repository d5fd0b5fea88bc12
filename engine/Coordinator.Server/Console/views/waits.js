// Shows the wait graph of the whole cluster.

import { h } from '../lib/dom.js';
import { duration, number, plural } from '../lib/format.js';
import { readStatus } from '../lib/silos.js';
import { causesOf, graphOf, loadWaits, resourceId } from '../lib/waits.js';
import { groupsInUse } from '../parts/groups.js';
import { table } from '../parts/table.js';
import { waitGraph } from '../parts/waitGraph.js';
import { holderOf, joined, kindTag, label, note, resourceLink } from '../parts/words.js';

const DRAWN_MAX = 60;

export const waitsView = () => ({
  title: 'Waits',
  everyMs: 2000,
  async load(signal) {
    const inUse = groupsInUse((await readStatus(signal)).groups);
    // Querying all groups wakes the idle ones, so poll less often in that case.
    this.everyMs = inUse ? 2000 : 30000;
    return loadWaits(signal, inUse ?? undefined);
  },
  draw({ resources, isPart }) {
    if (resources.length === 0) return h('p', { class: 'empty' }, 'No requests are waiting.');
    const drawn = [...resources].sort((one, other) => other.waiters.length - one.waiters.length).slice(0, DRAWN_MAX);
    const inCircle = graphOf(drawn).nodes.filter(node => node.cycle !== undefined && node.type === 'resource');
    return [
      inCircle.length > 0 &&
        note(
          'warn',
          'Circular wait: ',
          joined(inCircle.map(node => resourceLink(node.resource))),
          '. This may be a deadlock, unless one of the clients runs concurrent tasks and releases a resource.',
        ),
      (isPart || drawn.length < resources.length) &&
        note('plain', `The graph shows the ${drawn.length} resources with the most waiters${isPart ? ' among the first 500' : ''}.`),
      waitGraph(drawn),
      h(
        'section',
        null,
        h('h2', null, 'Root blockers'),
        table(
          'Holders that block others and are not waiting',
          ['Holder', 'Resources', '#Held for', '#Waiting'],
          causesOf(resources)
            .slice(0, 50)
            .map(cause => ({
              key: cause.holder.sessionId ?? cause.holder.leaseId,
              cells: [
                [holderOf(cause.holder), ' ', label(cause.holder.label)],
                joined(cause.resources.slice(0, 5).map(resourceLink)),
                duration(cause.holder.heldSeconds),
                number(cause.waiting),
              ],
            })),
          'Every holder is also waiting for a resource.',
        ),
      ),
      h(
        'section',
        null,
        h('h2', null, 'Resources with waiters'),
        table(
          'Resources with waiters',
          ['Name', 'Held by', '#Waiting', '#Longest wait'],
          resources.map(resource => ({
            key: resourceId(resource),
            cells: [
              [resourceLink(resource), ' ', resource.kind !== 'lock' && kindTag(resource.kind)],
              resource.holders.length > 1 ? plural(resource.holders.length, 'holder') : resource.holders.map(holder => holderOf(holder)),
              number(resource.waiters.length),
              duration(Math.max(...resource.waiters.map(waiter => waiter.waitedSeconds))),
            ],
          })),
        ),
      ),
    ];
  },
});
