// Builds the wait graph of sessions and resources from the server's resource descriptions.

import { collectionOf, find, pathOf } from './api.js';
import { searchHoldings } from './search.js';

const RESOURCES_MAX = 500;
const SESSIONS_MAX = 40;
const CROWD = 4;

export const resourceId = resource => `${resource.kind}:${resource.name}`;

const holderId = holder => (holder.sessionId ? `session:${holder.sessionId}` : `lease:${holder.leaseId}`);

/**
 * Loads the resources that have waiters. `isPart` is true if the result is truncated.
 * @param groups see `searchHoldings`
 * @param filter further search parameters
 */
export async function loadWaits(signal, groups, filter = {}) {
  const { items, more } = await searchHoldings({ waited: true, ...filter }, RESOURCES_MAX, signal, groups);
  return { resources: items, isPart: more };
}

/** Returns the `start` resources and, transitively, the resources that their holders wait for. */
export async function loadChain(start, signal) {
  const known = new Map(start.map(resource => [resourceId(resource), resource]));
  const asked = new Set();
  let open = start,
    visible = null;
  while (open.length > 0 && asked.size < SESSIONS_MAX) {
    const sessions = [...new Set(open.flatMap(resource => resource.holders.map(holder => holder.sessionId)))]
      .filter(id => id && !asked.has(id))
      .slice(0, SESSIONS_MAX - asked.size);
    sessions.forEach(id => asked.add(id));
    const found = await Promise.all(sessions.map(id => find(`v1/sessions/${id}`, {}, signal)));
    // If the caller cannot see a session, look for its waits among the resources that the caller can see.
    const hidden = new Set(sessions.filter((_, i) => !found[i]));
    if (hidden.size > 0) visible ??= (await loadWaits(signal)).resources;
    const seen =
      hidden.size > 0
        ? visible.filter(resource => !known.has(resourceId(resource)) && resource.waiters.some(waiter => hidden.has(waiter.sessionId)))
        : [];
    seen.forEach(resource => known.set(resourceId(resource), resource));
    const waits = found.flatMap(session => session?.waitsFor ?? []).filter(wait => !known.has(resourceId(wait)));
    const next = await Promise.all(
      [...new Map(waits.map(wait => [resourceId(wait), wait])).values()].map(async wait => {
        const resource = await find(pathOf(collectionOf(wait.kind), wait.name), {}, signal);
        return resource && { kind: wait.kind, ...resource };
      }),
    );
    open = [...seen, ...next.filter(resource => resource)];
    open.forEach(resource => known.set(resourceId(resource), resource));
  }
  return [...known.values()];
}

/**
 * Builds the wait graph. Nodes are sessions, lease owners and resources. Edges lead from a waiter to a resource and
 * from a resource to its holders. Many sessions that only wait for the same resource are merged into one node.
 */
export function graphOf(resources) {
  const nodes = new Map(),
    edges = [];
  const add = (id, fields) => nodes.set(id, { ...nodes.get(id), id, ...fields });
  const holds = new Set(resources.flatMap(resource => resource.holders.map(holderId)));
  const waits = new Map();
  resources.forEach(resource => resource.waiters?.forEach(waiter => waits.set(waiter.sessionId, (waits.get(waiter.sessionId) ?? 0) + 1)));
  for (const resource of resources) {
    const id = resourceId(resource);
    add(id, { type: 'resource', resource });
    const wanted = Math.min(...(resource.waiters ?? []).map(waiter => waiter.permits));
    for (const holder of resource.holders) {
      add(holderId(holder), {
        type: 'holder',
        who: holder.sessionMetadata || holder.owner || holder.label,
        label: holder.label,
        sessionId: holder.sessionId,
      });
      // An edge is certain only if this holder must release before a waiter can proceed. For a semaphore, the permits
      // of other holders may be enough. A holder that also waits, such as an upgrading reader, waits for the other
      // holders.
      const isOwnWait = resource.waiters?.some(waiter => waiter.sessionId === holder.sessionId);
      const isCertain = !isOwnWait && (resource.kind !== 'semaphore' || resource.limit - holder.permits < wanted);
      edges.push({ from: id, to: holderId(holder), isHold: true, isCertain });
    }
    const lone = (resource.waiters ?? []).filter(waiter => !holds.has(`session:${waiter.sessionId}`) && waits.get(waiter.sessionId) === 1);
    const crowd = lone.length > CROWD ? new Set(lone.slice(CROWD - 1)) : new Set();
    for (const waiter of resource.waiters ?? []) {
      if (crowd.has(waiter)) continue;
      const waiterId = `session:${waiter.sessionId}`;
      add(waiterId, {
        type: 'holder',
        who: nodes.get(waiterId)?.who || waiter.sessionMetadata,
        label: nodes.get(waiterId)?.label || waiter.label,
        sessionId: waiter.sessionId,
      });
      // An election candidate is not blocked: it keeps working while another candidate leads.
      edges.push({ from: waiterId, to: id, isCertain: resource.kind !== 'election' });
    }
    if (crowd.size > 0) {
      add(`crowd:${id}`, { type: 'crowd', count: crowd.size });
      edges.push({ from: `crowd:${id}`, to: id });
    }
  }
  markCycles(nodes, edges);
  return { nodes: [...nodes.values()], edges };
}

