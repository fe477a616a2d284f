// Walks through the console as a user would. console.rs describes the test setup in `STAGE`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { find, follow, look, open, press, run, sees, withReason } from "./browser.mjs";

const { assistant, demo, troubles, keys, odd } = JSON.parse(process.env.STAGE);

async function logIn(role, path, options) {
  const page = await open(options);
  await page.goto(`${troubles}/${path}`);
  await page.getByLabel("Your name").fill("Eve");
  await page.getByLabel("API key").fill(keys[role]);
  await press(page, "Log in");
  await page.getByRole("button", { name: "Log out" }).waitFor();
  return page;
}

// A search pauses once it has 50 rows, unless that response was its last. The page ignores clicks while it is
// searching.
async function searchToTheEnd(page) {
  const continues = () => {
    const next = document.querySelector("[rel=next]");
    next?.click();
    return next !== null;
  };
  while (await page.evaluate(continues)) await page.waitForTimeout(100);
}

async function aSupportAgentAsksWhy() {
  const page = await open();
  await page.goto(demo);
  await follow(page, "Customers");
  await page.locator("tbody tr").nth(49).waitFor();
  await look(page);
  await follow(page, "Show more");
  await page.locator("tbody tr").nth(99).waitFor();
  const customers = await page.locator("tbody tr").allInnerTexts();
  assert.equal(new Set(customers).size, customers.length);
  await find(page, "no such text");
  await sees(page, "No customers found");

  await follow(page, "Messages");
  await page.getByLabel("State").selectOption("expired");
  await press(page, "Show");
  await page.waitForURL(/state=expired/);
  await searchToTheEnd(page);
  await sees(page, "Search complete: 120 customers checked.");
  await look(page);
  await follow(page, "cdnow-00018");
  const line = page.locator("details", { hasText: "expired frequency cap: few-offers" });
  await line.locator("summary").click();
  await sees(line.locator(".refused"), "2 of 2 messages about offers in March");
  await page.evaluate(() => scrollTo(0, 0));
  await look(page, "customer");
  await follow(line, "Open the message");
  await sees(page.locator(".lead"), "Not sent");
  await look(page);
  const id = new URL(page.url()).searchParams.get("id");
  await find(page, id);
  await sees(page, "Search complete: 120 customers checked.");
  assert.equal(await page.locator("tbody tr").count(), 1);

  await find(page, "cdnow-00018");
  await page.getByLabel("Segment", { exact: false }).first().selectOption("customers");
  await press(page, "Explain this segment");
  await sees(page.locator(".lead"), "In the segment");
  await look(page);

  // A colleague can read the same page from its URL alone, even without JavaScript.
  const plain = await open({ javaScriptEnabled: false });
  await plain.goto(page.url());
  await plain.locator("header p a").click();
  await sees(plain, "Entered the journey");
}

const PAGES = `overview insights learning proposals journeys journey?id=habit&step=ask journey?id=habit&view=list versions?id=habit audience?journey=habit&step=ask customers customer?id=ada
  why?customer=ada&journey=refund messages approvals dead parked publish publish?kind=Journey&id=habit cluster plan audit
  contact?id=ada edit?draft=Journey/habit&step=ask integrations customers?edit=ada customers?add=1 access`.split(/\s+/);

