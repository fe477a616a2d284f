// A company's first day, from an empty `baton dev`, without a terminal and without YAML. Only its shop calls the API.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import PostalMime from "postal-mime";
import { counts, eventually, follow, look, open, press, pressPublish, previewOf, run, sees } from "./browser.mjs";

const { baton, ports, smtp, mail } = JSON.parse(process.env.STAGE);
const [grpc, http] = ports.map((port) => `127.0.0.1:${port}`);
const root = `http://${http}/console`;
const node = spawn(baton, ["dev", "--grpc", grpc, "--http", http, "--smtp", `127.0.0.1:${smtp}`], {
  stdio: ["ignore", "pipe", "ignore"],
  env: { ...process.env, TMPDIR: process.cwd() },
});
process.on("exit", () => node.kill("SIGKILL"));
await once(node.stdout, "data");
node.stdout.unref();
node.unref();

// The company's site, which also displays the emails.
const pages = { "/tea": '<form method="post"><button>Order</button></form>' };
const server = createServer(async (request, response) => {
  if (request.method === "POST") {
    const order = { customer_id: "ada@example.org", message_id: randomUUID(), type: "EVENT_TYPE_TRACK", name: "Order Completed", properties: { total: 742 } };
    const options = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ events: [order] }) };
    await eventually(async () => /accepted|duplicate/.test(await (await fetch(`http://${grpc}/baton.v1.EventService/Ingest`, options)).text()));
  }
  response.setHeader("content-type", "text/html; charset=utf-8").end(pages[request.url]);
});
await once(server.listen(0, "127.0.0.1").unref(), "listening");
const site = `http://127.0.0.1:${server.address().port}`;

const field = (page, name) => page.getByLabel(name, { exact: true });
const loading = (page, action) => Promise.all([page.waitForEvent("load"), action]);
const visit = (page, name) => loading(page, follow(page, name));
const submit = (page, name) => loading(page, press(page, name));
const saved = (page) => page.locator("main:has(#editor:not([aria-busy=true])) #saved", { hasText: /^Saved$/ }).waitFor();

async function fill(page, values) {
  for (const [name, value] of Object.entries(values)) await field(page, name).fill(value);
}

async function command(page, name, menu) {
  if (menu) await page.getByText(menu, { exact: true }).click();
  await press(page, name);
  await saved(page);
}

async function publish(page) {
  await visit(page, "Review and");
  await pressPublish(page);
  await sees(page, /^Published\.$/);
}

async function create(page, name) {
  await field(page, "Name").fill(name);
  await submit(page, "Create draft");
}

async function uploadImage(page, width, height) {
  const canvas = await open({ viewport: { width, height } });
  await canvas.setContent('<body style="height:100vh;margin:0;background:linear-gradient(#e3ebd8,#2c5a41)">');
  // Bytes after the end of a PNG make it as heavy as a camera's photo.
  const buffer = Buffer.concat([await canvas.screenshot(), Buffer.alloc(width > 1200 ? 3 << 20 : 0)]);
  await field(page, "Upload an image").setInputFiles({ name: "tea.png", mimeType: "image/png", buffer });
  await canvas.close();
  await eventually(async () => (await page.getByLabel("URL of the").inputValue()).endsWith(".png"));
}

const emailOf = (person, subject) =>
  eventually(async () => {
    const messages = readFileSync(`${mail}/mailboxes/${person}`, "utf8").split(/^From \S+@.*\n/m).filter(Boolean);
    const emails = await Promise.all(messages.map((message) => PostalMime.parse(message)));
    return emails.find((email) => email.subject === subject && (!email.html || email.html.includes("</html>")));
  });

async function read(email) {
  pages["/email"] = email.html;
  const page = await open();
  await page.goto(`${site}/email`);
  return page;
}

