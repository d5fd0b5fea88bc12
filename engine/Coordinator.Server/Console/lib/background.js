// Loads a part of a page in the background, so that a slow or failed request does not delay the rest of the page.

const WAIT_MS = 1000,
  DELAY_MAX_MS = 60000;

/** The next load starts after this multiple of the last load's duration, which limits the load on the server. */
const DELAY_FACTOR = 10;

/** Returns a function that resolves to the latest { value } or { error }, or to {} until the first load ends. */
export function inBackground(load) {
  let latest = {},
    running = null,
    nextAt = 0;
  async function run(parameters) {
    const startedAt = performance.now();
    try {
      latest = { value: await load(...parameters) };
      nextAt = performance.now() + Math.min(DELAY_MAX_MS, DELAY_FACTOR * (performance.now() - startedAt));
    } catch (error) {
      latest = { error };
    }
  }
  return async (...parameters) => {
    if (!running && performance.now() >= nextAt) running = run(parameters).then(() => (running = null));
    await Promise.race([running, new Promise(next => setTimeout(next, WAIT_MS))]);
    return latest;
  };
}