async function aMarketerAsksWhetherItWorks() {
  const page = await open();
  await page.goto(demo);
  await follow(page, "Journeys");
  const entered = await page.locator("tr", { hasText: "win-back" }).locator("td.num").first().innerText();
  await look(page);
  await find(page, "win-back");
  await sees(page.locator("#steps text"), `${entered} entered`);
  await sees(page.locator("#experiments"), "too early");
  await sees(page.locator("#experiments"), "Hold-out comparison");
  await look(page);
  await follow(page.locator("#steps"), "miss-you");
  await sees(page.locator("#detail .letter"), "It has been a while");
  await page.evaluate(() => scrollTo(0, 0));
  await look(page, "journey");
  const reason = page.locator("#detail details").first();
  await reason.locator("summary").click();
  await reason.getByRole("link").first().click();
  await sees(page, "miss-you");
  await page.goBack();

  await page.getByLabel("Variant").selectOption("which-offer: letter");
  await press(page, "Show");
  await follow(page, "Show as a list");
  assert.match(await page.locator("#step4").innerText(), /^letter\s+[1-9]\d* entered/);
  assert.match(await page.locator("#step5").innerText(), /^voucher\s+0 entered/);
  await follow(page, "Who would get this?");
  await sees(page, "Count complete: 120 customers checked.");
  await look(page);
  await follow(page, "Cluster");
  assert.equal(await page.locator("#nodes li.leads").count(), await page.locator("#nodes .shards").first().locator("li").count());
  await look(page);
  await follow(page, "Today");
  await sees(page.locator("#lately"), "Today (");
  assert.equal(await page.locator("#lately svg").first().locator("rect").count(), 24);
}

async function aMarketerSeesHowTheNewsletterWent() {
  const page = await open();
  await page.goto(demo);
  await sees(page, "The cluster is healthy");
  await sees(page.locator("#upcoming"), "Autumn preview");
  await look(page, "home", true);
  const row = page.locator("#campaigns tr", { hasText: "Box sets" });
  const [, opened, clicked, , revenue] = await row.locator("td").allInnerTexts();
  await follow(page, "All broadcasts");
  await sees(page.locator("tr", { hasText: "Box sets" }), revenue);
  await look(page, undefined, true);
  await follow(page, "Box sets");
  for (const figure of [opened, clicked, revenue, "usually"]) await sees(page.locator(".rates"), figure);
  const best = await page.locator(".ranking b").first().innerText();
  assert.equal(await page.frameLocator("iframe").locator("[data-rank='1']").innerText(), best);
  await look(page, "report", true);
  await press(page, "Send again to those who did not open");
  await page.getByLabel("New subject").fill("Still in stock");
  await look(page, undefined, true);
  await press(page, "Create the draft");
  await sees(page.locator("h1"), "Box sets again");
  assert.equal(await page.getByLabel("Subject", { exact: true }).inputValue(), "Still in stock");
}

async function twoAuthorsEditOneJourney() {
  const [page, colleague] = [await logIn("author", "journey?id=review"), await logIn("author", "publish?kind=Journey&id=review")];
  await withReason(page, "Pause", "The text is wrong");
  await sees(page.locator("#holds"), "Eve (key authors)");
  await sees(page.locator("#steps text"), "1 exited");
  await press(page, "Resume");
  await sees(page.locator("header"), "running");

  await page.goto(colleague.url());
  const edit = async (author, from, to) => author.locator("textarea").fill((await author.locator("textarea").inputValue()).replace(from, to));
  await press(page, "Check");
  await sees(page, "nothing to publish");
  await edit(page, "category: service", "\nrunning: {policy: follow},\ncategory: </textarea>");
  await press(page, "Check again");
  await sees(page.locator(".copy .wrong", { hasText: "category: </textarea>" }), "Column");
  await look(page);
  await edit(page, "</textarea>", "service");
  await edit(page, "30d", "40d");
  await press(page, "Check again");
  assert.deepEqual(await page.locator("tr", { hasText: /^review/ }).locator("td").allInnerTexts(), ["review", "0", "2", "0", "0", "0"]);

  await edit(colleague, "30d", "20d");
  await press(colleague, "Check");
  await edit(colleague, "20d", "25d");
  await press(colleague, "Publish");
  await sees(colleague, "the draft has changed since it was checked");
  await press(colleague, "Publish");
  await sees(colleague, /Published\./);

  await press(page, "Publish");
  await sees(page, "Not published: Journey/review was changed in version 2");
  await sees(page.locator("ins"), "25d");
  await look(page);
  await page.getByLabel("Overwrite the newer").check();
  await press(page, "Publish");
  await follow(page, "View statistics");
  await follow(page, "Versions");
  await sees(page.locator("del"), "25d");
  await sees(page.locator("ins"), "40d");
  await look(page);

  // Files as Windows saves them: with a byte-order mark, in UTF-16, and with CRLF line endings.
  await follow(page, "Settings");
  await follow(page, "Documents");
  const template = (id) => `\ufeffkind: Template\r\nid: ${id}\r\ntext: Grüße\r\n`;
  const files = [["a.yaml", template("a"), "utf8"], ["b.yaml", template("b"), "utf16le"], ["c.yaml", "text: Grüße", "latin1"]];
  await page.getByLabel("Add files").setInputFiles(files.map(([name, text, encoding]) => ({ name, mimeType: "text/yaml", buffer: Buffer.from(text, encoding) })));
  await sees(page, "Not added: c.yaml.");
  const dataTransfer = await page.evaluateHandle((text) => {
    const dropped = new DataTransfer();
    dropped.items.add(new File([text], "d.yaml"));
    return dropped;
  }, template("d"));
  await page.dispatchEvent("main", "drop", { dataTransfer });
  await sees(page, "d.yaml");
  await press(page, "Check");
  await sees(page, "3 documents would be published");
  await press(page, "Publish");
  await sees(page, /Published\./);
  await page.goto(`${troubles}/publish?kind=Template&id=b`);
  assert.equal((await page.locator("textarea").inputValue()).trim(), "kind: Template\nid: b\ntext: Grüße");
}

