// A marketer makes mistakes in a broadcast, and takes them back.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { counts, eventually, follow, look, open, press, pressPublish, run, sees, withReason } from "./browser.mjs";

const { baton, ports } = JSON.parse(process.env.STAGE);
const [grpc, peer, http] = ports.map((port) => `127.0.0.1:${port}`);
const root = `http://${http}/console`;
const cli = (words, input) => execFileSync(baton, ["--endpoint", grpc, ...words.split(" ")], { encoding: "utf8", stdio: "pipe", input });
const sent = () => readFileSync("sent.jsonl", "utf8").split("\n").filter(Boolean).map((line) => JSON.parse(line).message);
const field = (page, name) => page.getByLabel(name, { exact: true });
const loading = (page, action) => Promise.all([page.waitForEvent("load"), action]);
const addresses = Array.from({ length: 120 }, (_, number) => `c${number}@example.org`);

let node;
process.on("exit", () => node.kill("SIGKILL"));

function start(perSecond) {
  writeFileSync("node.toml", `
    node = {grpc = "${grpc}", peer = "${peer}", http = "${http}", insecure_plaintext = true}
    cluster.shard_count = 2
    public.url = "https://news.shop.example"
    storage.dir = "data"
    delivery.providers.out = {type = "file", path = "sent.jsonl", per_second = ${perSecond}}
    delivery.channels.email.providers = ["out"]`);
  node = spawn(baton, ["serve", "--temporary", "--init", "--config", "node.toml"], { stdio: "ignore" });
  node.unref();
  return eventually(() => cli("cluster health"));
}

async function review(page) {
  await loading(page, follow(page, "Review and"));
}

async function publish(page) {
  await pressPublish(page);
  await sees(page, /Published\./);
}

async function setText(page, text) {
  await page.goto(`${root}/edit?draft=Broadcast/sale`);
  await field(page, "Text").fill(text);
  await review(page);
}

async function aBroadcastIsPausedCorrectedAndResumed() {
  const page = await open();
  await page.goto(`${root}/new?kind=Broadcast`);
  await field(page, "Name").fill("sale");
  await page.getByLabel("Or copy a template").selectOption("welcome");
  await loading(page, press(page, "Create draft"));
  await field(page, "Send to").selectOption({ label: "All customers" });
  await page.getByLabel("As soon as it is published").check();
  assert.equal(await field(page, "Subject").inputValue(), "Welcome");
  await field(page, "Text").fill("Wrong");
  await review(page);
  await sees(page, "has no postal address");
  await publish(page);
  assert.match(cli("get template welcome"), /Hello/);

  await eventually(() => sent().length > 1);
  await withReason(page, "Pause", "Wrong text");
  await sees(page.locator("header"), "paused");
  const before = sent().length;
  await look(page);
  await setText(page, "Right, {{ customer.name }}");
  await sees(page, "sends nothing until it is resumed");
  await counts(page, "#recipients", "customer.name has no valid value");
  await look(page);
  await publish(page);
  const old = sent().length;
  assert.ok(old <= before + 1, "only a request that had begun can follow the pause");

  node.kill("SIGKILL");
  await once(node, "exit");
  await start(40);
  await page.goto(`${root}/journey?id=sale`);
  await sees(page.locator("header"), "paused");
  assert.equal(sent().length, old);
  await press(page, "Resume");
  await eventually(() => cli("broadcast list").includes("finished"));

  await setText(page, "Right");
  await sees(page, "It has finished.");
  await publish(page);
  await follow(page, "Home");
  await follow(page.locator("#waiting"), "messages failed");
  await sees(page, "has no value for customer");
  await look(page);
  await withReason(page, "Retry all", "Corrected");
  await sees(page, "will be retried");
  await eventually(() => sent().length >= addresses.length);
  assert.deepEqual(sent().map((message) => message.to).sort(), addresses.toSorted());
  assert.deepEqual(sent().map((message) => message.text.slice(0, 5)), addresses.map((_, index) => (index < old ? "Wrong" : "Right")));
  await follow(page, "Back to the list");
  await sees(page, "No render errors");
}

async function aCampaignIsDuplicatedAndRestored() {
  const page = await open();
  await page.goto(`${root}/journey?id=sale`);
  await page.getByText("Duplicate…").click();
  await page.getByLabel("Name of the copy").fill("Next sale");
  await press(page, "Duplicate");
  await sees(page, "Choose a date and a time.");
  assert.equal(await field(page, "Text").inputValue(), "Right");

  await page.goto(`${root}/versions?id=sale`);
  await look(page);
  await loading(page, page.getByRole("button", { name: "Restore" }).last().click());
  await review(page);
  await publish(page);
  assert.match(cli("get template sale"), /Wrong/);
}

async function aSharedTemplateNamesItsUsers() {
  const page = await open();
  await page.goto(`${root}/edit?draft=Journey/greeting&step=send`);
  await sees(page, "Changing this template changes Journey/onboarding");
  await sees(page, "Edit the shared template");
  await press(page, "Edit a copy");
  await field(page, "Subject").fill("Greetings");
  await review(page);
  await publish(page);
  assert.match(cli("get template greeting"), /Greetings/);
  assert.match(cli("get template welcome"), /Welcome/);
}

await start(1);
const journey = (id) =>
  `{kind: Journey, id: ${id}, category: service, entry: {api: true}, steps: [{id: send, message: {channel: email, template: welcome}}]}`;
cli("apply -f -", [
  "{kind: Channel, id: email, type: email}", "{kind: Topic, id: news, default: subscribed}", "{kind: Purpose, id: ads, legal_basis: consent}",
  "{kind: Template, id: welcome, subject: Welcome, text: Hello}", journey("onboarding"), journey("greeting"),
].join("\n---\n"));
writeFileSync("list.jsonl", addresses.map((email, number) => JSON.stringify({
  customer_id: `c${number}`,
  name: "Consent Changed",
  properties: { purpose: "ads", status: "granted" },
  traits: number % 3 ? { email, name: "Ada" } : { email },
})).join("\n"));
cli("event import list.jsonl");
await run([aBroadcastIsPausedCorrectedAndResumed, aCampaignIsDuplicatedAndRestored, aSharedTemplateNamesItsUsers]);
