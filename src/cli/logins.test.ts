import assert from "node:assert/strict";
import { globSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { nkeys } from "@nats-io/nats-core";
import { runRelight } from "../../test/support/relight-process.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { findJwt, findSeed } from "../jetstream/connection/load-credentials.ts";
import { openSessionFromFlags } from "./open-session.ts";

const secret = "hunter2hunter2";

/** Runs commands that succeed, warn and fail with each login. No output and no file that they write may hold a secret. */
async function assertKept(
  directory: string,
  logins: readonly (readonly string[])[],
  secrets: readonly string[],
): Promise<void> {
  for (const login of logins) {
    const home = mkdtempSync(join(directory, "home-"));
    const repository = ["-r", join(home, "repository")];
    await runRelight(home, ["init", "--no-encryption", ...repository]);
    const runs = await Array.fromAsync(
      [
        ["stream", "ls"],
        ["check", ...repository],
        ["backup", ...repository],
        ["backup", "--json", "--exclude", "S", ...repository],
        ["restore", "latest", ...repository],
        ["undo", "S", ...repository],
        ["stream", "backup", "S", join(home, "S")],
        ["cluster", "status", "--once"],
      ],
      (words) => runRelight(home, [...words, ...login, "--verbose"]),
    );
    assert.equal(runs[2]?.code, 0, runs[2]?.stderr);
    const files = globSync(join(home, "**")).filter((path) => statSync(path).isFile());
    const texts = [
      ...runs.map(({ stdout, stderr }) => stdout + stderr),
      ...files.map((path) => readFileSync(path, "latin1")),
    ];
    for (const text of texts) assert.ok(!secrets.some((one) => text.includes(one)), text);
  }
}

async function addStream(flags: Parameters<typeof openSessionFromFlags>[0]): Promise<void> {
  await using session = await openSessionFromFlags({ ...flags, context: false }, new AbortController().signal);
  await session.api.createStream({ name: "S", subjects: ["s"] });
}

it("prints no token, although nats-server 2.10 tells it as the user's name", async () => {
  await using server = await LocalServer.start({
    version: "2.10",
    config: `authorization { token: "${secret}", timeout: 60 }`,
  });
  const { url, directory } = server;
  await addStream({ server: url, token: secret });
  const context = join(directory, "context.json");
  writeFileSync(context, JSON.stringify({ url, token: secret }));
  const logins = [
    ["-s", url, "--token", secret],
    ["-s", url, "--user", secret],
    ["-s", url.replace("//", `//${secret}@`)],
    ["--context", context],
  ];
  await assertKept(directory, logins, [secret]);
});

it("prints no password and no seed of an nkey", async () => {
  const key = nkeys.createUser();
  const seed = new TextDecoder().decode(key.getSeed());
  const config = `authorization { timeout: 60, users: [{ user: ops, password: "${secret}" }, { nkey: ${key.getPublicKey()} }] }`;
  await using server = await LocalServer.start({ version: "2.10", config });
  const { url, directory } = server;
  await addStream({ server: url, user: "ops", password: secret });
  const file = join(directory, "user.nk");
  writeFileSync(file, seed, { mode: 0o600 });
  const logins = [
    ["-s", url, "--user", "ops", "--password", secret],
    ["-s", url.replace("//", `//ops:${secret}@`)],
    ["-s", url, "--nkey", file],
  ];
  await assertKept(directory, logins, [secret, seed]);
});

it("prints no JWT and no seed of a user", async (test) => {
  const site = await TestSite.start({ accounts: ["SHOP"] });
  test.after(() => site.stop());
  const { creds } = site.account("SHOP");
  const jwt = findJwt(creds) ?? "";
  const seed = findSeed(creds) ?? "";
  const file = join(site.directory, "user.creds");
  writeFileSync(file, creds, { mode: 0o600 });
  await addStream({ server: site.url, creds: file });
  await assertKept(
    site.directory,
    [
      ["-s", site.url, "--creds", file],
      ["-s", site.url, "--jwt", jwt, "--seed", seed],
    ],
    [jwt.slice(-40), seed],
  );
});