async function anOperatorMendsTheCluster() {
  const page = await logIn("operator", "overview");
  await sees(page.locator(".health.bad"), "fewer than 2 replicas");
  await follow(page.locator(".health"), "Cluster");
  const alarm = page.locator(".alarm", { hasText: "fewer than 2 replicas" });
  await alarm.getByText("Changes leading up to this").click();
  await sees(alarm, "Journey/review");
  await look(page);
  await follow(alarm, "View the audit log up to that time");
  await sees(page, "as of version 2 → as of version 3");
  await page.getByLabel("Changes up to").fill("2001-01-01T00:00");
  await press(page, "Show");
  await sees(page, "No such changes");

  await follow(page, "Cluster");
  await follow(page, "Plan a rebalance");
  await sees(page, "Shard 0 gets a replica on node 2");
  await press(page, "Apply");
  await sees(page, "The plan has started.");
  await page.locator("#operations .pill.good").nth(2).waitFor();
  await sees(page.locator("header"), /^healthy$/);
  await look(page);
  await press(page, "Resume the balancer");
  await withReason(page, "Pause the balancer", "A backup runs");
  await sees(page.locator("#operations"), "A backup runs");
}

const seen = new Set();

async function aRoleSeesEveryPage(role) {
  const page = await logIn(role, "customer?id=ada");
  await sees(page, "Ada Lovelace");
  const message = await page.locator("#life details", { hasText: "email receipt" }).locator("a", { hasText: "Open the message" }).getAttribute("href");
  for (const path of [...PAGES, message.slice("/console/".length)]) {
    assert.equal((await page.goto(`${troubles}/${path}`)).status(), 200, `${path} as ${role}`);
    // A page is checked again only if it offers this role different actions.
    const offers = await page.locator("main :is(form, .button, .note, .soft:only-child)").evaluateAll((all) => all.map((one) => one.getAttribute("action") ?? one.tagName).join());
    if (!seen.has(path + offers)) await look(page);
    seen.add(path + offers);
  }
  await press(page, "Log out");
  await page.getByLabel("API key").waitFor();
  if (role === "read") await look(page);
}

