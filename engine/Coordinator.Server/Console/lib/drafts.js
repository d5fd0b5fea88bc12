// Stores unsaved edits by key. Like the access token, a draft survives navigation and lasts until the tab is closed.

const PREFIX = 'coordinator.draft.';

/** Returns the draft of a key, or null if the key has no draft. */
export const draftOf = key => JSON.parse(sessionStorage.getItem(PREFIX + key));

export function keepDraft(key, draft) {
  try {
    sessionStorage.setItem(PREFIX + key, JSON.stringify(draft));
  } catch {
    // The draft exceeds the browser's storage quota, so it exists only in the editor.
    dropDraft(key);
  }
}

export const dropDraft = key => sessionStorage.removeItem(PREFIX + key);

/** Deletes all drafts, so that the next user of this tab cannot see them. */
export const dropDrafts = () =>
  Object.keys(sessionStorage)
    .filter(name => name.startsWith(PREFIX))
    .forEach(name => sessionStorage.removeItem(name));
