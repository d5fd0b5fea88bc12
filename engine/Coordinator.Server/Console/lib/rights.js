// Who the silo takes the caller for, and what he may do. It decides nothing: the silo does. The page only leaves out what would be refused.

import { find, Refusal } from './api.js';

const HOLDING_KINDS = ['lock', 'semaphore', 'election', 'lease'];

let me = null,
  learning = null;

export const caller = () => me;

/**
 * `isRefused`: the silo serves only those who show who they are, or does not accept the token. It fails while the silo can't say whether
 * rights are enabled, as at its start.
 */
export function learn() {
  learning = find('v1/access/me')
    .catch(error => {
      if (error.status !== 401) throw error;
      return { identity: '', groups: [], operator: false, enabled: true, grants: [], isRefused: true, reason: error.message };
    })
    .then(answer => {
      me = answer;
      if (me.enabled === undefined) throw new Refusal('Starting', "The silo can't find out yet what you may do.", 503);
      return me;
    });
  return learning;
}

/** Whether all names that begin with `prefix` are granted. `kind` is as in the policy: config, lock, semaphore, election, lease. */
export function may(permission, kind, prefix = '') {
  // Unless the silo says that it asks for rights, everybody may do everything.
  if (!asksForRights()) return true;
  return me.grants.some(
    grant =>
      grant.permissions.includes(permission) && (grant.kinds.length === 0 || grant.kinds.includes(kind)) && prefix.startsWith(grant.prefix),
  );
}

/** Whether it is granted for any name at all: what changes peers, the policy and tokens has none. */
export const mayAdminister = () => !asksForRights() || me.grants.some(grant => grant.permissions.includes('administer'));

/** Whether sessions and forced releases are shown to him, which are of all names. */
export const maySeeAll = () =>
  !asksForRights() ||
  ['config', ...HOLDING_KINDS].every(kind =>
    me.grants.some(
      grant => grant.permissions.includes('observe') && grant.prefix === '' && (grant.kinds.length === 0 || grant.kinds.includes(kind)),
    ),
  );

/** Whether he may see any name that somebody holds. */
export const maySeeSome = () =>
  !asksForRights() || me.grants.some(grant => grant.permissions.includes('observe') || grant.permissions.includes('hold'));

/** Whether what is a session's alone to do can be done in its place. */
export const mayActForOthers = () => !asksForRights();

/** Sessions are their owner's alone. */
export const mayEndSession = session => !asksForRights() || (me.identity !== '' && me.identity === session.caller);

/**
 * Where the caller may look below a prefix, as parameters of searches: a list is answered whole or not at all.
 * @param kind 'config', one kind of holding, or none for all of them
 */
export async function placesFor(permissions, kind, prefix) {
  await learning?.catch(() => null);
  const everywhere = [{ prefix }];
  if (!asksForRights()) return everywhere;
  const places = me.grants
    .filter(grant => permissions.some(one => grant.permissions.includes(one)))
    .flatMap(grant => {
      const below = grant.prefix.startsWith(prefix) ? grant.prefix : prefix.startsWith(grant.prefix) ? prefix : null;
      const kinds = kind ? [kind] : HOLDING_KINDS;
      if (below === null) return [];
      if (grant.kinds.length === 0 || kinds.every(one => grant.kinds.includes(one))) return [{ prefix: below }];
      return kinds.filter(one => grant.kinds.includes(one)).map(one => ({ prefix: below, kind: one }));
    });
  // With no place at all the silo says why.
  return places.length > 0 ? places : everywhere;
}

/** Whether there may be things that the caller is not shown. */
export const asksForRights = () => Boolean(me?.enabled && !me.operator);