async function theListAndTheBrandAreSetUp() {
  const page = await open({ timezoneId: "America/Los_Angeles" });
  await eventually(async () => (await page.goto(root)).url().endsWith("/start"));
  await fill(page, { "Name of the list": "Monthly newsletter", Description: "New teas, once a month" });
  await submit(page, "Save and continue");
  await fill(page, { "Sender’s name": "Kettle & Leaf", "Sender’s address": "shop@shop.example" });
  await submit(page, "Save and continue");
  await uploadImage(page, 96, 96);
  await fill(page, { "Buttons and headings": "#2c5a41", Background: "#f6f2e9", "Postal address": "Teehof 4, 20457 Hamburg" });
  await page.getByLabel("Typeface").selectOption("serif");
  await look(page);
  await submit(page, "Save and continue");
  await sees(previewOf(page), "Teehof 4");
  await page.getByLabel("New emails track").selectOption("Opens and clicks");
  await page.getByLabel("Currency of your orders").fill("eur");
  await look(page);
  await submit(page, "Save and continue");
}

async function aSpreadsheetIsImported() {
  const page = await open();
  await page.goto(`${root}/start`);
  await visit(page, "Choose a file");
  await page.getByLabel("Contact files").setInputFiles("subscribers.xlsx");
  await page.getByLabel("“left” means").selectOption("unsubscribed");
  await sees(page, "Choose a permission");
  await page.getByLabel("The subscribers agreed").check();
  await sees(page, "2 will be subscribed");
  await page.getByText("Skipped because").click();
  await sees(page, "line 9");
  await look(page);
  await press(page, "Import 4 customers");
  await sees(page, "The import is complete");
  const [download] = await Promise.all([page.waitForEvent("download"), follow(page, "Download 1 skipped row")]);
  assert.match(readFileSync(await download.path(), "utf8"), /"finn at example.org","Finn"/);
}

async function aNewsletterIsDesignedAndSent() {
  const page = await open();
  await page.goto(`${root}/start`);
  await create(page, "First Flush!");
  await page.getByLabel("As soon as it is published").check();
  await visit(page, "Edit content");
  await sees(previewOf(page), "Image: not finished");
  await uploadImage(page, 2200, 1400);
  await fill(page, { Subject: "The first flush is here", Description: "A tea garden" });
  await visit(page, /^Heading/);
  const scrolled = (to) => previewOf(page).locator("html").evaluate((html, to) => (html.scrollTop = to ?? html.scrollTop), to);
  await eventually(() => previewOf(page).locator("html").evaluate(() => document.readyState === "complete"));
  await scrolled(40);
  await field(page, "Heading").fill("Spring, in a cup");
  await sees(previewOf(page), "Spring, in a cup");
  assert.equal(await scrolled(), 40, "the preview stays where it was");
  await visit(page, /^Text/);
  // A busy node shows the page without its suggestions.
  await eventually(async () => (await page.reload(), page.locator("[data-insert*=first_name]").count()));
  await page.getByText("Insert a value").click();
  await page.getByLabel("If it is missing").fill("there");
  await press(page, "first_name");
  await field(page, "Text").fill(`Hello ${await field(page, "Text").inputValue()}`);
  await saved(page);
  await field(page, "Text").selectText();
  await command(page, "Bold");
  await look(page, "email");
  await visit(page, /^Button/);
  await fill(page, { Label: "Taste it", Link: `${site}/tea` });
  await command(page, "Divider", "Add a block");
  await command(page, "Move up");
  await visit(page, "Back to the broadcast First Flush!");
  await visit(page, "Review and send");
  await counts(page, "#recipients", "2 of 2 will get it");
  for (const text of ["your postal address, Teehof 4", "Counts opens, clicks and orders within 7 days", "without a time zone, Baton uses yours: Los Angeles"]) {
    await sees(page, text);
  }
  assert.equal(await page.locator(".checklist .wait", { hasText: "Timing" }).count(), 0, "choosing “Now” is no cause for a warning");
  await look(page, "review");
  await submit(page, "Send to 2 people");
  await sees(page.locator("h1"), "First Flush!");
}

