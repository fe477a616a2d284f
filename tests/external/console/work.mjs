// The tasks of marketers and support agents, done entirely in the browser. The API is used only to simulate the shop
// and to check the results.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { counts, eventually, find, follow, look, open, press, pressPublish, previewOf, run, sees, withReason } from "./browser.mjs";
import { call, cli, consent, identify, identityProvider, ingest, key, root, sent, track, webhook } from "./shop.mjs";

async function logIn(user, path = "overview", options = {}) {
  const page = await open(options);
  await page.goto(`${root}/${path}`);
  await follow(page, "Log in with single sign-on");
  await page.locator("[name=login]").fill(user);
  await page.locator("[name=password]").fill("any");
  await press(page, "Sign-in");
  await press(page, "Continue");
  await page.waitForURL(`${root}/**`);
  return page;
}

const field = (place, name) => place.getByLabel(name, { exact: true });
const saved = (page) => page.locator("main:has(#editor:not([aria-busy=true])) #saved", { hasText: /^Saved$/ }).waitFor();
const published = async (kind, id) => (await call("DefinitionService/Get", { kind, id })).text;
const drafted = async (name) => (await call("DraftService/Get", { name })).files[0].text;
const recipients = (subject) => sent().filter((line) => line.message.subject === subject).map((line) => line.message.to).sort();

// Follows a link, and waits for the script of its page.
const visit = (page, name) => Promise.all([page.waitForEvent("load"), follow(page, name)]);

async function command(page, name, menu) {
  if (menu) await page.getByText(menu, { exact: true }).last().click();
  await press(page, name);
  await saved(page);
}

async function create(page, kind, name, starter, template) {
  await follow(page.locator("#menu"), kind === "Template" ? "Settings" : `${kind}s`);
  await visit(page, `New ${kind.toLowerCase()}`);
  await field(page, "Name").fill(name);
  if (starter) await page.getByLabel(starter).check();
  if (template) await page.getByLabel("Or copy a template").selectOption(template);
  await Promise.all([page.waitForEvent("load"), press(page, "Create draft")]);
}

async function propose(page) {
  await page.getByText("Ask a colleague to approve first").click();
  await field(page, "Note for the reviewer").fill("For the spring campaign");
  await press(page, "Ask for approval");
  await sees(page, "Your review");
}

async function aWelcomeJourneyIsBuiltAndApproved() {
  const page = await logIn("mara", "new?kind=Journey");
  await look(page);
  await create(page, "Journey", "Welcome", "Welcome");
  await sees(page.locator("#panel"), "This is required.");
  await look(page);
  await command(page, "New segment");
  await command(page, "Trait", "+ Condition");
  await sees(page, "Choose a trait.");
  assert.match(await page.locator("#traits [value=plan]").textContent(), /string · seen 4 times/);
  await field(page, "Trait").fill("plna");
  await sees(page.locator(".condition"), "did you mean plan");
  await field(page, "Trait").fill("plan");
  // Types slowly enough for the editor to save between keystrokes.
  await field(page, "Value").pressSequentially("free", { delay: 520 });
  await counts(page, "#size", "Greta Müller-Weiß");

  await visit(page, "Back to the journey");
  await visit(page, "Add a step after Entry");
  await look(page);
  await command(page, "Wait");
  await field(page, "Wait for").fill("10");
  await field(page, "Unit").selectOption("minutes");
  await visit(page, "Add a step after hello");
  await command(page, "A/B test");
  await look(page);
  await command(page, "Delete step");
  await visit(page, /^hello/);
  await field(page, "Subject").fill("Welcome, {{ customer.first_name }}");
  await field(page, "Preview as").fill("greta");
  await sees(page.locator(".envelope"), "Welcome, Greta");
  await look(page, "editor");

  await visit(page, "Edit content");
  await command(page, "Divider", "Add a block");
  await sees(previewOf(page), "Hello Greta");
  await field(page, "Test address").fill("mara@shop.example");
  await page.keyboard.press("Enter");
  await sees(page, "The test was sent");
  assert.deepEqual(recipients("Welcome, Greta"), ["mara@shop.example"]);
  await look(page);
  await visit(page, "Back to the journey");
  await Promise.all([page.waitForEvent("load"), follow(page.locator("header"), "Settings")]);
  await look(page);
  await visit(page, "Simulate");
  await sees(page.locator(".decisions"), "Entered the journey");
  await look(page);

  await visit(page, "Review and publish");
  await counts(page, "#effect", /None|Enter/);
  await counts(page, "#recipients", "could get it");
  await sees(previewOf(page), "Thank you for joining us.");
  await look(page);
  await propose(page);
  await press(page, "Approve and publish");
  await sees(page, "ask another person");
  const colleague = await logIn("jonas");
  await follow(colleague.locator("#waiting"), "1 proposal is open");
  await follow(colleague, "Add the journey welcome");
  await press(colleague, "Approve and publish");
  await sees(colleague, "Approved and published.");
  assert.match(cli("cluster", "audit"), /Jonas Berg \(user jonas@shop.example\)/);
  await ingest([consent("dan"), identify("dan", { first_name: "Dan", email: "dan@example.org", plan: "free" })]);
  cli("cluster", "advance-clock", "2026-03-05T12:11:00Z");
  assert.deepEqual(recipients("Welcome, Dan"), ["dan@example.org"]);
}

