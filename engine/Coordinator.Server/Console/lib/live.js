// Keeps a view up to date: it reads again every few seconds, and at once when an event stream says that something has changed. When a
// read fails it tries again, and says since when the page is not live. A page that nobody sees asks nothing.

import { isWithoutQuorum } from './api.js';
import { follow } from './stream.js';

const EVERY_MS = 2000,
  RETRY_MAX_MS = 8000;

/** After so many times without a read, as after a laptop's sleep, what is shown may be of another day. */
const MISSED_MAX = 3;

/** Who is silent for longer is not there, or may as well not be. */
const SILENT_MS = 5000;

/** What changes all the time is read no more often. */
const NEWS_MS = 500;

/** @param onChange called whenever `state` has changed */
export function createLive(onChange) {
  const ended = new AbortController();
  const state = { data: undefined, error: null, isLoading: true, lostAt: null, isWithoutQuorum: false };
  let wake = () => {},
    isWanted = false,
    hasNews = false;

  /** For what somebody does on the page: he sees at once what comes of it. */
  function refresh() {
    isWanted = true;
    wake();
  }

  /** For what others do. */
  function hear() {
    hasNews = true;
    wake();
  }

  async function run(view) {
    let failures = 0,
      readAt = null;
    while (!ended.signal.aborted) {
      isWanted = hasNews = false;
      if (readAt && !view.isOnce && Date.now() - readAt > MISSED_MAX * (view.everyMs ?? EVERY_MS) && !state.lostAt) {
        state.isLoading = true;
        onChange();
      }
      const silence = setTimeout(() => {
        if (!readAt || ended.signal.aborted) return;
        state.lostAt ??= readAt;
        onChange();
      }, SILENT_MS);
      try {
        const data = await view.load(ended.signal);
        if (ended.signal.aborted) return;
        failures = 0;
        readAt = Date.now();
        Object.assign(state, { data, error: null, lostAt: null });
      } catch (error) {
        if (ended.signal.aborted) return;
        failures++;
        // What a silo refuses is an answer too: only silence, and what passes, means that the page is not live.
        const isLost = error.code === 'Unreachable' || error.status >= 500 || error.status === 429;
        Object.assign(state, { error, lostAt: isLost ? (readAt ?? state.lostAt ?? Date.now()) : null });
        if (!isLost) state.data = undefined;
      } finally {
        clearTimeout(silence);
      }
      Object.assign(state, { isLoading: false, isWithoutQuorum: isWithoutQuorum() });
      onChange();
      // What somebody has searched for does not change under his hands.
      await pause(
        failures === 0 && view.isOnce
          ? null
          : failures > 0
            ? Math.min(RETRY_MAX_MS, 1000 * 2 ** (failures - 1))
            : (view.everyMs ?? EVERY_MS),
      );
    }
  }

  /** @param span null: until somebody asks for it */
  async function pause(span) {
    await sleep(NEWS_MS, () => isWanted);
    await sleep(span && span - NEWS_MS, () => isWanted || hasNews);
    while (document.hidden && !ended.signal.aborted) {
      await new Promise(next => document.addEventListener('visibilitychange', next, { once: true }));
    }
  }

  async function sleep(span, isOver) {
    let isLate = false;
    const end = () => {
      isLate = true;
      wake();
    };
    const timer = span === null ? null : setTimeout(end, span);
    while (!isLate && !isOver() && !ended.signal.aborted) {
      await new Promise(next => {
        wake = next;
      });
    }
    clearTimeout(timer);
  }

  /** A browser opens few connections to one address: only the page that is looked at has a stream. */
  async function watch(view) {
    while (!ended.signal.aborted) {
      if (document.hidden) {
        await new Promise(next => document.addEventListener('visibilitychange', next, { once: true }));
        continue;
      }
      const seen = new AbortController();
      const check = () => {
        if (document.hidden || ended.signal.aborted) seen.abort();
      };
      document.addEventListener('visibilitychange', check);
      ended.signal.addEventListener('abort', check);
      await follow(view.watch.path, view.watch.query, seen.signal, hear);
      document.removeEventListener('visibilitychange', check);
      // The silo has refused it for good.
      if (!seen.signal.aborted) return;
      // Of what changes until it is there again nobody tells.
      hear();
    }
  }

  return {
    state,
    refresh,
    start(view) {
      state.isOnce = Boolean(view.isOnce);
      run(view);
      if (view.watch) watch(view);
    },
    stop() {
      ended.abort();
      wake();
    },
  };
}
