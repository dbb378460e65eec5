import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { publishOne } from "../../test/support/publish.ts";
import { type RelightRun, runRelight, startRelight } from "../../test/support/relight-process.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { commandsIn, type InRepository } from "../../test/support/site/site-commands.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { findJwt, findSeed } from "../jetstream/connection/load-credentials.ts";

let site: TestSite;
let relight: InRepository;
let creds: string;
let seed: string;

before(async () => {
  site = await TestSite.start({ accounts: ["SHOP"] });
  relight = await commandsIn(site);
  creds = site.account("SHOP").creds;
  seed = findSeed(creds) ?? "";
});
after(() => site.stop());

function assertHidden({ code, stdout, stderr }: RelightRun, says = /expected a path/): void {
  const output = stdout + stderr;
  assert.notEqual(code, 0, output);
  assert.match(output, says);
  for (const secret of [seed, findJwt(creds) ?? "", btoa(creds)])
    assert.ok(!output.includes(secret.slice(-40, -10)), output);
}

it("says that expected a path, and does not repeat what it was given", async () => {
  const run = (...args: string[]): Promise<RelightRun> => runRelight(site.directory, args);
  const check = ["check", "-r", join(site.directory, "repository"), "-s", site.url];
  for (const flag of ["--creds", "--nkey", "--account-creds", "--tlsca", "--context"]) {
    assertHidden(await run(...check, flag, creds));
    assertHidden(await run(...check, flag, seed, "--json"));
  }
  assertHidden(await run(...check, "--all-accounts", "--system-creds", creds));
  assertHidden(await run(...check, "--all-accounts", "--system-creds", site.systemCreds, "--signing-keys", seed));
  assertHidden(await run("init", "-r", join(site.directory, "new"), "--password-file", creds));
  assertHidden(await startRelight(site.directory, check, undefined, { NATS_CREDS: creds }).ended);
  const context = join(site.directory, "context.json");
  const file = join(site.directory, "relight.yaml");
  await writeFile(context, JSON.stringify({ creds }));
  assertHidden(await run(...check, "--context", context));
  await writeFile(file, `server: ${site.url}\nrepository: repository\ncreds: ${JSON.stringify(creds)}`);
  assertHidden(await run("agent", "--check", "--agent-config", file));
});

it("repeats no secret in a usage error, or as the name of a user", async () => {
  for (const args of [
    ["--cred", creds],
    ["--creds", ...creds.split(/\s+/)],
    ["--timeout", seed, "--json"],
  ]) {
    assertHidden(await runRelight(site.directory, ["stream", "ls", ...args]), /./);
  }
  const stranger = `data:;base64,${btoa(creds.replace(/\.(?=[\w-]+\n)/, ".A"))}`;
  const own = ["-s", site.url, "--creds", await site.credsFile("SHOP"), "--allow-empty"];
  assertHidden(await relight(14, "backup", own, "--account-creds", stranger), /a further account/);
});

it("repeats a credentials command only if it can hold no token, and prints messages as they are", async () => {
  await addStream(site, "SHOP/KEYS");
  await publishOne(await site.connect("SHOP"), { subject: "hub.KEYS.1", payload: seed });
  const flags = [...site.flags.slice(0, -2), "--credentials-command"];
  const plain = `cat ${await site.credsFile("SHOP")} #`;
  await relight(0, "backup", flags, plain);
  assert.ok((await relight(0, "cat", "latest", "SHOP/KEYS", "1")).stdout.includes(seed));
  const failed = await relight(3, "backup", flags, "ls --tangerine; exit 1 #");
  assert.doesNotMatch((await relight(3, "backup", flags, "cat tangerine #")).stdout + failed.stdout, /tangerine/);
  await jsRequest(await site.connect("SHOP"), "STREAM.PURGE.KEYS");
  const { stdout } = await relight(16, "backup", flags, `TOKEN=tangerine ${plain}`);
  assert.match(stdout, /relight undo SHOP\/KEYS .*--credentials-command \.\.\./);
  assert.doesNotMatch(stdout, /tangerine/);
  assert.ok((await relight(0, "backup", flags, plain)).stdout.includes(`--credentials-command '${plain}'`));
});
