// A customer answers a campaign angrily, an agent takes over, and closing the conversation starts a survey.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createHmac, randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { eventually, follow, look, open, press, run, sees } from "./browser.mjs";

const { baton, ports, guides } = JSON.parse(process.env.STAGE);
const [grpc, peer, http, outside, embeddings] = ports.map((port) => `127.0.0.1:${port}`);
const cli = (words, input) => execFileSync(baton, ["--endpoint", grpc, ...words.split(" ")], { encoding: "utf8", stdio: "pipe", input });
const sent = () => readFileSync("sent.jsonl", "utf8").split("\n").filter(Boolean).map((line) => JSON.parse(line).message);
const phone = "+4915112345678";
const secret = "a-secret-for-this-test";

// Messages go to a file. The other providers only receive.
writeFileSync("node.toml", `
  node = {grpc = "${grpc}", peer = "${peer}", http = "${http}", insecure_plaintext = true}
  public = {listen = "${outside}", url = "http://${outside}"}
  embeddings = {url = "http://${embeddings}/v1", timeout_ms = 2000}
  cluster.shard_count = 2
  storage.dir = "data"
  [delivery]
  channels = {email.providers = ["out"], sms.providers = ["out"]}
  [delivery.providers]
  out = {type = "file", path = "sent.jsonl"}
  grid = {type = "http", recipe = "sendgrid", endpoint = "http://${outside}", api_key = "a", from = "shop@example.org", webhook_password = "${secret}"}
  twilio = {type = "http", recipe = "twilio", endpoint = "http://${outside}", account = "AC1", token = "${secret}", from = "+15017250604"}`);
const node = spawn(baton, ["serve", "--temporary", "--init", "--config", "node.toml"], { stdio: "ignore" });
node.unref();
process.on("exit", () => node.kill("SIGKILL"));

async function writesEmail(text) {
  const body = new URLSearchParams({ envelope: "{}", from: "ada@example.org", subject: "Re: New teas", headers: "Message-ID: <1@example.org>", text });
  assert.ok((await fetch(`http://${outside}/providers/grid?password=${secret}`, { method: "POST", body })).ok);
}

async function writesSms(text) {
  const url = `http://${outside}/providers/twilio`;
  const fields = { Body: text, From: phone, MessageSid: randomUUID(), SmsStatus: "received" };
  const signature = createHmac("sha1", secret).update(url + Object.entries(fields).flat().join("")).digest("base64");
  assert.ok((await fetch(url, { method: "POST", body: new URLSearchParams(fields), headers: { "X-Twilio-Signature": signature } })).ok);
}

async function anAngryReplyPausesMarketing() {
  await eventually(() => cli("cluster health"));
  cli("apply -", [
    "{kind: Channel, id: email, type: email}",
    "{kind: Channel, id: sms, type: sms}",
    "{kind: Topic, id: offers, default: subscribed}",
    "{kind: Purpose, id: marketing, legal_basis: consent}",
    "{kind: Template, id: teas, subject: New teas, text: The first flush is here.}",
    "{kind: Journey, id: teas, category: marketing, topic: offers, purpose: marketing, entry: {event: Launch}, steps: [{id: a, message: {channel: email, template: teas}}]}",
    ...guides.map((guide) => guide.match(/```yaml\n(.*?)```/s)[1]),
  ].join("\n---\n"));
  await eventually(() => cli("model classify tone awful").includes("similarity"));
  cli(`event send ada -t name=Ada -t email=ada@example.org -t phone=${phone}`);
  execFileSync(baton, ["--endpoint", grpc, "event", "send", "ada", "Consent Changed", "-p", "purpose=marketing", "-p", "status=granted"]);
  cli("event send ada Launch");
  await eventually(() => cli("message list --customer ada").includes("accepted"));
  await writesEmail("What a disgrace. You people are <b>pathetic</b>, and I am livid.\n\n> The first flush is here.");
  cli("event send ada Launch");
  assert.match(cli("message list --customer ada"), /paused/);
}

async function anAgentAnswersAndCloses() {
  const page = await open();
  const text = page.getByLabel("Text", { exact: true });
  await page.goto(`http://${http}/console/approvals`);
  await sees(page, "No pending approvals");
  await follow(page, "Conversations 1");
  await follow(page, /Ada.*Handed over frustrated/);
  await sees(page, "Waiting: 1 message");
  await sees(page.locator("#entries"), "<b>pathetic</b>");
  await look(page);

  await text.fill("I am sorry, {{ name }}.");
  await press(page, "Take over");
  await sees(page, "You have taken this over");
  await page.waitForLoadState();
  await press(page, "Send");
  const reply = await eventually(() => sent()[1]);
  assert.deepEqual([reply.subject, reply.text, reply.headers["In-Reply-To"]], ["Re: New teas", "I am sorry, {{ name }}.", "<1@example.org>"]);
  await sees(page, "The reply is being sent");
  await page.waitForLoadState();
  assert.equal(await text.inputValue(), "");

  await page.getByLabel("Note for the team").check();
  await text.fill("The parcel is stuck at the depot.");
  await press(page, "Add the note");
  await sees(page, "The note is added");
  await page.waitForLoadState();
  await text.fill("It arrives tomorrow.");
  await writesSms("Can it come on Friday?");
  await press(page, "Send");
  await sees(page, "read what is new");
  await sees(page.locator("#entries"), "Can it come on Friday?");
  assert.equal(await text.inputValue(), "It arrives tomorrow.");
  await look(page);

  await text.fill("Friday it is.");
  await page.getByLabel("Channel").selectOption("sms");
  await page.getByText("Send and close…").click();
  await press(page, "Send and close");
  await eventually(() => JSON.parse(cli("message list --customer ada -o json")).messages.filter(({ state }) => state === "accepted").length === 4);
  assert.deepEqual(sent().slice(2).map(({ body }) => body.slice(0, 12)).sort(), ["Friday it is", "How easy was"]);
  await writesSms("5");
  assert.match(cli("customer timeline ada"), /Survey Answered/);
  assert.match(cli("conversation list --state closed"), /ada/);
}

await run([anAngryReplyPausesMarketing, anAgentAnswersAndCloses]);
