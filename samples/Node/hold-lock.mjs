// Holds a lock through the HTTP API. Needs Node.js 18 or later and no packages.
//
//   node hold-lock.mjs URL NAME [WORK_SECONDS [TTL_SECONDS]]
//
// Set COORDINATOR_TOKEN if the server requires an access token. The exit code is 1 if the lock is not acquired or is
// lost.
import { setTimeout as delay } from "node:timers/promises";

// Monotonic seconds. This clock can stop while the machine sleeps. The fencing token covers that case.
const now = () => performance.now() / 1000;

/**
 * Runs work({ token, check }) under an exclusive lock with its own session. check() throws if the lock may be lost.
 * Call it before each step of the work.
 */
async function withLock(url, name, { ttl = 10, wait = 60 }, work) {
  const closed = new AbortController();
  let token, deadline, lost;

  async function call(method, path, body, timeout = 10) {
    const headers = { "Content-Type": "application/json" };
    if (process.env.COORDINATOR_TOKEN) headers.Authorization = `Bearer ${process.env.COORDINATOR_TOKEN}`;
    const signal = AbortSignal.timeout(Math.ceil(timeout * 1000));
    const response = await fetch(`${url.replace(/\/+$/, "")}/v1/${path}`, { method, headers, body: JSON.stringify(body), signal });
    if (response.ok) return response.json();
    const { code, detail } = await response.json().catch(() => ({ code: response.status, detail: response.statusText }));
    throw Object.assign(new Error(`${code}: ${detail}`), { code });
  }

  // The server's TTL starts after the request was sent, however late the response arrives. The margin covers clock
  // drift.
  function extend(sent) {
    deadline = sent + ttl * 0.99 - 0.02;
  }

  function isAlive() {
    if (now() >= deadline) lost ??= "the server did not confirm it in time";
    return !lost;
  }

  function check() {
    if (!isAlive()) throw new Error(`Lock '${name}' was lost: ${lost}.`);
  }

  async function keepAlive() {
    while (await delay(ttl * 1000 / 5, true, { signal: closed.signal }).catch(() => false) && isAlive()) {
      // Read the token first. A response can omit a grant that arrives after the keep-alive is sent.
      const held = token, sent = now();
      try {
        const { holdings } = await call("POST", `sessions/${sessionId}/keepalive`, undefined, ttl / 2);
        if (!holdings) continue; // The grant is unconfirmed, so the deadline stays.
        const isListed = holdings.some(grant => grant.kind === "lock" && grant.name === name && grant.token === held);
        if (held !== undefined && !isListed) lost ??= "the server revoked it";
        else if (isAlive()) extend(sent);
      } catch (error) {
        console.error(`A keep-alive failed: ${error.message}`);
        if (error.code === "SessionNotFound") lost ??= "its session ended";
      }
    }
  }

  const sent = now();
  const { sessionId } = await call("POST", "sessions", { ttlSeconds: ttl, namespace: name.split("/")[0] });
  extend(sent);
  // The session also needs keep-alives while it waits for the lock.
  const keepingAlive = keepAlive();
  try {
    ({ token } = await call("POST", `locks/${encodeURIComponent(name)}/acquire`, { sessionId, waitSeconds: wait }, wait + 10));
    check();
    return await work({ token, check });
  } finally {
    // Closing the session releases the lock, even if the response that granted it never arrived.
    lost ??= "it was released";
    closed.abort();
    await call("DELETE", `sessions/${sessionId}`, undefined, ttl / 2)
      .catch(error => console.error(`The session was not closed, but it will expire: ${error.message}`));
    await keepingAlive;
  }
}

const [url, name, workSeconds = 30, ttlSeconds = 10] = process.argv.slice(2);
try {
  if (!name) throw new Error("Usage: node hold-lock.mjs URL NAME [WORK_SECONDS [TTL_SECONDS]]");
  await withLock(url, name, { ttl: Number(ttlSeconds) }, async ({ token, check }) => {
    const end = now() + Number(workSeconds);
    while (now() < end) {
      check();
      // The process can pause after the check. Send the token with every write, so the resource can reject it:
      //   UPDATE orders SET state = :state, fence = :token WHERE id = :id AND fence <= :token
      console.log(`Writing with fencing token ${token}`);
      await delay(500);
    }
    check();
  });
  console.log("Done");
} catch (error) {
  console.error(error.cause ? `${error.message}: ${error.cause.message}` : error.message);
  process.exitCode = 1;
}