async function aNewsletterIsScheduled() {
  const page = await logIn("mara");
  await create(page, "Broadcast", "First flush");
  await field(page, "Send to").selectOption("regulars");
  await field(page, "Subject").fill("The first flush is here");
  await sees(page, "This is still the starter’s text.");
  await field(page, "Text").fill("Written before the test");
  await sees(page, "Choose a date and a time.");
  await field(page, "Date").fill("2026-03-03");
  await sees(page, "This time has passed.");
  await field(page, "Date").fill("2026-03-10");
  await page.getByLabel("One time zone").check();
  await page.getByRole("combobox", { name: "Time zone" }).selectOption("Asia/Tokyo");
  await sees(page, "at 09:00 Asia/Tokyo time");
  assert.equal(await page.locator(".finding").count(), 0);
  await page.getByLabel("Recipient’s time zone").check();
  await command(page, "Add an A/B test");
  await field(page, "Goal event").fill("Order Completed");
  await sees(page, "Both variants have the same subject");
  await visit(page, "Message B");
  await field(page, "Subject of B").fill("Picked nine days ago");
  await field(page, "Text").fill("Written after the test was added");
  await sees(page.locator(".envelope"), "Picked nine days ago");
  await page.evaluate(() => scrollTo(0, 0));
  await counts(page, "#recipients", "2 of 3 will get it");
  await sees(page.locator("#recipients"), "no consent");
  await counts(page, "#conflicts", "tea-of-the-week");
  await look(page, "broadcast");
  // With many customers, a count takes long. Nothing waits for it.
  await page.route("**/panel?*", () => {});
  await visit(page, "Review and send");
  await sees(page, "Counting…");
  for (const [index, subject] of ["The first flush is here", "Picked nine days ago"].entries()) {
    await sees(page.locator("figure").nth(index), subject);
    await sees(previewOf(page.locator("figure").nth(index)), "Written after the test was added");
  }
  await sees(page, "Tuesday 10 March 2026 at 09:00 local time");
  await pressPublish(page);
  await sees(page, /Published\./);
  for (const [time, expected] of [["07:59", []], ["08:01", ["ada"]], ["13:01", ["ada", "ben"]]]) {
    cli("cluster", "advance-clock", `2026-03-10T${time}:00Z`);
    assert.deepEqual(["The first flush is here", "Picked nine days ago"].flatMap(recipients).sort(), expected.map((id) => `${id}@example.org`));
  }
  assert.equal(sent().filter((line) => line.message.text.startsWith("Written after")).length, 2);
}

