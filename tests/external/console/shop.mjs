// The fixture for work.mjs: a node with a test clock, a shop's customers, and an identity provider. The clock is
// stopped on Thursday 5 March 2026.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import Provider from "oidc-provider";
import { eventually } from "./browser.mjs";

const { baton, ports } = JSON.parse(process.env.STAGE);
const [grpc, peer, http, pages, identity] = ports.map((port) => `127.0.0.1:${port}`);
export const root = `http://${http}/console`;
export const key = `baton_${"k".repeat(32)}`;

const STAFF = {
  mara: { name: "Mara Lind", groups: ["staff", "marketing"] },
  jonas: { name: "Jonas Berg", groups: ["marketing"] },
  sam: { name: "Sam Osei", groups: ["support"] },
  guest: { name: "A Guest", groups: ["staff"] },
};

const provider = new Provider(`http://${identity}`, {
  clients: [{ client_id: "baton", client_secret: "of the shop", redirect_uris: [`${root}/callback`] }],
  pkce: { required: () => true },
  claims: { profile: ["name", "groups"], email: ["email", "email_verified"] },
  // Sam's groups are only at the user info endpoint.
  conformIdTokenClaims: false,
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: (use) => (use === "id_token" && sub === "sam" ? { sub } : { sub, email: `${sub}@shop.example`, email_verified: true, ...STAFF[sub] }),
  }),
});
// The provider responds once this promise is resolved.
export const identityProvider = { ready: Promise.resolve() };
provider.use((_, next) => identityProvider.ready.then(next));
provider.listen(ports[4], "127.0.0.1").unref();

writeFileSync("node.toml", `
node = {grpc = "${grpc}", peer = "${peer}", http = "${http}", insecure_plaintext = true}
public = {listen = "${pages}", url = "http://${pages}"}
cluster.shard_count = 2
storage.dir = "data"
clock.test_start = "2026-03-05T12:00:00Z"
delivery.providers.outbox = {type = "file", path = "sent.jsonl"}
delivery.providers.lists = {type = "file", path = "lists.jsonl"}
delivery.channels.email.providers = ["outbox"]
keys.shop = {roles = ["author", "ingest"], secret = "${key}"}
[oidc]
issuer = "http://${identity}"
client_id = "baton"
client_secret = "of the shop"
redirect_url = "${root}/callback"
roles = {author = ["marketing"], approver = ["support"]}
`);

writeFileSync("shop.yaml", `
{kind: Channel, id: email, type: email}
---
{kind: Topic, id: news, name: Tea of the week, default: subscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Source, id: helpdesk, webhook: {}, events: [{customer: body.customer, event: Asked}]}
---
kind: Segment
id: regulars
rule:
  all:
    # Paying customers only.
    - customer.traits.plan == 'pro'
    - {random: {seed: all, below: 0.9999}}
---
kind: Template
id: receipt
subject: Your order # As finance wants it.
text: "Thank you for {{ event.properties.order_id | default: 'your order' }}."
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Order Completed}, steps: [{id: send, message: {channel: email, template: receipt}}]}
---
kind: Journey
id: tea-of-the-week
category: service
entry: {schedule: {cron: 0 18 * * tue, audience: {segment: regulars}}}
steps: [{id: send, message: {channel: email, template: receipt}}]
---
kind: Journey
id: offer
category: service
entry: {event: Visited}
goal: {event: Bought, within: 1h}
steps:
  - {id: which, split: {experiment: offer, variants: [{id: plain, weight: 0.5, then: done}, {id: voucher, weight: 0.5, then: send}]}}
  - {id: send, message: {channel: email, template: receipt}}
  - {id: done, exit: completed}
`);

const node = spawn(baton, ["serve", "--temporary", "--config", "node.toml"], { stdio: "ignore" });
process.on("exit", () => node.kill("SIGKILL"));
node.unref();

export const cli = (...words) => execFileSync(baton, ["--endpoint", grpc, ...words], { encoding: "utf8", stdio: "pipe" });
export const sent = () => readFileSync("sent.jsonl", "utf8").split("\n").filter(Boolean).map((line) => JSON.parse(line));
export const identify = (customer_id, traits) => ({ customer_id, type: "EVENT_TYPE_IDENTIFY", traits });
export const track = (customer_id, name, properties) => ({ customer_id, type: "EVENT_TYPE_TRACK", name, properties });
export const consent = (id) => track(id, "Consent Changed", { purpose: "marketing", status: "granted" });

const post = (url, body) => fetch(url, { method: "POST", headers: { "content-type": "application/json", authorization: `Bearer ${key}` }, body: JSON.stringify(body) });
export const webhook = (body) => post(`http://${pages}/in/helpdesk`, body);

export async function call(method, request) {
  const response = await post(`http://${grpc}/baton.v1.${method}`, request);
  assert.ok(response.ok, await response.clone().text());
  return response.json();
}

export async function ingest(events) {
  const all = events.map((event) => ({ ...event, message_id: randomUUID() }));
  await eventually(async () => (await call("EventService/Ingest", { events: all })).results.every((result) => result.accepted || result.duplicate));
}

await eventually(() => cli("cluster", "init", "--nodes", "1"));
await eventually(() => cli("apply", "-f", "shop.yaml"));
await ingest([
  identify("ada", { first_name: "Ada", email: "ada@example.org", plan: "pro", timezone: "Europe/Berlin" }),
  identify("ben", { first_name: "Ben", email: "ben@example.org", plan: "pro", timezone: "America/New_York" }),
  identify("cleo", { first_name: "Cleo", email: "cleo@example.org", plan: "pro" }),
  identify("greta", { first_name: "Greta", last_name: "Müller-Weiß", email: "greta@gmial.example", plan: "free" }),
  ...["ada", "ben", "greta"].map(consent),
  track("greta", "Order Completed", { order_id: "A-1042", total: 30 }),
]);
