import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { inbox, restricted } from "../../test/support/documented-permissions.ts";
import { runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream } from "../../test/support/stream-setup.ts";

interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly text: string;
  readonly error?: { readonly context: { readonly permissions?: readonly string[] } };
}

const needed = ["$SYS.REQ.USER.INFO", "$JS.API.STREAM.LIST", "$JS.API.STREAM.INFO.*", "$JS.API.CONSUMER.LIST.*"];
const reading = ["$JS.API.CONSUMER.CREATE.>", "$JS.FC.>"];

describe("relight check", () => {
  let story: StoryServer;
  const schemas = new ShippedSchemas();

  before(async () => {
    const users = [
      { user: "admin", password: "x" },
      restricted("backup", [...needed, ...reading]),
      restricted("viewer", needed),
    ];
    story = await StoryServer.start("2.15", { accounts: [{ name: "APP", users }], noAuthUser: "admin" });
    await story.fill("ORDERS", 1);
    await story.fill("INVOICES", 1);
    Object.assign(process.env, { RELIGHT_REPOSITORY: story.path("repository"), RELIGHT_PASSWORD: "secret" });
    assert.equal((await runRelight(story.directory, ["init"])).code, 0);
  });
  after(async () => {
    await story?.[Symbol.asyncDispose]();
  });

  async function check(code: number, ...args: readonly string[]): Promise<readonly Check[]> {
    const run = await runRelight(story.directory, ["check", "--json", ...args]);
    assert.equal(run.code, code, run.stdout + run.stderr);
    const summary = summaryOf(run);
    schemas.check("repository", summary);
    return summary.checks as readonly Check[];
  }
  const as = (user: string): readonly string[] => [
    ...["--server", story.server.url.replace("//", `//${user}:x@`)],
    ...["--inbox-prefix", inbox],
  ];
  const wrong = (checks: readonly Check[]): readonly string[] => checks.flatMap(({ ok, name }) => (ok ? [] : [name]));

  it("passes where a backup would work, and leaves the repository as it was", async () => {
    const there = await readdir(story.path("repository"), { recursive: true });
    const checks = await check(0, "--server", story.server.url);
    assert.deepEqual(
      checks.map(({ name }) => name),
      ["repository", "key", "store", "server", "permissions", "purges", "clocks"],
    );
    assert.deepEqual(await readdir(story.path("repository"), { recursive: true }), there);
  });

  it("warns, like setup with an RPO that needs continuous backup, if a stream records audit events", async () => {
    await using recording = await StoryServer.start("2.15");
    await createStream(recording.nc, { name: "EVENTS", subjects: ["$JS.EVENT.>"] });
    const server = ["--server", recording.server.url];
    const warned = (await check(0, ...server)).find(({ name }) => name === "advisories");
    assert.match(
      warned?.text ?? "",
      /^stream EVENTS records audit events\. Continuous backup can add [\d.]+ MiB a day/,
    );
    const setUp = async (rpo: string): Promise<string> => {
      const files = ["-r", recording.path("backups"), "--agent-config", recording.path("relight.yaml")];
      const run = await runRelight(recording.directory, [
        "setup",
        "--dry-run",
        "--yes",
        "--rpo",
        rpo,
        ...server,
        ...files,
      ]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      return run.stdout;
    };
    assert.match(await setUp("30s"), /NOTE +advisories: stream EVENTS records audit events/);
    assert.doesNotMatch(await setUp("15m"), /advisories/);
  });

  it("names the permissions that are missing, and accepts a user who has just enough", async () => {
    await check(0, ...as("backup"));
    const [denied] = (await check(14, ...as("viewer"))).filter(({ ok }) => !ok);
    assert.deepEqual([...(denied?.error?.context.permissions ?? [])].sort(), [
      "$JS.API.CONSUMER.CREATE.*",
      "$JS.FC.*.>",
    ]);
  });

  it("goes on after a failure, and ends with the exit code of the first", async () => {
    const stranger = as("nobody");
    assert.deepEqual(wrong(await check(14, ...stranger)), ["server"]);
    assert.deepEqual(wrong(await check(10, ...stranger, "-r", story.path("nothing"))), ["repository", "server"]);
    await writeFile(story.path("other"), "other");
    assert.deepEqual(wrong(await check(12, "--server", story.server.url, "--password-file", story.path("other"))), [
      "key",
    ]);
  });
});