async function textsStayTexts() {
  const [id, name, note] = odd;
  const page = await logIn("privacy", "customers");
  await find(page, "hyperlink");
  await sees(page.locator("tbody"), note);
  await follow(page, name);
  await follow(page, "Timeline and messages");
  await page.locator("#life").waitFor();
  assert.equal(await page.title(), `${name} · Baton`);
  for (const text of odd) await sees(page, text);
  await look(page);
  await follow(page, "Contact and privacy");
  const [download] = await Promise.all([page.waitForEvent("download"), withReason(page, "Export", "Ticket 3")]);
  const { customer } = JSON.parse(readFileSync(await download.path()));
  assert.deepEqual([customer.customer_id, customer.traits.name, customer.traits.note], [id, name, note]);

  await follow(page, "Timeline");
  await page.locator("summary", { hasText: "receipt" }).click();
  await follow(page, "Open the message");
  await sees(page.locator(".letter"), note);
  const mail = page.frameLocator("iframe");
  assert.equal(await mail.locator("body").innerText(), `Thank you, ${name}`);
  assert.equal(await mail.locator("img").evaluate((image) => image.naturalWidth), 0, "a mail loads nothing");

  await find(page, "habit");
  await follow(page.locator("#steps"), "Back to </text><script>");
  await sees(page.locator("#detail h2"), "</text><script>alert(3)</script>");
  await sees(page.locator("#detail"), id);
}

async function whatWaitsIsDecided() {
  const [page, colleague] = [await logIn("approver", "customer?id=ada"), await logIn("read", "customer?id=ada")];
  await colleague.locator("summary", { hasText: "Returned" }).click();
  await withReason(page, "Pause", "She has asked us to");
  await sees(page, "The customer is paused.");
  await sees(colleague.locator("#holds"), "Eve (key approvers)");
  await sees(colleague.locator("#life"), "She has asked us to");
  await sees(colleague.locator("details[open]"), "640");
  await press(page, "Resume");
  await sees(page, "The customer is no longer paused.");

  await page.locator("summary", { hasText: "email receipt" }).click();
  await follow(page, "Open the message");
  const before = await page.context().newPage();
  await before.goto(page.url());
  await before.getByText("Resend…").click();
  await before.getByLabel("Reason").fill("A second click");
  await page.getByText("Resend…").click();
  await page.getByLabel("Reason").fill("She never got it");
  await look(page, "message");
  await press(page, "Resend");
  await sees(page, "This is the new message.");
  await sees(page.locator("header .pill"), /^accepted$/);
  await press(before, "Resend");
  await sees(before, "This is the new message.");
  assert.equal(new URL(before.url()).searchParams.get("id"), new URL(page.url()).searchParams.get("id"));

  await follow(page, "Home");
  for (const task of ["2 messages failed", "1 customer is stuck"]) await sees(page.locator("#waiting"), task);
  await look(page);
  await follow(page.locator("#waiting"), "3 approvals are open");
  await page.locator("article").nth(2).waitFor();
  const card = (customer) => page.locator("article", { has: page.getByRole("link", { name: customer, exact: true }) });
  await card("ada").getByLabel("Reason").fill("The parcel is back");
  await page.keyboard.press("Enter");
  await press(card("ada"), "Approve");
  await sees(page, "Approved.");
  await card("dan").getByLabel("Choice").selectOption("cake");
  await press(card("dan"), "Approve");
  await card("dan").waitFor({ state: "detached" });
  await press(card("ben"), "Reject");
  await sees(page, "No pending approvals");
  for (const [customer, end] of [["ada", "refunded"], ["ben", "kept"], ["dan", "cake"]]) {
    await find(page, customer);
    await sees(page.locator("#life"), new RegExp(`Left the journey \\w+: .*${end}`));
  }

  await find(page, "gift");
  await sees(page.locator("#steps"), "condition 1");

  await page.goto(`${troubles}/dead`);
  await sees(page.locator("tr", { hasText: "Ada" }), "out of attempts");
  await withReason(page.locator("tr", { hasText: "Ada" }), "Retry", "The app is back");
  await sees(page, "The message will be retried.");
  await press(page.locator("tr", { hasText: "Ben" }), "Drop");
  await sees(page, "No failed deliveries");
  await find(page, "ben");
  const review = page.locator("#journeys .item", { hasText: "review" });
  await withReason(review, "End journey", "He wants no review");
  await review.waitFor({ state: "detached" });

  await page.goto(`${troubles}/dead`);
  await follow(page, "Parked customers");
  await press(page.locator("tr", { hasText: "cleo" }), "Try again");
  await sees(page, "No parked customers");
  await look(page);
}

