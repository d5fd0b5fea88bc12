// Calls of the silo's HTTP interface. Addresses are relative to the page, so it works below whatever path the silo is mapped to.

const TOKEN = 'coordinator.token';
const PATIENCE_MS = 15000;

/** A read that takes longer may wait for a quorum that is not there. */
const SLOW_MS = 1000;
const QUORUM_CHECK_MS = 2000;

/** Whether reads are answered from this silo's own state, as no quorum confirms it. */
let lacksQuorum = false;

/** The silo has said no. `code` is as in docs/http.md; 'Unreachable' when nothing answers. */
export class Refusal extends Error {
  constructor(code, detail, status = 0) {
    super(detail);
    this.code = code;
    this.status = status;
  }
}

/** What a header takes; anything else would make all calls fail. */
export const isToken = text => /^[!-~]*$/.test(text);

export const token = {
  get: () => sessionStorage.getItem(TOKEN) ?? '',
  set: value => (value ? sessionStorage.setItem(TOKEN, value) : sessionStorage.removeItem(TOKEN)),
};

export const isWithoutQuorum = () => lacksQuorum;

/** The path of a thing with a name; its slashes are sent as %2F. */
export const pathOf = (collection, name) => `v1/${collection}/${encodeURIComponent(name)}`;

export const collectionOf = kind => ({ lock: 'locks', semaphore: 'semaphores', election: 'elections', lease: 'leases' })[kind];

export function address(path, query = {}) {
  const url = new URL(path, document.baseURI.split('#')[0]);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== null && value !== '' && value !== false) url.searchParams.set(name, value);
  }
  return url;
}

export const headers = extra => (token.get() ? { ...extra, Authorization: `Bearer ${token.get()}` } : { ...extra });

/** The response of a call that went well. */
export async function call(method, path, { query, body, headers: extra, signal } = {}) {
  const patience = new AbortController();
  const timer = setTimeout(() => patience.abort(), PATIENCE_MS);
  const leave = () => patience.abort();
  signal?.addEventListener('abort', leave);
  try {
    const response = await fetch(address(path, query), {
      method,
      body,
      headers: headers(extra),
      signal: patience.signal,
      cache: 'no-store',
    });
    if (response.ok) return response;
    const problem = await response.json().catch(() => ({}));
    throw new Refusal(problem.code ?? 'Unknown', problem.detail ?? `The silo answers ${response.status}.`, response.status);
  } catch (error) {
    if (error instanceof Refusal || signal?.aborted) throw error;
    throw new Refusal(
      'Unreachable',
      method === 'GET'
        ? 'The silo does not answer.'
        : 'The silo does not answer: it may or may not have been done. Look before you do it again.',
    );
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', leave);
  }
}

/** Reads JSON. Without a quorum it shows what this silo knows, and the page says that it is so. */
export const read = async (path, query, signal) => (await get(path, query, signal)).json();

/** As `read`, for what is no JSON. */
export async function get(path, query, signal) {
  if (!lacksQuorum) {
    try {
      return await getConfirmed(path, query, signal);
    } catch (error) {
      if (!['NoQuorum', 'NotLeader'].includes(error.code)) throw error;
      if (!lacksQuorum) awaitQuorum();
    }
  }
  return call('GET', path, { query: { ...query, consistency: isAboutPeers(path) ? undefined : 'serializable' }, signal });
}

/** These are answered without a quorum anyway, and take no such parameter. */
const isAboutPeers = path => path.startsWith('v1/groups/');

/** A silo looks for a quorum for some seconds before it says that there is none. Its health says so at once. */
async function getConfirmed(path, query, signal) {
  const patience = new AbortController();
  const leave = () => patience.abort();
  signal?.addEventListener('abort', leave);
  const timer = setTimeout(async () => (await hasQuorum()) || leave(), SLOW_MS);
  try {
    return await call('GET', path, { query, signal: patience.signal });
  } catch (error) {
    throw patience.signal.aborted && !signal?.aborted ? new Refusal('NoQuorum', 'There is no quorum.', 503) : error;
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', leave);
  }
}

const hasQuorum = () =>
  call('GET', 'health/ready').then(
    () => true,
    error => error.code !== 'NoQuorum',
  );

async function awaitQuorum() {
  lacksQuorum = true;
  while (lacksQuorum) {
    await new Promise(next => setTimeout(next, QUORUM_CHECK_MS));
    lacksQuorum = !(await hasQuorum());
  }
}

/** Null when there is no such thing. */
export const find = (path, query, signal) =>
  read(path, query, signal).catch(error => {
    if (error.status === 404) return null;
    throw error;
  });

export async function send(method, path, body, query) {
  const response = await call(method, path, { query, body: JSON.stringify(body ?? {}), headers: { 'Content-Type': 'application/json' } });
  return response.json();
}
