// Tests of the installed package. `tests/external/clients.rs` provides a secured cluster, and kills a leader.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { after, test } from "node:test";
import { Client, identify, track } from "baton-client";
import { CustomerService } from "baton-client/v1/customer";

const { BATON_ENDPOINT: endpoints = "", BATON_CA: ca, BATON_KEY: key } = process.env;
const client = new Client(endpoints, { ca, key });
after(() => client.close());

test("all events are delivered", async () => {
  const events = Array.from({ length: 10_000 }, (_, n) => track(`c${n % 50}`, "Counted", {}, { messageId: `${n}` }));
  const results = await client.ingest(events, { timeoutMs: 170_000 });
  assert.equal(
    results.filter(({ result }) => result.case === "accepted" || result.case === "duplicate").length,
    10_000,
  );
  assert.equal((await client.service(CustomerService).get({ customerId: "c0" })).customerId, "c0");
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

test("one frozen node is avoided", async (t) => {
  const frozen = createServer((socket) => t.after(() => socket.destroy()))
    .listen(0, "127.0.0.1")
    .unref();
  await once(frozen, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (frozen.address());
  const events = Array.from({ length: 600 }, () => track("busy", "Counted"));
  const results = await new Client(`${endpoints},127.0.0.1:${port}`, { ca, key }).ingest(events);
  assert.equal(results.at(-1)?.result.case, "accepted");
});

test("mistakes are named", () => {
  assert.throws(() => new Client("http://127.0.0.1:7400", { key }), /require TLS/);
  assert.throws(() => new Client("localhost"), /host:port/);
  for (const value of [Number.NaN, new Date(""), 2 ** 53, 1n, new Set()]) {
    assert.throws(() => identify("ada", { value }), /cannot be sent/);
  }
});