async function aPrivacyOfficerErasesACustomer() {
  const page = await logIn("privacy", "contact?id=ben");
  await page.getByText("Erase…").click();
  await sees(page, "cannot be undone");
  await page.getByLabel("Their addresses").selectOption({ label: "suppress all messages" });
  await page.locator(".ask[open]").getByLabel("Reason").fill("Ticket 1");
  await look(page);
  await press(page, "Erase");
  await sees(page, "The customer was erased.");
  assert.equal((await page.goto(`${troubles}/customer?id=ben`)).status(), 404);
}

async function aSupportAgentMergesTwoCustomers() {
  const page = await logIn("approver", "contact?id=ada");
  await page.getByText("Merge…").click();
  await page.getByLabel("ID of the other customer").fill("dan");
  await press(page, "Preview");
  await sees(page, "A merge cannot be undone.");
  await look(page);
  await page.getByLabel("Reason").fill("Ticket 2");
  await press(page, "Merge");
  await sees(page, "The customers were merged.");
  await sees(page.locator("#standing"), "Ticket 2");
}

async function aMarketerAsksWhatPays() {
  const page = await open();
  await page.goto(demo);
  await follow(page, "Insights");
  await page.getByLabel("Period").selectOption("All time");
  await press(page, "Show");
  await page.waitForURL(/days=0/);
  await sees(page.locator("tr", { hasText: "welcome" }), "Add a hold-out");
  await look(page, "insights");
  const [download] = await Promise.all([page.waitForEvent("download"), follow(page, "Export CSV")]);
  assert.match(readFileSync(await download.path(), "utf8"), /^journey,sent,credited.goals,.*^win-back,/ms);
  await page.getByRole("link", { name: /^\d{4}-\d\d$/ }).first().click();
  await page.waitForURL(/from=\d{4}-\d\d-01&until=/);
  await follow(page, "Nobody enters cart-recovery");
  // The demo's clock runs on while the review works, so the day on which it first notices the silence varies.
  await sees(page, /Nobody has entered the journey for \d+ days/);
  await look(page, "proposal");
}

async function aMarketerAsksWhatIsLearned() {
  const page = await open();
  await page.goto(demo);
  await follow(page, "Insights");
  await follow(page, "Learning");
  const split = page.locator("section", { hasText: "promo/discount" });
  await sees(split, "Baton uses the weights in the document.");
  await sees(page.locator("section", { hasText: "Classifier tone" }), "Baton uses its word lists.");
  await look(page);
  await press(split, "Fit now");
  await sees(page, "each variant needs 100 participants");
}

