// Launches Chromium, and provides the helpers that all browser tests of the console share.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import axe from "axe-core";
import { chromium } from "playwright-core";

const browser = await chromium.launch({
  executablePath: execSync("command -v chromium-headless-shell || command -v chromium").toString().trim(),
  args: ["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});
// Only a failing test waits this long.
const waitMs = Number(process.env.WAIT_MS ?? 180_000);
const complaints = [];
let looks = 0;
let audits = 0;
// axe takes about a second per page, so it audits a sample unless BATON_FULL is set.
const auditEvery = process.env.BATON_FULL ? 1 : 5;

export async function open(options = {}) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport: { width: 1360, height: 860 }, ...options });
  context.setDefaultTimeout(waitMs);
  const page = await context.newPage();
  page.on("dialog", (dialog) => complaints.push(`a script of somebody ran: ${dialog.message()}`));
  page.on("pageerror", (error) => complaints.push(`${page.url()}: ${error}`));
  return page;
}

export const press = (place, name) => place.getByRole("button", { name, exact: true }).click();
export const follow = (place, name) => place.getByRole("link", { name }).first().click();
// The label of this button changes when the recipients have been counted.
export const pressPublish = (page) => page.locator("button[value=publish]").click();
// The visible preview of an email. A newer one may be loading behind it.
export const previewOf = (place) => place.frameLocator("iframe:not(.loading)");
export const sees = (place, text) => place.getByText(text).filter({ visible: true }).first().waitFor();

export async function eventually(attempt) {
  for (const end = Date.now() + waitMs; ; await sleep(200)) {
    try {
      return (await attempt()) || assert.fail(`never true: ${attempt}`);
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

// Waits for a text in the exact count of a panel. On a slow machine, a count stops at an estimate until it is continued.
export const counts = (page, panel, text) =>
  eventually(async () => {
    const idle = `${panel} [data-load]:not([aria-busy=true])`;
    await page.evaluate((link) => document.querySelector(link)?.click(), `${idle} [rel=next]`);
    return page.locator(`${idle}:not(:has([rel=next]))`).getByText(text).count();
  });

export async function withReason(place, label, reason) {
  await place.getByText(`${label}…`).first().click();
  await place.locator(".ask[open]").getByLabel("Reason").fill(reason);
  await press(place, label);
}

export async function find(page, query) {
  await page.waitForLoadState();
  await page.keyboard.press("/");
  await page.keyboard.type(query);
  await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
}

// Checks for serious axe violations and horizontal overflow, in dark mode on a phone and in light mode on a desktop.
export async function look(page, picture, isAlwaysAudited = false) {
  await page.waitForLoadState();
  const isAudited = isAlwaysAudited || looks % auditEvery === 0;
  audits += Number(isAudited);
  if (isAudited) await page.evaluate(axe.source);
  for (const [colorScheme, width] of [["dark", 360], ["light", 1360]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 860 });
    if (isAudited) await audit(page, colorScheme);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${page.url()} is wider than ${width}`);
    assert.ok(await page.locator(".tabs").evaluateAll((all) => all.every((tabs) => tabs.scrollWidth <= tabs.clientWidth)), `${page.url()} cuts off a tab`);
    if (process.env.BATON_ALL_SCREENSHOTS) await page.screenshot({ path: `${process.env.BATON_ALL_SCREENSHOTS}/${looks}-${width}.png`, fullPage: true });
  }
  if (picture && process.env.BATON_SCREENSHOTS) await page.screenshot({ path: `${process.env.BATON_SCREENSHOTS}/${picture}.png` });
  looks++;
}

async function audit(page, colorScheme) {
  const { violations } = await page.evaluate(() => axe.run({ iframes: false, resultTypes: ["violations"] }));
  for (const { id, impact, nodes } of violations.filter(({ impact }) => ["serious", "critical"].includes(impact))) {
    complaints.push(`${page.url()} in ${colorScheme}: ${id} (${impact}) at ${nodes[0].html}: ${nodes[0].failureSummary}`);
  }
}

// Each story has its own time limit, because their sum depends on the machine.
async function expire(story) {
  await sleep(600_000, null, { ref: false });
  throw new Error(`${story.name} did not end within ten minutes`);
}

export async function run(stories) {
  try {
    for (const story of stories) {
      const start = Date.now();
      await Promise.race([story(), expire(story)]);
      console.error(`${story.name}: ${Date.now() - start} ms`);
      await Promise.all(browser.contexts().map((context) => context.close()));
    }
    assert.deepEqual(complaints, []);
    console.log(`axe has audited ${audits} of ${looks} pages, in light and in dark`);
  } catch (error) {
    for (const page of browser.contexts().flatMap((context) => context.pages())) {
      console.error(`${page.url()} shows: ${(await page.locator("body").innerText()).slice(-1000)}`);
    }
    throw error;
  } finally {
    await browser.close();
  }
}
