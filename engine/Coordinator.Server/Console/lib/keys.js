// Keys with their values, as the silo has them now or had them at a revision.

import { call, get, pathOf } from './api.js';

/** Null when there is none of that name. `text` is null for bytes that are no text. */
export async function loadKey(key, { revision, signal } = {}) {
  try {
    const response = await get(pathOf('config', key), { revision }, signal);
    const bytes = new Uint8Array(await response.arrayBuffer());
    return {
      key,
      bytes,
      text: textOf(bytes),
      contentType: response.headers.get('Content-Type') ?? '',
      version: Number(response.headers.get('X-Coordinator-Version')),
      modifyRevision: Number(response.headers.get('X-Coordinator-Modify-Revision')),
      modifiedAt: response.headers.get('X-Coordinator-Modified-At'),
      createRevision: Number(response.headers.get('X-Coordinator-Create-Revision')),
      session: response.headers.get('X-Coordinator-Session'),
      isSecret: response.headers.get('X-Coordinator-Secret') === 'true',
    };
  } catch (error) {
    if (error.code === 'KeyNotFound') return null;
    throw error;
  }
}

/**
 * The states of a key before `entry`, the latest first, at most `count`. `isWhole`: there was none before them.
 * @param known states that need not be asked for
 */
export async function loadHistory(entry, count, known, signal) {
  const states = [];
  let last = entry;
  try {
    while (states.length < count) {
      // Its first version has no earlier one, whatever a key of the same name was before.
      if (last.version === 1) return { states, isWhole: true };
      last = known.find(isBefore(last)) ?? (await loadKey(entry.key, { revision: last.modifyRevision - 1, signal }));
      if (!last) return { states, isWhole: true };
      states.push(last);
    }
  } catch (error) {
    if (error.code !== 'Compacted') throw error;
    return { states, isWhole: false, isCompacted: true };
  }
  return { states, isWhole: last.version === 1 };
}

/** Versions begin anew when a key does. */
const isBefore = next => state => state.createRevision === next.createRevision && state.version === next.version - 1;

/** @param revision that has changed it last; 0: there must be none. */
export async function saveKey(key, text, contentType, revision) {
  const response = await call('PUT', pathOf('config', key), {
    query: { expectedRevision: revision },
    body: text,
    headers: { 'Content-Type': contentType },
  });
  return response.json();
}

export const deleteKey = (key, revision) => call('DELETE', pathOf('config', key), { query: { expectedRevision: revision } });

function textOf(bytes) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return null;
  }
}
