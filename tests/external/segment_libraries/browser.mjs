// Serves a page on PORT that sends COUNT events with analytics.js, for the customers browser-0 and so on. Chromium
// keeps the page open until standard input closes, because the library does not report when its retries have finished.
import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const { HOST, KEY, SIGNING_SECRET, COUNT, CUSTOMERS, PORT } = process.env;
const users = Array.from({ length: Number(CUSTOMERS) }, (_, number) => `browser-${number}`);
const hashes = Object.fromEntries(users.map((id) => [id, createHmac("sha256", SIGNING_SECRET).update(id).digest("hex")]));

const page = `<!doctype html><script src="/analytics.js"></script><script type="module">
  const hashes = ${JSON.stringify(hashes)};
  const analytics = AnalyticsNext.AnalyticsBrowser.load({ writeKey: "${KEY}", cdnURL: "${HOST}" });
  await analytics.addSourceMiddleware(({ payload, next }) => {
    payload.obj.context.userHash = hashes[payload.obj.userId];
    next(payload);
  });
  for (let number = 0; number < ${COUNT}; number++) {
    analytics.track("Counted", { number }, { userId: "browser-" + (number % ${CUSTOMERS}) });
    if (number % 10 === 9) await new Promise((resume) => setTimeout(resume, 200));
  }
</script>`;
const library = readFileSync("node_modules/@segment/analytics-next/dist/umd/index.js");
const server = createServer((request, response) => {
  const isLibrary = request.url === "/analytics.js";
  response.setHeader("content-type", isLibrary ? "text/javascript; charset=utf-8" : "text/html");
  response.end(isLibrary ? library : page);
});
await once(server.listen(PORT, "127.0.0.1"), "listening");

const quiet = ["gpu", "quic", "background-networking", "component-update", "sync"].map((what) => `--disable-${what}`);
const flags = ["--headless", "--no-first-run", "--no-proxy-server", "--user-data-dir=profile", "--remote-debugging-pipe", ...quiet];
// Only this machine is reachable. Chromium cannot start as root with its sandbox enabled.
flags.push("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", ...(process.getuid?.() === 0 ? ["--no-sandbox"] : []));
// Chromium exits when the pipes close.
spawn("chromium", [...flags, `http://127.0.0.1:${PORT}/`], { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
await once(process.stdin.resume(), "end");
process.exit();