/** Shorter cycles are not reported, because a process with concurrent tasks often releases a resource soon. */
const CIRCLE_SECONDS = 5;

/** A longer wait suggests a forgotten waiter or a hung holder. The limit does not apply to elections. */
const LONG_SECONDS = 15 * 60;

/** Finds waits that need attention: resources in a wait cycle, and very long waits (longest first). */
export function troublesOf(resources) {
  const isOld = waiter => waiter.waitedSeconds >= CIRCLE_SECONDS;
  const settled = resources.map(resource => ({ ...resource, waiters: resource.waiters.filter(isOld) }));
  return {
    circle: graphOf(settled.filter(resource => resource.waiters.length > 0))
      .nodes.filter(node => node.cycle !== undefined && node.type === 'resource')
      .map(node => node.resource),
    long: resources
      .filter(resource => resource.kind !== 'election')
      .flatMap(resource => resource.waiters.map(waiter => ({ resource, waiter })))
      .filter(({ waiter }) => waiter.waitedSeconds >= LONG_SECONDS)
      .sort((one, other) => other.waiter.waitedSeconds - one.waiter.waitedSeconds),
  };
}

/**
 * Finds the root blockers: holders that block others and wait for nothing. Sorted by the number of blocked sessions,
 * highest first.
 */
export function causesOf(resources) {
  const waitsFor = new Map();
  // Election candidates are not blocked.
  for (const resource of resources.filter(one => one.kind !== 'election')) {
    for (const waiter of resource.waiters ?? []) {
      waitsFor.set(waiter.sessionId, [...(waitsFor.get(waiter.sessionId) ?? []), resource]);
    }
  }
  const causes = new Map();
  for (const session of waitsFor.keys()) {
    const seen = new Set([session]),
      open = [session];
    while (open.length > 0) {
      for (const resource of waitsFor.get(open.pop()) ?? []) {
        for (const holder of resource.holders) {
          const id = holder.sessionId ?? holderId(holder);
          if (seen.has(id)) continue;
          seen.add(id);
          if (waitsFor.has(id)) {
            open.push(id);
            continue;
          }
          const cause = causes.get(id) ?? { holder, resources: new Map(), waiting: 0 };
          cause.resources.set(resourceId(resource), resource);
          cause.waiting++;
          causes.set(id, cause);
        }
      }
    }
  }
  return [...causes.values()]
    .map(cause => ({ ...cause, resources: [...cause.resources.values()] }))
    .sort((one, other) => other.waiting - one.waiting);
}

/**
 * Finds strongly connected components with an iterative Tarjan's algorithm. Sets `cycle` on the nodes of each cycle and
 * `inCycle` on its edges.
 */
function markCycles(nodes, edges) {
  const next = new Map([...nodes.keys()].map(id => [id, []]));
  edges.filter(edge => edge.isCertain).forEach(edge => next.get(edge.from).push(edge.to));
  const order = new Map(),
    low = new Map(),
    stack = [],
    onStack = new Set();
  for (const root of nodes.keys()) {
    if (order.has(root)) continue;
    const calls = [{ id: root, at: 0 }];
    while (calls.length > 0) {
      const call = calls.at(-1),
        id = call.id;
      if (call.at === 0) {
        order.set(id, order.size);
        low.set(id, order.get(id));
        stack.push(id);
        onStack.add(id);
      }
      const target = next.get(id)[call.at++];
      if (target !== undefined) {
        if (!order.has(target)) calls.push({ id: target, at: 0 });
        else if (onStack.has(target)) low.set(id, Math.min(low.get(id), order.get(target)));
        continue;
      }
      calls.pop();
      if (calls.length > 0) low.set(calls.at(-1).id, Math.min(low.get(calls.at(-1).id), low.get(id)));
      if (low.get(id) !== order.get(id)) continue;
      const component = stack.splice(stack.indexOf(id));
      component.forEach(member => onStack.delete(member));
      if (component.length > 1)
        component.forEach(member => {
          nodes.get(member).cycle = id;
        });
    }
  }
  edges.forEach(edge => {
    edge.inCycle = edge.isCertain && nodes.get(edge.from).cycle !== undefined && nodes.get(edge.from).cycle === nodes.get(edge.to).cycle;
  });
}