async function aBouncedReceiptIsFixed() {
  const [receipt] = (await call("MessageService/List", { customer_id: "greta", journey: "receipt" })).messages;
  cli("message", "report", "greta", receipt.id, "bounced");
  const page = await logIn("sam");
  for (const query of ["muller-weiss", "#a-1042"]) {
    await find(page, query);
    await sees(page.locator("tbody"), "Greta Müller-Weiß");
  }
  await follow(page, "Greta");
  await follow(page, "Timeline and messages");
  await follow(page, "Check the address");
  await page.getByText("Correct the email address…").click();
  await field(page, "New email address").fill("greta@gmail.example");
  await field(page.locator(".ask[open]"), "Reason").fill("Ticket 5821");
  await look(page, "contact");
  await press(page, "Correct the email address");
  await sees(page.locator("header .pill"), /^accepted$/);
  assert.deepEqual(sent().filter((line) => line.message.to === "greta@gmail.example").map((line) => line.message.text), ["Thank you for A-1042."]);

  for (const cause of ["bounce", "complaint"]) cli("suppression", "add", "greta@gmail.example", "--cause", cause);
  await page.goto(`${root}/contact?id=greta`);
  await withReason(page, "Lift the bounce", "Her mailbox works again");
  await sees(page, "The bounce is lifted.");
  assert.deepEqual(await page.locator("#addresses .pill").allInnerTexts(), ["complaint"]);
  await withReason(page, "Unsubscribe from all marketing", "She has asked");
  await sees(page.locator("#subscriptions"), /^unsubscribed$/);
  await withReason(page, "Withdraw", "She has asked");
  await sees(page.locator("#subscriptions"), /^denied$/);
  assert.match(cli("cluster", "audit"), /Sam Osei \(user sam@shop.example\).*customer correct email/);
}

async function aWinnerIsRolledOut() {
  const ids = Array.from({ length: 400 }, (_, number) => `v${number}`);
  await ingest(ids.flatMap((id) => [identify(id, { email: `${id}@example.org` }), track(id, "Visited")]));
  cli("cluster", "advance-clock", "2026-03-10T13:10:00Z");
  const withVoucher = recipients("Your order");
  await ingest(ids.filter((id, number) => number % 10 < (withVoucher.includes(`${id}@example.org`) ? 7 : 2)).map((id) => track(id, "Bought")));
  cli("cluster", "advance-clock", "2026-03-12T12:00:00Z");
  const page = await logIn("mara", "journey?id=offer");
  await sees(page.locator("#experiments tr", { hasText: "voucher" }), "better");
  await page.getByText("Roll out…").click();
  await look(page);
  await press(page, "Roll out");
  await sees(page, "The variant is rolled out.");
  assert.match(await published("Journey", "offer"), /winner: voucher/);

  await page.getByText("Archive…").click();
  await press(page, "Archive");
  await sees(page.locator("header"), "archived");
  await press(page, "Restore as a draft");
  await visit(page, "Review and publish");
  await command(page, "Publish");
  await sees(page.locator("#notice"), "cancelled, archived or deleted");
  await page.getByLabel("Restore what").check();
  await pressPublish(page);
  await sees(page.locator("header"), "running");
}

async function messagesAreListedByTime() {
  const [page, rows] = [await logIn("sam", "messages"), []];
  do {
    await sees(page, "Search complete");
    rows.push(...(await page.locator("tbody tr").evaluateAll((all) => all.map((row) => [row.querySelector("time").dateTime, row.querySelector("a").href]))));
  } while ((await page.locator("#earlier").isVisible()) && (await visit(page, "Earlier")));
  const [times, { messages }] = [rows.map(([time]) => time), await call("MessageService/List", { page_size: 1000 })];
  assert.deepEqual(times, times.toSorted().reverse());
  assert.deepEqual(rows.map(([, link]) => link.slice(-32)).sort(), messages.map(({ id }) => id).sort());
}

async function aSegmentIsChangedWithoutScriptsOrAMouse() {
  const [before, page] = [await published("Segment", "regulars"), await logIn("mara", "edit?draft=Segment/regulars", { javaScriptEnabled: false })];
  await sees(page.locator("#users"), "tea-of-the-week");
  await sees(page, "Published: 3 today");
  await field(page, "Trait").focus();
  for (const name of ["Tab", "Tab", ..."free", "Enter"]) await page.keyboard.press(name);
  await saved(page);
  assert.equal(await drafted("Segment/regulars"), before.replace("'pro'", "'free'"));
  await sees(page, /also affects .*tea-of-the-week/);
  await visit(page, "Calculate");
  while (await page.getByText("Count exactly").count()) await visit(page, "Count exactly");
  await sees(page, /Would leave\s*3/);
  await follow(page, "Back to the editor");
  await follow(page, "Members");
  const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Export CSV")]);
  assert.match(readFileSync(await download.path(), "utf8"), /^"customer_id","email".*^"ada","ada@example.org","Ada"/ms);
}