async function anAssistantProposesAndAPersonApproves() {
  const client = new Client({ name: "walk", version: "1" });
  const env = { BATON_ENDPOINT: assistant.endpoint, BATON_CA: assistant.ca, BATON_KEY: assistant.key };
  await client.connect(new StdioClientTransport({ command: assistant.baton, args: ["mcp"], env }));
  try {
    const { tools } = await client.listTools();
    assert.deepEqual([tools.length, tools.filter((tool) => !tool.annotations.readOnlyHint).map((tool) => tool.name)], [16, ["propose"]]);
    const call = (name, input) => client.callTool({ name, arguments: input });
    const { text } = (await call("get_document", { kind: "Journey", id: "review" })).structuredContent;
    const files = (wait) => [{ name: "review.yaml", text: text.replace(/\d+d/, wait) }];
    assert.equal((await call("validate", { files: files("soon") })).structuredContent.errors.length, 1);
    const events = [{ customer_id: "x", message_id: "1", type: "EVENT_TYPE_TRACK", name: "Paid", timestamp: "2024-01-01T00:00:00Z" }];
    assert.ok((await call("simulate", { customer_id: "x", events, files: files("25d") })).structuredContent.decisions.length > 0);
    assert.match((await call("explain", { customer_id: "ada", journey: "review" })).content[0].text, /requires the role read/);
    const made = await call("propose", { files: files("25d"), title: `Sooner ${odd[1]}`, reason: odd[2] });
    assert.equal(made.structuredContent?.author, "AI assistant walk (key proposers)", JSON.stringify(made));
  } finally {
    await client.close();
  }
  const page = await logIn("author", "proposals");
  await look(page);
  await follow(page, "Sooner");
  await sees(page.locator("ins"), "for: 25d");
  await look(page);
  const [download] = await Promise.all([page.waitForEvent("download"), follow(page, "Download patch")]);
  assert.match(readFileSync(await download.path(), "utf8"), /^\+.*for: 25d/m);
  const address = page.url();
  await press(page, "Reject");
  await sees(page, "tell the author why");
  await page.goto(address);
  await page.getByLabel("Comment").fill("Fine by me");
  await press(page, "Approve and publish");
  await sees(page, "Approved and published.");
  await sees(page, "Fine by me");
  await look(page);
  await page.goto(`${troubles}/publish?kind=Journey&id=review`);
  assert.match(await page.locator("textarea").first().inputValue(), /for: 25d/);
}

async function aMarketerTendsTheList() {
  const page = await logIn("admin", "publish");
  await page.locator("textarea").fill(`{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Topic, id: news, name: Newsletter, default: unsubscribed}
---
{kind: Segment, id: s1, name: Tea tasters, rule: "'tasting' in customer.traits.tags"}
---
{kind: Segment, id: s2, name: Keen tasters, rule: {segment: s1}}`);
  await press(page, "Check");
  await press(page, "Publish");
  await sees(page, /Published\./);
  const menu = await page.locator("#menu li").allInnerTexts();
  assert.equal(menu.map((entry) => entry.split(/\s/)[0]).join(" "), "Home Conversations Insights Broadcasts Journeys Customers Segments Settings Cluster");

  const panel = page.locator("#panel");
  const field = (name) => panel.getByLabel(name, { exact: true });
  const row = (name) => page.locator("tbody tr", { hasText: name });
  const submit = (name) => Promise.all([page.waitForEvent("load"), press(page, name)]);
  async function add(email, name, hasAgreed) {
    await follow(page, "Add a customer");
    await panel.getByRole("heading", { name: "Add a customer" }).waitFor();
    await field("Email").fill(email);
    await field("First name").fill(name);
    await panel.getByLabel("They agreed to Newsletter").setChecked(hasAgreed);
    await submit("Add");
  }
  await follow(page, "Customers");
  await add("finn@example.org", "Finn", false);
  await panel.getByText("Subscribe…").click();
  await submit("Subscribe");
  await sees(row("Finn"), /^Subscribed$/);
  await withReason(panel, "Unsubscribe", "He asked");
  await sees(row("Finn"), /^Unsubscribed$/);
  await add("Finn@example.org", "Someone", true);
  await sees(panel, "nothing has changed");
  await sees(row("Finn"), /^Unsubscribed$/);
  await add("greta@example.org", "Greta", true);
  await sees(panel, "Agreed to marketing email");

  // A colleague saves another field while this form is open.
  const colleague = await page.context().newPage();
  await colleague.goto(page.url());
  await colleague.getByLabel("Last name").fill("Grün");
  await press(colleague, "Save");
  await sees(colleague, "The changes are saved.");
  await field("Add a tag").fill("VIP, green");
  await panel.getByText("Add a detail").click();
  await field("Name of the detail").fill("Birthday");
  await field("Value").fill("03/24/1990");
  await field("Email").fill("ada@example.org");
  await submit("Save");
  await sees(panel, "year-month-day");
  await field("Value").fill("1990-03-24");
  await submit("Save");
  await sees(panel, "Enter a reason");
  await panel.getByLabel("Reason for replacing").fill("A typo");
  await submit("Save");
  await sees(panel, "already has");
  await field("Email").fill("greta@example.net");
  await submit("Save");
  assert.match(await row("Greta").innerText(), /Greta Grün\s+greta@example.net\s+Subscribed.*VIP\s+green/s);
  assert.equal(await field("Birthday").getAttribute("type"), "date");

  for (const name of ["Greta Grün", "Finn"]) await page.getByLabel(`Select ${name}`).check();
  await sees(page, "2 selected");
  await page.getByLabel("Tag for the selection").fill("tasting");
  await submit("Add tag");
  await follow(row("Finn"), "Finn");
  await sees(panel, "Opted out");
  await follow(row("Greta"), "Greta");
  await field("Remove VIP").check();
  await submit("Save");
  assert.deepEqual(await row("Greta").locator(".word").allInnerTexts(), ["green", "tasting"]);
  await page.getByLabel("Segment", { exact: true }).selectOption("Tea tasters");
  await page.waitForURL(/segment=s1/);
  assert.equal(await page.locator("tbody tr").count(), 2);
  await follow(row("Greta"), "Greta");
  await sees(panel, "Agreed to marketing email");
  await look(page, "customers");
  await page.getByLabel("Status", { exact: true }).selectOption("Bounced");
  await follow(page, "Clear filters");

  await find(page, "tea TAST");
  await follow(page.locator("#documents"), "Tea tasters");
  await sees(page.locator("#users"), "Keen tasters");
  for (const [name, outcome] of [["Tea tasters", "remove the segment from it: “Keen tasters”"], ["Keen tasters", "The segment was deleted."]]) {
    await follow(page.locator("#menu"), "Segments");
    await row(name).getByText("Delete…").click();
    await press(row(name), "Delete");
    await sees(page, outcome);
  }
  assert.equal(await row("Keen tasters").count(), 0);
}

