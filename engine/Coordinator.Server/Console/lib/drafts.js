// What somebody has typed and not stored yet, by key. It outlives the page it was typed on, as the access token does: until the tab is closed.

const PREFIX = 'coordinator.draft.';

/** Null when there is none. */
export const draftOf = key => JSON.parse(sessionStorage.getItem(PREFIX + key));

export function keepDraft(key, draft) {
  try {
    sessionStorage.setItem(PREFIX + key, JSON.stringify(draft));
  } catch {
    // It is too large for what a browser keeps: then it is on the page alone.
    dropDraft(key);
  }
}

export const dropDraft = key => sessionStorage.removeItem(PREFIX + key);

/** Whoever uses this tab next has nothing to do with them. */
export const dropDrafts = () =>
  Object.keys(sessionStorage)
    .filter(name => name.startsWith(PREFIX))
    .forEach(name => sessionStorage.removeItem(name));