async function nothingThatIsTypedIsLost() {
  const [page, colleague] = [await logIn("mara", "edit?draft=Template/receipt"), await logIn("jonas", "edit?draft=Template/receipt")];
  await field(page, "Subject").fill("Mara’s");
  await saved(page);
  await field(colleague, "Subject").fill("Jonas’s");
  await sees(colleague, "changed by Mara Lind");
  assert.equal(await field(colleague, "Subject").inputValue(), "Jonas’s");
  await look(colleague);
  await visit(colleague, "load the saved draft");
  assert.equal(await field(colleague, "Subject").inputValue(), "Mara’s");

  await page.context().clearCookies();
  await field(page, "Subject").fill("Typed late");
  const [login] = await Promise.all([page.context().waitForEvent("page"), follow(page, "Log in in a new tab")]);
  await look(login);
  await field(login, "API key").fill(key);
  await press(login, "Log in");
  await saved(page);
  assert.match(await drafted("Template/receipt"), /subject: Typed late # As finance wants it/);
  await command(page, "Undo");
  assert.equal(await field(page, "Subject").inputValue(), "Mara’s");

  await call("DefinitionService/Apply", { files: [{ name: "a", text: "{kind: Template, id: receipt, subject: From Git, text: Thanks}" }] });
  await field(page, "Subject").fill("After the publish");
  await visit(page, "Review and publish");
  await sees(page, "While you were editing");
  await command(page, "Publish");
  assert.match(await published("Template", "receipt"), /From Git/);
  await page.getByText("Discard the draft…").click();
  await press(page, "Discard");
  await page.waitForURL(/templates/);
}

async function everyStarterIsValidAndNoFormChangesItsDocument() {
  const page = await logIn("mara");
  // Only the author knows the address of the cart.
  for (const starter of ["Abandoned cart", "Win-back", "Birthday", "Receipt"]) {
    await create(page, "Journey", `My ${starter}`, starter);
    assert.equal(await page.locator("header .pill.bad").count(), starter === "Abandoned cart" ? 1 : 0, starter);
  }
  const [plain, before] = [await logIn("mara", "overview", { javaScriptEnabled: false }), await call("DraftService/List", {})];
  for (const path of ["Journey/offer&step=which", "Journey/offer&tab=settings", "Journey/offer&tab=yaml", "Broadcast/first-flush", "Template/welcome"]) {
    await plain.goto(`${root}/edit?draft=${path}`);
    await Promise.all([plain.waitForEvent("load"), press(plain, "Save")]);
    await plain.locator("#editor").waitFor();
  }
  assert.deepEqual(await call("DraftService/List", {}), before);
}

async function aCorrectedAddressKeepsItsComplaint() {
  cli("suppression", "add", "ben@example.org", "--cause", "complaint");
  const page = await logIn("sam", "contact?id=ben");
  await page.getByText("Correct the email address…").click();
  await field(page, "New email address").fill("ben@new.example");
  await field(page.locator(".ask[open]"), "Reason").fill("Ticket 5822");
  await press(page, "Correct the email address");
  await sees(page, "The address is corrected.");
  await sees(page.locator("#addresses"), /complaint at the former address ben@example.org .* It stops marketing/);
}

async function variantBGetsItsOwnContent() {
  await call("DefinitionService/Apply", { files: [{ name: "a", text: "{kind: Template, id: assam, subject: About Assam, text: Malty}" }] });
  const page = await logIn("mara", "templates");
  assert.deepEqual(await page.locator("tbody b").allInnerTexts(), ["assam"], "the others belong to campaigns");
  await create(page, "Broadcast", "Second flush", undefined, "assam");
  await field(page, "Send to").selectOption("regulars");
  await command(page, "Add an A/B test");
  assert.equal(await page.getByRole("link", { name: "Edit segment" }).count(), 0, "other campaigns use it");
  await field(page, "Subject of B").fill("");
  await sees(page, "Enter a subject for each variant.");
  await field(page, "Subject of B").fill("About Darjeeling");
  await command(page, "Give B its own content");
  await field(page, "Text").fill("Only for A");
  await visit(page, "Message B");
  assert.deepEqual(await Promise.all(["Subject", "Text"].map((name) => field(page, name).inputValue())), ["About Darjeeling", "Malty"]);
  await command(page, "Remove B");
  assert.equal(await field(page, "Subject").inputValue(), "About Assam");
  await visit(page, "Review and send");
  await sees(page.locator(".checklist .bad").first(), /Choose a date|required/);
  assert.ok(await page.locator("button[value=publish]").isDisabled());

  await visit(page, "Setup");
  await command(page, "Add an A/B test");
  await page.getByText("Send only if").click();
  await command(page, "Trait", "+ Condition");
  await visit(page, "Message B");
  assert.equal(await page.locator("details[open] > summary", { hasText: "Send only if" }).count(), 1, "B has the condition too");

  await page.goto(`${root}/edit?draft=Journey/my-win-back`);
  await visit(page, "Add a step after Entry");
  await command(page, "assam", "Send a copy of a template");
  assert.equal(await field(page, "Text").inputValue(), "Malty");
}

async function anSmsNeedsItsOwnConsent() {
  await ingest([identify("ada", { phone: "+4915112345601" })]);
  const page = await logIn("mara");
  await create(page, "Broadcast", "Flash sale", "SMS");
  await page.getByLabel("As soon as it is published").check();
  await field(page, "Preview as").fill("ada");
  await sees(page, "This is still the starter’s text.");
  await field(page, "Text").fill("All our teas are half price until Sunday night, in the shop and online. {{ unsubscribe_url }}");
  await sees(page, "As an SMS: 2 parts");
  await counts(page, "#recipients", /0 of \d+ will get it/);
  await visit(page, "Review and send");
  await sees(page.locator(".checklist .wait"), "No one would get it now.");
}

async function aBroadcastIsProposedAndEditedAgain() {
  const page = await logIn("mara");
  await create(page, "Broadcast", "Third flush");
  await field(page, "Send to").selectOption("regulars");
  await field(page, "Date").fill("2026-04-01");
  await visit(page, "Review and send");
  const { name, files, base_version } = await call("DraftService/Get", { name: "Broadcast/third-flush" });
  await propose(page);
  const number = new URL(page.url()).searchParams.get("id");

  // A crash just after proposing leaves the draft behind.
  await call("DraftService/Save", { name, files, base_version, by: "Mara" });
  await page.goto(`${root}/edit?draft=${name}&tab=review`);
  await propose(page);
  assert.equal(new URL(page.url()).searchParams.get("id"), number);
  await command(page, "Edit as a draft");
  assert.equal((await call("ProposalService/Get", { number })).state, "rejected");
}

async function anApproverSeesTheBroadcastAndItsPastDate() {
  const author = await logIn("mara", "edit?draft=Broadcast/third-flush&doc=Template/third-flush");
  await visit(author, "Review and send");
  await propose(author);
  const page = await logIn("jonas", "broadcasts");
  await look(page);
  await follow(page.locator("#pending"), "Add the broadcast third-flush");
  await sees(page, "Wednesday 1 April 2026 at 09:00 local time");
  assert.equal(await page.getByRole("link", { name: "Journey/third-flush" }).count(), 0, "it has no page yet");
  await counts(page, "#recipients", "1 of 3 will get it");
  await field(page, "Preview as").fill("ada");
  await Promise.all([page.waitForEvent("load"), press(page, "Show")]);
  await sees(previewOf(page), "Hello Ada");
  cli("cluster", "advance-clock", "2026-04-01T10:00:00Z");
  await press(page, "Approve and publish");
  await sees(page, "Nothing was published");
  await visit(page, "Back");
  assert.doesNotMatch(await page.locator(".note", { hasText: "already passed" }).innerText(), /baton /);
  await page.getByLabel("Approve although").check();
  await look(page);
  await press(page, "Approve and publish");
  await sees(page, "Approved and published.");
}

async function aCancelledBroadcastReturnsOnlyOnPurpose() {
  const page = await logIn("mara");
  // A double click sends the form twice.
  await page.route("**/create", (route) => route.fetch().then(() => route.continue()));
  await create(page, "Broadcast", "Autumn", undefined, "assam");
  await field(page, "Send to").selectOption("regulars");
  await field(page, "Date").fill("2026-10-01");
  await visit(page, "Review and send");
  await pressPublish(page);
  await sees(page.locator("header"), "scheduled");
  assert.equal((await published("Template", "autumn")).replace("id: autumn", "id: assam"), await published("Template", "assam"));
  await visit(page, "Broadcasts");
  await sees(page.locator("tr", { hasText: "scheduled" }), "Thu 1 October 2026 · regulars · 09:00 their time");
  await visit(page, "autumn");
  await look(page);
  await page.getByText("Cancel…").click();
  await press(page, "Cancel");
  await sees(page.locator("header"), "cancelled");
  await page.getByText("Archive…").click();
  await press(page, "Archive");
  await press(page, "Restore as a draft");
  await visit(page, "Review and send");
  await page.getByLabel("Restore what").check();
  await propose(page);
  await sees(page, "this broadcast was cancelled");
  await sees(page.locator("header"), "Needs review");
}

async function anApproverSeesTheBroadcastWhoseAudienceChanges() {
  const segment = (id) => ({ name: "segment", text: `{kind: Segment, id: few, rule: "customer.id in [${id}]"}` });
  const text = `{kind: Journey, id: winter, category: service, entry: {schedule: {at: "2026-12-01T09:00", audience: {segment: few}}},
    steps: [{id: send, message: {channel: email, template: welcome}}]}`;
  await call("DefinitionService/Apply", { files: [segment("'nobody'"), { name: "broadcast", text }] });
  const { number } = await call("ProposalService/Create", { files: [segment("'ada'")], title: "More", reason: "Too few", by: "Mara" });
  const page = await logIn("jonas", `proposal?id=${number}`);
  await sees(page, "also affects the journey winter");
  await counts(page, "#recipients", "of 1 will get it");

  await Promise.all([page.waitForEvent("load"), press(page, "Edit as a draft")]);
  cli("delete", "journey", "winter");
  cli("delete", "segment", "few");
  await visit(page, "Review and publish");
  await pressPublish(page);
  await sees(page, "tick “Restore”");
}

async function aCorrectionSparesOldMessagesAndOtherCustomers() {
  const [old] = (await call("MessageService/List", { customer_id: "cleo" })).messages;
  cli("message", "report", "cleo", old.id, "bounced");
  cli("cluster", "advance-clock", "2026-04-09T10:00:00Z");
  const page = await logIn("sam", "contact?id=cleo");
  await page.getByText("Correct the email address…").click();
  assert.equal(await page.locator("[name=again]").isChecked(), false);
  await field(page, "New email address").fill("Dan@example.org");
  await field(page.locator(".ask[open]"), "Reason").fill("Ticket 5823");
  await press(page, "Correct the email address");
  await sees(page, "Another customer has this address");
  assert.match(cli("customer", "get", "cleo"), /cleo@example.org/);
  await look(page);
  await press(page, "Use it for both");
  await sees(page.locator("#addresses"), "dan@example.org");
}

async function aDurationKeepsItsUnitAndTheFocus() {
  const page = await logIn("mara", "edit?draft=Journey/offer&tab=settings");
  const amount = field(page, "Counts within");
  await amount.fill("");
  await amount.blur();
  await saved(page);
  await amount.fill("1");
  await saved(page);
  assert.match(await drafted("Journey/offer"), /within: 1h\b/);
  for (const sign of "h30m") await page.keyboard.press(sign).then(() => saved(page));
  assert.match(await drafted("Journey/offer"), /within: 1h30m/);
}

async function loginsDoNotQueueBehindASlowProvider() {
  let resume;
  identityProvider.ready = new Promise((resolve) => (resume = resolve));
  const logins = Array.from({ length: 9 }, () => fetch(`${root}/sso`, { redirect: "manual" }));
  assert.match(await (await Promise.race(logins).finally(resume)).text(), /Too many logins are waiting/);
  await Promise.all(logins);
}

async function aReceiptKeepsItsKey() {
  const page = await logIn("mara", "edit?draft=Journey/my-receipt");
  assert.equal(await page.getByRole("button", { name: "Segment", exact: true }).count(), 0);
  await field(page, "Key").fill("");
  await command(page, "Segment");
}

async function aDesignKeepsAllText() {
  const page = await logIn("mara");
  await create(page, "Template", "Sale", "Plain text");
  await field(page, "Subject").fill("Sale");
  await field(page, "Text").fill("Code TEA20\nUnsubscribe: {{ unsubscribe_url }}");
  await command(page, "Add a design");
  assert.match(await field(page.locator(".block"), "Text").inputValue(), /TEA20/);
}

async function aSaveSurvivesALostOrLateResponse() {
  const [page, name] = [await logIn("mara", "edit?draft=Template/sale"), "Template/sale"];
  await page.route("**/save", (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await field(page, "Subject").fill("Lost");
  await sees(page, "Not saved");
  await field(page, "Subject").fill("Lost and found");
  await saved(page);
  assert.match(await drafted(name), /Lost and found/);

  await page.route("**/save", async (route) => {
    const { location } = (await route.fetch({ maxRedirects: 0 })).headers();
    const { revision, files } = await call("DraftService/Get", { name });
    await call("DraftService/Save", { name, revision, by: "Jonas", files: [{ name, text: files[0].text.replace("Late", "Between") }] });
    await route.fulfill({ response: await page.request.get(new URL(location, root).href) });
  }, { times: 1 });
  await field(page, "Subject").fill("Late");
  await saved(page);
  await field(page, "From").fill("tea@shop.example");
  await sees(page, "changed by Jonas");
}

async function rulesWarnOfSlips() {
  await ingest([identify("ada", { vip: true, tags: ["green", "black"] })]);
  const page = await logIn("mara");
  await create(page, "Segment", "Slips");
  await sees(page.locator("header"), "1 warning");
  await command(page, "Trait", "+ Condition");
  await field(page, "Trait").fill("vip");
  await field(page, "Value").fill('"yes"');
  await sees(page, "arrives as true or false");
  await saved(page);
  await page.getByRole("button", { name: "Remove this condition" }).dispatchEvent("click", { detail: 2 });
  await saved(page);
  assert.match(await drafted("Segment/slips"), /vip == 'yes'/);
  await sees(page.locator("header"), "1 problem");
  await field(page, "Trait").fill("unheard_of");
  await sees(page, "check its spelling");
  await field(page, "Trait").fill("tags");
  await field(page, "Comparison").selectOption("includes");
  await field(page, "Value").fill("green");
  await saved(page);
  await counts(page, "#size", "Ada");
  await sees(page.locator("#size .large"), /^1$/);

  // A mistake that is published already does not block other changes.
  await call("DefinitionService/Apply", { files: [{ name: "a", text: "{kind: Segment, id: odd, rule: customer.traits.vip == 1}" }] });
  await page.goto(`${root}/edit?draft=Segment/odd`);
  await command(page, "Invert");
  await sees(page.locator("header"), "1 warning");
}

async function theOtherPagesAreLookedAt() {
  await webhook({ customer: "ada" });
  await webhook({});
  const sync = (id, to) => ({ name: id, text: `{kind: Sync, id: ${id}, segment: regulars, to: ${to}, purpose: marketing, fields: {email: customer.traits.email}}` });
  await call("DefinitionService/Apply", { files: [sync("retarget", "lists"), sync("sales", "crm")] });
  const page = await logIn("mara", "integrations");
  await sees(page.locator("article", { hasText: "retarget" }), /[1-9]\d* on the list\s*0 queued\s*0 refused\s*none lag/);
  await sees(page.locator("article", { hasText: "crm is not configured" }), /0 on the list\s*[1-9]\d* queued\s*0 refused\s*\d.* lag/);
  await sees(page.locator("article", { hasText: "outbox" }), "working");
  await sees(page.locator("article", { hasText: "helpdesk" }), /1 events\s*1 failed\s*0 queued\s*[\d.,]+ ms/);
  for (const path of ["integrations", "journeys", "broadcasts", "templates", "segments", "policies", ...["yaml", "members", ""].map((tab) => `edit?draft=Segment/regulars&tab=${tab}`)]) {
    await page.goto(`${root}/${path}`);
    await look(page);
  }
  for (const condition of ["Did an event", "Sum or average", "Group of conditions"]) await command(page, condition, "+ Condition");
  await look(page);
  await page.setViewportSize({ width: 360, height: 700 });
  await press(page, "Menu and search");
  await visit(page, "Settings");
  await page.goto(`${root}/journey?id=offer&version=1`);
  const entry = await page.locator(".picture a rect").first().boundingBox();
  assert.ok(entry.x >= 0 && entry.x + entry.width <= 360, JSON.stringify(entry));

  // A right-to-left override in a name must not reverse the following text, even if the name first ends its isolate.
  await page.setViewportSize({ width: 1360, height: 860 });
  await ingest([identify("rtl", { name: "Eve\u2069\u202e evil" })]);
  await page.goto(`${root}/edit?draft=Template/receipt&as=rtl`);
  const [name, id] = await Promise.all(["a", "code"].map((tag) => page.locator(`#preview .hint > ${tag}`).boundingBox()));
  assert.ok(name.x + name.width <= id.x, JSON.stringify([name, id]));
}

async function longCountsBeginWithAnEstimate() {
  await ingest(Array.from({ length: 400 }, (_, number) => identify(`crowd-${number}`, { crowd: true })));
  const journey = (id, entry) => ({ name: `Journey/${id}`, text: `{kind: Journey, id: ${id}, category: service, entry: ${entry}, steps: [{id: send, message: {channel: email, template: welcome}}]}` });
  const entry = '{schedule: {at: "2026-11-01T09:00", audience: "has(customer.traits.crowd)"}}';
  await call("DraftService/Save", { name: "Broadcast/one", by: "Mara", files: [journey("one", entry), journey("two", entry)] });
  const page = await logIn("mara", "panel?draft=Broadcast/one&show=effect");
  await sees(page, "A rough guess from the first 200 of");
  await page.goto(`${root}/panel?draft=Broadcast/one&show=conflicts`);
  await sees(page, "A rough guess from the first 200 of");
  assert.ok(Number(await page.locator("tr", { hasText: "two" }).locator(".num").innerText()) > 200);
  await page.goto(`${root}/edit?draft=Broadcast/one`);
  await counts(page, "#conflicts", /^400$/);
}

async function groupsDecideWhoMayDoWhat() {
  await sees(await logIn("guest"), "None of your groups");
  const page = await logIn("sam", "edit?draft=Template/receipt");
  assert.ok(await field(page, "Subject").isDisabled());
  const form = { id: "receipt", token: await page.locator("[name=token]").inputValue() };
  assert.match(await (await page.request.post(`${root}/archive`, { form })).text(), /requires the role author/);
  await page.goto(`${root}/callback?code=a&state=b`);
  await sees(page, "began in another browser");
  await page.goto(root);
  await press(page, "Log out");
  await sees(page, "Log in with single sign-on");
}

await eventually(() => sent().length);
await run([
  aWelcomeJourneyIsBuiltAndApproved, aNewsletterIsScheduled, aBouncedReceiptIsFixed, aWinnerIsRolledOut, messagesAreListedByTime,
  aSegmentIsChangedWithoutScriptsOrAMouse, nothingThatIsTypedIsLost, everyStarterIsValidAndNoFormChangesItsDocument,
  aCorrectedAddressKeepsItsComplaint, variantBGetsItsOwnContent, aBroadcastIsProposedAndEditedAgain, aReceiptKeepsItsKey,
  aDesignKeepsAllText, aSaveSurvivesALostOrLateResponse, rulesWarnOfSlips, anApproverSeesTheBroadcastAndItsPastDate,
  aCancelledBroadcastReturnsOnlyOnPurpose, aCorrectionSparesOldMessagesAndOtherCustomers, aDurationKeepsItsUnitAndTheFocus,
  anApproverSeesTheBroadcastWhoseAudienceChanges, loginsDoNotQueueBehindASlowProvider, theOtherPagesAreLookedAt,
  anSmsNeedsItsOwnConsent, longCountsBeginWithAnEstimate, groupsDecideWhoMayDoWhat,
]);