async function aReaderOrdersAndTheRevenueIsReported() {
  const email = await emailOf("ada", "The first flush is here");
  assert.deepEqual(email.from, { name: "Kettle & Leaf", address: "shop@shop.example" });
  assert.match(email.text, /Hello Ada\s+---\s+Taste it: http.*Teehof 4/s);
  assert.match((await emailOf("ben", email.subject)).html, /<strong>Hello there</);
  assert.deepEqual(readdirSync(`${mail}/mailboxes`).filter((name) => !name.includes(".")), ["ada", "ben"]);
  const page = await open();
  await eventually(async () => (await page.goto(`${root}/messages`), (await page.locator("tbody .pill.good").count()) === 2));

  const reader = await read(email);
  assert.equal(await reader.getByAltText("A tea garden").evaluate((image) => image.naturalWidth), 1200);
  await look(reader);
  assert.match(await reader.getByRole("link", { name: "Taste it" }).getAttribute("href"), /\/track\//);
  const [shop] = await Promise.all([reader.waitForEvent("popup"), follow(reader, "Taste it")]);
  await press(shop, "Order");
  await eventually(async () => (await page.goto(`${root}/insights`), /First Flush!.*742/s.test(await page.locator("main").innerText())));
  await follow(reader, "View in browser");
  await reader.waitForURL(/\/view\//);
  await sees(reader, "Hello Ada");
  await page.goto(root);
  await sees(page.locator("h1"), "Home");
}

async function aVisitorSignsUpAndIsWelcomed() {
  const page = await open();
  for (const [link, name] of [["Welcome new subscribers", "Welcome"], ["Add a sign-up form", "Sign-up"]]) {
    await page.goto(`${root}/start`);
    await visit(page, link);
    await create(page, name);
    await publish(page);
  }
  pages["/"] = `${await page.locator("#sign-up code").innerText()}<iframe src="${await page.locator("#sign-up a").innerText()}"></iframe>`;
  await look(page);
  await visit(page, "/sign-up/newsletter");
  await look(page);

  const visitor = await open({ javaScriptEnabled: false });
  await visitor.goto(site);
  await sees(visitor.frameLocator("iframe"), "New teas, once a month");
  await visitor.getByLabel("Email address").fill("eve@example.org");
  await press(visitor, "Subscribe");
  await sees(visitor, "follow the link");
  await visitor.goto((await emailOf("eve", "Please confirm your subscription")).text.match(/http\S+/)[0]);
  await visitor.getByRole("button").click();
  assert.match((await emailOf("eve", "Welcome")).html, /Teehof 4/);
}

async function anOfferHasACodeAndWhatWasViewed() {
  const call = (method, request) => fetch(`http://${grpc}/baton.v1.${method}`, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(request) });
  await call("DefinitionService/Apply", { files: [{ name: "teas.yaml", text: "{kind: Catalog, id: teas, items: {sencha: {name: Sencha}, taster: {name: Taster box}}}" }] });
  const view = { customer_id: "ada@example.org", message_id: "view", type: "EVENT_TYPE_TRACK", name: "Product Viewed", properties: { product: { id: "sencha" } } };
  await eventually(async () => /accepted|duplicate/.test(await (await call("EventService/Ingest", { events: [view] })).text()));

  const page = await open();
  const upload = async (codes) => {
    await page.goto(`${root}/codes`);
    await fill(page, { "Pool, new or existing": "spring" });
    await page.getByLabel("A list, or a CSV").setInputFiles({ name: "codes.csv", mimeType: "text/csv", buffer: Buffer.from(`Discount code;Value\r\n${codes}`) });
    await submit(page, "Upload");
  };
  await upload("TEA-1;10\r\n");
  await sees(page, "Added 1 code.");
  await look(page);
  await page.goto(`${root}/new?kind=Broadcast`);
  await page.getByLabel(/^Letter/).check();
  await create(page, "Offer");
  await page.getByLabel("As soon as it is published").check();
  await visit(page, "Edit content");
  await fill(page, { Subject: "An offer", Text: "For you" });
  await command(page, "Single-use code", "Add a block");
  await fill(page, { Pool: "spring" });
  await sees(previewOf(page), "SAMPLE-CODE");
  await command(page, "Products", "Add a block");
  await command(page, "Recently viewed");
  await field(page, "Catalog").selectOption("teas");
  await fill(page, { "Property with the product’s id": "product.id", "If there are none, these ids": "taster" });
  await saved(page);
  await look(page);
  await visit(page, "Back to the broadcast Offer");
  await visit(page, "Review and send");
  await sees(page, "The pool spring has 1 code left");
  const review = page.url();
  await upload("TEA-1;10\r\nTEA-2;10\r\nTEA-3;10\r\n");
  await sees(page, "Skipped 1 that a pool has or has given out");
  await page.goto(review);
  await press(page, "Send to 3 people");
  const [ada, ben] = [await emailOf("ada", "An offer"), await emailOf("ben", "An offer")];
  assert.match(ada.text, /TEA-\d\s+Sencha/);
  assert.match(ben.text, /TEA-\d\s+Taster box/);
  assert.notEqual(ada.text.match(/TEA-\d/)[0], ben.text.match(/TEA-\d/)[0]);
}

async function aListForSmsFollowsItsOwnColumn() {
  const page = await open();
  await page.goto(`${root}/import`);
  const rows = "Email,Accepts Email Marketing,Phone,Accepts SMS Marketing\nida@example.org,yes,,no\njo@example.org,yes,+12025550102,yes";
  await page.getByLabel("Contact files").setInputFiles({ name: "customers.csv", mimeType: "text/csv", buffer: Buffer.from(rows) });
  await page.getByLabel("The subscribers agreed").check();
  await sees(page, "2 will be subscribed");
  await press(page, "Create a list for SMS");
  await sees(page, "1 will be subscribed");
  await page.getByLabel("They consented to").selectOption("marketing");
  await eventually(async () => (await page.getByLabel("They consented to").inputValue()) === "sms");
  assert.equal(await page.getByLabel("Subscribe them to").inputValue(), "sms");
}

async function aTestOfSubjectsIgnoresMachines() {
  const page = await open();
  await page.goto(`${root}/new?kind=Broadcast`);
  await create(page, "Subjects");
  await command(page, "Count an event, or nothing");
  await command(page, "Add an A/B test");
  await sees(page, "Opens by scanners and privacy proxies do not count.");
}

async function settingsAndTranslationsHaveForms() {
  const page = await open();
  await page.goto(`${root}/policies`);
  await visit(page, "New policy");
  await create(page, "Limits");
  await field(page, "Most marketing messages").fill("2");
  await command(page, "Quiet hours", "+ Limit");
  await command(page, "Wait for important messages", "+ Limit");
  await field(page, "Only for these channels").fill("email");
  await look(page);
  await publish(page);
  assert.equal(await field(page, "Most marketing messages").inputValue(), "2");
  assert.equal(await field(page, "Only for these channels").inputValue(), "email");
  for (const [name, label] of [["Brand/default", "Company name"], ["Topic/newsletter", "Who gets it"], ["Purpose/marketing", "Legal basis"], ["Channel/email", "Cost"]]) {
    await page.goto(`${root}/edit?draft=${name}`);
    await field(page, label).waitFor();
    await look(page);
  }
  await page.goto(`${root}/images`);
  await look(page);

  await page.goto(`${root}/edit?draft=Template/sign-up`);
  await page.getByText("Languages", { exact: true }).click();
  await page.getByLabel("Language code").fill("de");
  await command(page, "Add a translation");
  await field(page, "Heading").fill("Noch ein Schritt");
  await sees(page, "2 to check");
  await visit(page, "Default language");
  await fill(page, { Heading: "Almost there", Subject: "Please confirm" });
  await sees(page, "4 to check");
}

await run([
  theListAndTheBrandAreSetUp, aSpreadsheetIsImported, aNewsletterIsDesignedAndSent, aReaderOrdersAndTheRevenueIsReported,
  aVisitorSignsUpAndIsWelcomed, anOfferHasACodeAndWhatWasViewed, settingsAndTranslationsHaveForms, aListForSmsFollowsItsOwnColumn,
  aTestOfSubjectsIgnoresMachines,
]);
