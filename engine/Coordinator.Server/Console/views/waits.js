// Who waits for whom, everywhere.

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
    // To ask all groups wakes those that rest.
    this.everyMs = inUse ? 2000 : 30000;
    return loadWaits(signal, inUse ?? undefined);
  },
  draw({ resources, isPart }) {
    if (resources.length === 0) return h('p', { class: 'empty' }, 'Nobody waits for anything.');
    const drawn = [...resources].sort((one, other) => other.waiters.length - one.waiters.length).slice(0, DRAWN_MAX);
    const inCircle = graphOf(drawn).nodes.filter(node => node.cycle !== undefined && node.type === 'resource');
    return [
      inCircle.length > 0 &&
        note(
          'warn',
          'A circle of waits: ',
          joined(inCircle.map(node => resourceLink(node.resource))),
          '. It may be a deadlock, unless one of the programs does several things at once and lets go by itself.',
        ),
      (isPart || drawn.length < resources.length) &&
        note('plain', `The picture has the ${drawn.length} names that most wait for${isPart ? ', of the first 500' : ''}.`),
      waitGraph(drawn),
      h(
        'section',
        null,
        h('h2', null, 'Who keeps others waiting'),
        table(
          'Who keeps others waiting and waits for nothing',
          ['Who', 'With', '#Held for', '#Waiting'],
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
          'All of them wait for something themselves.',
        ),
      ),
      h(
        'section',
        null,
        h('h2', null, 'What is waited for'),
        table(
          'What is waited for',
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