async function anAdminInvitesAColleague() {
  const page = await logIn("admin", "overview");
  await follow(page, "Settings");
  await follow(page, "Access");
  await page.getByLabel("Name of the key").fill("mara@shop.example");
  await press(page, "Create key");
  await sees(page, "Choose at least one role.");
  await page.getByLabel("Writes and sends campaigns").check();
  await press(page, "Create key");
  keys.mara = await page.locator("#secret").innerText();
  await look(page);
  const colleague = await logIn("mara", "access");
  await sees(colleague, "API key mara@shop.example · author");
  await sees(colleague, "You need the admin role");
  await page.goto(`${troubles}/access`);
  assert.ok(!(await page.content()).includes(keys.mara));
  const row = page.locator("tr", { hasText: "mara@shop.example" });
  await row.getByText("Revoke…").click();
  await press(row, "Revoke");
  await sees(page, "The key was revoked.");
  await colleague.reload();
  await sees(colleague, "it was revoked");
}

const everyRoleSeesEveryPage = Object.keys(keys).map((role) => aRoleSeesEveryPage.bind(null, role));
const STORIES = [
  aSupportAgentAsksWhy, aMarketerAsksWhetherItWorks, aMarketerSeesHowTheNewsletterWent, ...everyRoleSeesEveryPage, textsStayTexts, whatWaitsIsDecided,
  twoAuthorsEditOneJourney, anOperatorMendsTheCluster, aPrivacyOfficerErasesACustomer, aSupportAgentMergesTwoCustomers,
  aMarketerAsksWhatPays, aMarketerAsksWhatIsLearned, anAssistantProposesAndAPersonApproves, aMarketerTendsTheList,
  anAdminInvitesAColleague,
];

await run(STORIES);
