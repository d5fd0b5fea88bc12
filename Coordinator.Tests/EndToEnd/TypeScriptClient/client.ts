// Uses a client that is generated from /v1/openapi.json. GeneratedClientTests compiles and runs this file.
import createClient from "openapi-fetch";
import type { paths } from "./coordinator.js";

declare const process: { argv: string[] };
const api = createClient<paths>({ baseUrl: process.argv[2] });

function ok<T>(result: { data?: T; error?: unknown }): T {
  if (result.data === undefined) throw new Error(JSON.stringify(result.error));
  return result.data;
}

const createSession = async () => ok(await api.POST("/v1/sessions", { body: { ttlSeconds: 600 } })).sessionId;
const [holder, rival] = [await createSession(), await createSession()];
const params = { path: { name: "typescript/orders/42" } };

const grant = ok(await api.POST("/v1/locks/{name}/acquire", { params, body: { sessionId: holder, waitSeconds: 60 } }));
const token: number = grant.token;
const lock = ok(await api.GET("/v1/locks/{name}", { params }));
console.log(`acquired ${lock.name}: ${lock.holders[0].token === token}`);

const { error } = await api.POST("/v1/locks/{name}/acquire", { params, body: { sessionId: rival } });
if (error?.code === "LockNotAcquired") console.log(`rival: ${error.status}`);

async function isHeld(): Promise<boolean> {
  const session = ok(await api.POST("/v1/sessions/{id}/keepalive", { params: { path: { id: holder } } }));
  return session.holdings?.some(holding => holding.token === token) ?? false;
}
console.log(`held: ${await isHeld()}`);
ok(await api.POST("/v1/locks/{name}/force-release", { params, body: { token, reason: "test" } }));
console.log(`held: ${await isHeld()}`);

const key = "typescript/color";
const { results } = ok(await api.POST("/v1/txn", { body: { then: [{ put: key, value: "green" }, { get: key }] } }));
console.log(`value: ${results?.[1].entry?.value}`);
ok(await api.DELETE("/v1/config/{name}", { params: { path: { name: key } } }));

for (const id of [holder, rival]) ok(await api.DELETE("/v1/sessions/{id}", { params: { path: { id } } }));

// This function never runs. The compiler fails if it accepts one of the mistakes.
export async function mistakes() {
  // @ts-expect-error The session is required.
  await api.POST("/v1/locks/{name}/acquire", { params, body: { waitSeconds: 5 } });
  // @ts-expect-error The mode does not exist.
  await api.POST("/v1/locks/{name}/acquire", { params, body: { sessionId: holder, mode: "private" } });
  // @ts-expect-error Only a lease has a lease ID.
  console.log(grant.leaseId);
}
