// Uses the recipient's pages on a phone without JavaScript. recipient_pages.rs describes the test setup in `STAGE`.
import assert from "node:assert/strict";
import { execFileSync, execSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import axe from "axe-core";
import { chromium } from "playwright-core";

const { baton, endpoint, origin } = JSON.parse(process.env.STAGE);
const browser = await chromium.launch({
  executablePath: execSync("command -v chromium-headless-shell || command -v chromium").toString().trim(),
  args: ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
const viewport = { width: 360, height: 740 };
const phone = await browser.newPage({ viewport, locale: "de-DE", javaScriptEnabled: false });
// axe is a script, so it inspects a copy of each page.
const copy = await browser.newPage({ viewport });
const logo = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><path d="M0 2Q0 0 2 0Q2 2 0 2" fill="#5a9470"/></svg>';
let logos = 0;
await phone.route("https://shop.example/logo.svg", (route) => {
  logos++;
  return route.fulfill({ contentType: "image/svg+xml", body: logo });
});

const run = (words, input) => execFileSync(baton, words, { input, env: { BATON_ENDPOINT: endpoint } }).toString();
const press = (name) => phone.getByRole("button", { name }).click();

async function follow(path) {
  const find = () => existsSync("messages.jsonl") && readFileSync("messages.jsonl", "utf8").match(`/${path}/[\\w-]+`);
  while (!find() || run(["message", "list"]).includes("attempting")) await setTimeout(200);
  await phone.goto(origin + find()[0]);
}

async function sees(name) {
  await phone.getByRole("heading", { level: 1, name }).waitFor();
  await phone.waitForLoadState();
  await copy.setContent(await phone.content());
  await copy.evaluate(axe.source);
  for (const colorScheme of ["dark", "light"]) {
    await copy.emulateMedia({ colorScheme });
    const { violations } = await copy.evaluate(() => axe.run());
    assert.deepEqual(violations.map(({ id, nodes }) => `${name}, ${colorScheme}: ${id} at ${nodes[0].html}`), []);
  }
  assert.ok(await copy.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} is too wide`);
}

run(["event", "send", "ada", "Signed Up", "--trait", "email=ada@example.com"]);
await follow("confirm");
await sees("Bestätigen Sie Ihre Anmeldung");
assert.ok(logos > 0, "the logo is loaded");
assert.equal(await phone.locator("header").evaluate((header) => getComputedStyle(header).color), "rgb(44, 90, 65)");
await press("Bestätigen");
await sees("Vielen Dank");

await follow("unsubscribe");
await sees("Ihre Teepost");
if (process.env.BATON_SCREENSHOTS) await phone.screenshot({ path: `${process.env.BATON_SCREENSHOTS}/preferences.png`, fullPage: true });
await phone.getByLabel("SMS").uncheck();
await press("Auswahl speichern");
await sees("Ihre Auswahl ist gespeichert");
assert.match(run(["customer", "get", "ada"]), /weekly\/sms\W+unsubscribed/);
await phone.getByRole("link", { name: "English" }).click();
await press("Unsubscribe from “Tea of the week”");
await sees("unsubscribed from “Tea of the week”");
await press("Unsubscribe from all");
await sees(/unsubscribed$/);
await phone.getByRole("checkbox", { name: "Tea of the week" }).check();
await press("Save preferences");
await sees("saved");
assert.deepEqual([await phone.getByLabel("Email").isChecked(), await phone.getByLabel("SMS").isChecked()], [true, false]);

// These colours would be unreadable as they are.
run(["apply", "-", "--edited", "1000"], `{kind: Brand, id: default, name: ${"Tea".repeat(30)}, colour: "#ffff00", background: "#000040"}`);
await follow("survey");
await sees("Ihre Antwort ist 1");
await press("Antwort senden");
await sees("Vielen Dank");
await phone.goto(`${origin}/confirm/cut`);
await sees("Dieser Link funktioniert nicht");
await browser.close();
console.log("every page works without scripts");
