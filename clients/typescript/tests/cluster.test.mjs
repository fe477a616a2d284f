// Tests of the installed package. `tests/external/clients.rs` provides a secured cluster, and kills a leader.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttp2Server } from "node:http2";
import { createServer } from "node:net";
import { after, test } from "node:test";
import { Client, errorReason, group, identify, track } from "baton-client";
import { ClusterService } from "baton-client/admin/v1/cluster";
import { CustomerService } from "baton-client/v1/customer";
import { MessageService } from "baton-client/v1/message";

const { BATON_ENDPOINT: endpoints = "", BATON_CA: ca, BATON_KEY: key } = process.env;
const client = new Client(endpoints, { ca, key });
after(() => client.close());

/** @param {number} count */
async function followEvents(count) {
  const ids = new Set();
  for await (const batch of client.changes("shop")) {
    for (const change of batch.changes) ids.add(change.event?.messageId);
    if (ids.size >= count) break;
  }
  return ids;
}

test("all events are delivered", async () => {
  const following = followEvents(10_000);
  const events = Array.from({ length: 10_000 }, (_, n) => track(`c${n % 50}`, "Counted", {}, { messageId: `${n}` }));
  const results = await client.ingest(events, { timeoutMs: 170_000 });
  assert.equal(
    results.filter(({ result }) => result.case === "accepted" || result.case === "duplicate").length,
    10_000,
  );
  assert.equal((await client.service(CustomerService).get({ customerId: "c0" })).customerId, "c0");
  assert.deepEqual(await following, new Set(events.map((event) => event.messageId)));
});

test("large events do not affect others", async () => {
  const events = [5e6, 3e6, 3e6, 1].map((size) => track("large", "Wrote", { text: "x".repeat(size) }));
  const results = (await client.ingest(events)).map(({ result }) => result.case);
  assert.deepEqual(results, ["rejected", "rejected", "rejected", "accepted"]);
});

test("an error has its reason and the pending events", async () => {
  const pending = [track("ada", "Counted")];
  const call = new Client(endpoints, { ca, key: "baton_wrong" }).ingest(pending, { timeoutMs: 3_600_000 });
  await assert.rejects(call, { message: /unknown API key/, pending });
});

test("a certificate of an unknown CA is refused", async () => {
  const call = new Client(endpoints, { key }).ingest([track("ada", "Counted")], { timeoutMs: 2000 });
  await assert.rejects(call, { name: "IngestError" });
});

