// Logs in with the manual's settings for each identity provider, and the claims that this provider sends.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import Provider from "oidc-provider";
import { follow, open, press, run, sees } from "./browser.mjs";

const { baton, ports, manual } = JSON.parse(process.env.STAGE);
const [grpc, peer, http, identity] = ports.map((port) => `127.0.0.1:${port}`);
const root = `http://${http}/console`;

// Each user's claims, and why they are refused.
const USERS = {
  Google: [
    [{ email: "sam@shop.example", email_verified: true, hd: "shop.example" }],
    [{ email: "mara@shop.example", email_verified: false }, "address is not verified"],
    [{ email: "mara@workshop.example", email_verified: true }, "no role in Baton"],
  ],
  "Entra ID": [[{ roles: ["Baton.Admin"] }], [{ hasgroups: true }, "too many groups"]],
  Okta: [[{ groups: ["Everyone", "platform"] }]],
  Keycloak: [[{ realm_access: { roles: ["offline_access", "platform"] } }], [{ realm_access: { roles: [] } }, "None of your groups"]],
};

let claims;
const provider = new Provider(`http://${identity}`, {
  clients: [{ client_id: "baton", client_secret: "secret", redirect_uris: [`${root}/callback`] }],
  claims: { openid: ["sub", "hd", "roles", "hasgroups", "realm_access"], profile: ["name"], email: ["email", "email_verified"], groups: ["groups"] },
  conformIdTokenClaims: false,
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...claims }) }),
});
provider.listen(ports[3], "127.0.0.1").unref();

async function logIn() {
  const page = await open();
  await page.goto(`${root}/overview`);
  await follow(page, "Log in with single sign-on");
  await page.locator("[name=login]").fill("user");
  await page.locator("[name=password]").fill("any");
  await press(page, "Sign-in");
  await press(page, "Continue");
  await page.waitForURL(`${root}/**`);
  return page;
}

async function logOut(page) {
  const cookie = (await page.context().cookies()).map(({ name, value }) => `${name}=${value}`).join("; ");
  const statusOfCopy = async () => (await fetch(`${root}/overview`, { headers: { cookie } })).status;
  assert.equal(await statusOfCopy(), 200);
  await press(page, "Log out");
  await sees(page, "Log in with single sign-on");
  assert.equal(await statusOfCopy(), 401);
}

async function tryProvider(name, users) {
  const settings = manual.split(`**${name}.**`)[1].match(/```toml\n([^`]*)/)[1];
  writeFileSync("node.toml", `
node = {grpc = "${grpc}", peer = "${peer}", http = "${http}", insecure_plaintext = true}
cluster.shard_count = 1
storage.dir = "${name}"
${settings.replace(/issuer = .*/, `issuer = "http://${identity}"`)}
client_id = "baton"
client_secret = "secret"
redirect_url = "${root}/callback"
`);
  const node = spawn(baton, ["serve", "--temporary", "--config", "node.toml"]);
  let log = "";
  for (const output of [node.stdout, node.stderr]) output.on("data", (text) => (log += text));
  try {
    execFileSync("curl", ["--fail", "--silent", "--retry", "10", "--retry-all-errors", `http://${http}/livez`]);
    execFileSync(baton, ["--endpoint", grpc, "cluster", "init", "--nodes", "1"]);
    execFileSync(baton, ["--endpoint", grpc, "cluster", "health", "--wait=1m"]);
    for (const [own, refusal] of users) {
      claims = own;
      const page = await logIn();
      await (refusal ? sees(page, refusal) : logOut(page));
    }
  } finally {
    node.kill();
    await once(node, "close");
  }
  for (const [, refusal] of users) assert.ok(!refusal || log.includes(refusal), log);
}

await run(Object.entries(USERS).map(([name, users]) => () => tryProvider(name, users)));