/** @param {import("node:test").TestContext} t */
async function frozenNode(t) {
  const frozen = createServer((socket) => t.after(() => socket.destroy()))
    .listen(0, "127.0.0.1")
    .unref();
  await once(frozen, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (frozen.address());
  return `127.0.0.1:${port}`;
}

test("one frozen node is avoided", async (t) => {
  const events = Array.from({ length: 600 }, () => track("busy", "Counted"));
  const results = await new Client(`${endpoints},${await frozenNode(t)}`, { ca, key }).ingest(events);
  assert.equal(results.at(-1)?.result.case, "accepted");
});

test("sends and reads fail over from a frozen node", async (t) => {
  await client.ingest([track("bob", "Counted")]);
  const withFrozen = `${endpoints},${await frozenNode(t)}`;
  const calls = Array.from({ length: 20 }, async () => {
    const own = new Client(withFrozen, { ca, key });
    const send = own.send("bob", "unpublished", {}, { idempotencyKey: "1" });
    const read = own.service(CustomerService).get({ customerId: "bob" });
    await assert.rejects(send, /unpublished/);
    assert.equal((await read).customerId, "bob");
  });
  await Promise.all(calls);
});

test("send delivers one message for a key", async () => {
  const options = { idempotencyKey: "1", traits: { email: "sam@example.com" } };
  const { messageId } = await client.send("sam", "login-code", { code: 481516 }, options);
  const again = await client.send("sam", "login-code", { code: 481516 }, options);
  assert.deepEqual([again.messageId, again.duplicate], [messageId, true]);
  const { to, text } = await client.service(MessageService).getContent({ customerId: "sam", messageId });
  assert.deepEqual([to, text], ["sam@example.com", "Your code is 481516."]);
  const other = await client.send("sam", "login-code", { code: 1 }, { idempotencyKey: "2" });
  assert.ok(!["", messageId].includes(other.messageId));
});

test("send says why there is no message", async () => {
  const { messageId, state, reason } = await client.send("nameless", "login-code", {}, { idempotencyKey: "1" });
  assert.deepEqual([messageId, state, reason], ["", "not_sent", "unreachable"]);
  await assert.rejects(client.send("sam", "login-code", { code: 2 ** 53 }, { idempotencyKey: "3" }), /cannot be sent/);
});

/**
 * Repeats a call, which returns the same fan-out, until that has ended.
 *
 * @param {() => Promise<import("baton-client").FanOut>} start
 */
async function finish(start) {
  const deadline = performance.now() + 60_000;
  while ((await start()).state === "running") assert.ok(performance.now() < deadline);
}

test("groups are joined and updated", async () => {
  /** @param {string} customerId */
  const groupOf = async (customerId) => (await client.service(CustomerService).get({ customerId })).traits?.group;
  const trial = { plan: "trial", days: 14, seats: 2 };
  await client.ingest([group("gil", "tea", trial), group("gus", "tea"), group("guy", "coffee", trial)]);
  await finish(() => client.updateGroup("tea", { plan: "pro", days: null }, { messageId: "upgrade" }));
  assert.deepEqual(await groupOf("gil"), { id: "tea", plan: "pro", seats: 2 });
  assert.deepEqual(await groupOf("gus"), { id: "tea", plan: "pro" });
  assert.deepEqual(await groupOf("guy"), { id: "coffee", ...trial });
  const [one, other] = await Promise.all([3, 4].map((seats) => client.updateGroup("tea", { seats })));
  assert.notEqual(one?.id, other?.id);
});

test("members get a fan-out once", async () => {
  /** @param {string} customerId */
  const payments = async (customerId) => {
    const { entries } = await client.service(CustomerService).timeline({ customerId });
    return entries.filter(({ event }) => event?.name === "Paid").map(({ event }) => event?.properties);
  };
  await client.ingest([group("fay", "cocoa"), identify("fox", { lists: ["payers"] })]);
  for (let round = 0; round < 2; round++) {
    await finish(() => client.fanOut("Paid", { total: 1 }, { groupId: "cocoa", messageId: "paid-1" }));
    await finish(() => client.fanOut("Paid", { total: 2 }, { list: "payers", messageId: "paid-2" }));
  }
  assert.deepEqual([await payments("fay"), await payments("fox")], [[{ total: 1 }], [{ total: 2 }]]);
  // @ts-expect-error The message id is required.
  await assert.rejects(client.fanOut("Paid", {}, { groupId: "cocoa" }), /message_id/);
});

test("a watch fails over from a frozen node", async (t) => {
  const withFrozen = `${endpoints},${await frozenNode(t)}`;
  const watches = Array.from({ length: 20 }, async () => {
    for await (const update of new Client(withFrozen, { ca, key }).watchCluster()) return update.nodes.length;
  });
  assert.deepEqual(new Set(await Promise.all(watches)), new Set([3]));
});

test("a watch ends with the reason of a refusal", async () => {
  const update = new Client(endpoints, { ca, key: "baton_wrong" }).watchCluster().next();
  assert.equal(await update.catch(errorReason), "KEY_UNKNOWN");
});

test("every call is repeated after an overload", async (t) => {
  // A `google.rpc.Status` whose `ErrorInfo` has the reason `OVERLOADED`.
  const overloaded = btoa("\x08\x08\x1a\x38\x0a\x28type.googleapis.com/google.rpc.ErrorInfo\x12\x0c\x0a\x0aOVERLOADED");
  let refusals = [overloaded, overloaded];
  const server = createHttp2Server((request, response) => {
    request.resume();
    const details = refusals.pop();
    response.setHeader("content-type", "application/grpc");
    const refusal = { "grpc-status": "8", ...(details ? { "grpc-status-details-bin": details } : {}) };
    response.addTrailers(details === undefined ? { "grpc-status": "0" } : refusal);
    // An `IngestResponse` with one accepted event.
    response.end(Buffer.from(details === undefined ? "00000000040a020a00" : "", "hex"));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const own = new Client(`127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`);
  t.after(() => server.close() && own.close());
  assert.equal((await own.ingest([track("ada", "Counted")]))[0]?.result.case, "accepted");
  // After a refusal for another reason, this call may have had an effect.
  refusals = [overloaded, "", overloaded, overloaded];
  await assert.rejects(own.service(ClusterService).drain({}), /resource_exhausted/);
  assert.deepEqual(refusals, [overloaded]);
});

test("an undefined value and half an emoji are accepted", async () => {
  const text = `\\ud83d ${"😀".slice(0, 1)}`;
  const context = /** @type {{}} */ ({ text, ip: undefined });
  const event = track("ada", "Wrote", { text }, { context });
  assert.equal(JSON.parse(event.propertiesJson).text, "\\ud83d \ufffd");
  assert.equal((await client.ingest([event]))[0]?.result.case, "accepted");
});

test("an https URL needs no port", () => {
  assert.doesNotThrow(() => new Client("https://localhost"));
});

test("mistakes are named", () => {
  assert.throws(() => new Client("http://127.0.0.1:7400", { key }), /require TLS/);
  assert.throws(() => new Client("localhost"), /host:port/);
  for (const value of [Number.NaN, new Date(""), 2 ** 53, 1n, new Set()]) {
    assert.throws(() => identify("ada", { value }), /cannot be sent/);
  }
});
