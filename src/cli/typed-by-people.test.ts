import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

describe("what people type", () => {
  let story: RepositoryStory;
  let place: readonly string[];
  const run = (...args: string[]): Promise<RelightRun> =>
    runRelight(story.server.directory, [...args, "-s", story.server.server.url]);
  const relight = (...args: string[]): Promise<RelightRun> => run(...args, ...place);

  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    place = ["-r", story.store.address];
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 5);
    await story.backUp();
  });
  after(() => story[Symbol.asyncDispose]());

  it("a time is printed as it was understood, beside the JSON", async () => {
    for (const line of ["show now", "ls latest ORDERS --after 2h", "undo ORDERS --at now", "hold now --dry-run"]) {
      const { code, stdout, stderr } = await relight(...line.split(" "), "--json");
      assert.equal(code, 0, stderr);
      assert.equal(stderr.match(/^"(?:now|2h)" is .* local time, .* UTC/gm)?.length, 1, line);
      for (const one of stdout.trim().split("\n")) JSON.parse(one);
    }
    assert.match((await relight("show", "99999d")).stderr, /"99999d" is .* \(99999 days ago\)/);
    assert.match((await relight("snapshots")).stdout, /Time \(UTC\).*Z-\w+ +\d{4}-\d\d-\d\d [\d:]{8} /s);
  });

  it("a mistyped stream gets a suggestion, and leaves no snapshot", async () => {
    const inRepository = ["backup", "restore latest", "undo", "ls latest", "find", "diff latest latest", "release"];
    const runs = [
      await run("stream", "info", "orders"),
      await run("stream", "backup", "ORDER", story.server.path("x")),
    ];
    for (const line of inRepository) runs.push(await relight(...line.split(" "), "ODRERS"));
    for (const { code, stderr } of runs) assert.ok(code === 1 && stderr.includes("; did you mean ORDERS?"), stderr);
    assert.equal((await story.repository.snapshots()).length, 1);
    const excluded = await relight("backup", "--exclude", "ODRERS", "--exclude", "LATER", "--dry-run");
    assert.equal(excluded.stderr, 'warning: --exclude: no stream matches "ODRERS"; did you mean ORDERS?\n');
  });

  it("init takes the place as an argument, and warns of a lost key", async () => {
    const [recipient = ""] = (await story.holder()).recipients;
    const made = await run("init", story.server.path("new"), "--recipient", recipient);
    assert.match(made.stdout, /^Created repository .*new\n/);
    assert.match(made.stderr, /backups cannot be recovered without/);
    assert.equal((await relight("init", story.server.path("third"), "--no-encryption")).code, 2);
  });

  it("a copy of a store is called so by both restores", async () => {
    const copy = story.server.path("copy");
    const out = story.server.path("out");
    cpSync(story.server.server.storeDirectory, copy, { recursive: true });
    for (const kind of ["stream", "account"]) {
      const { stderr } = await run(kind, "restore", copy, "--if-exists", "skip");
      assert.match(stderr, /is a copy of a nats-server store directory.*\n.*relight archive convert \S+ OUT/);
    }
    assert.equal((await run("archive", "convert", copy, out)).code, 0);
  });

  it("status tells safe from wrong, and a restore ends with its warnings", async () => {
    const json = checkedJson(story.server.directory, () => "status");
    assert.equal((await json(0, "status", ...place)).state, "safe");
    assert.match((await relight("status")).stdout, /^1 stream is protected\.\n/);
    const at = await story.moment();
    await story.server.session.api.request("STREAM.PURGE.ORDERS");
    await story.backUp();
    assert.equal((await json(1, "status", ...place)).state, "wrong");
    assert.match(
      (await relight("status")).stdout,
      /^Data loss in ORDERS\.\n.*ORDERS: .*\n.*Since .*\n.*relight undo \S*ORDERS\S* -r /,
    );
    await run("init", story.server.path("empty"), "--no-encryption");
    assert.equal((await json(3, "status", "-r", story.server.path("empty"))).state, "late");
    await json(10, "status", "-r", story.server.path("none"));
    assert.match((await relight("restore", at, "ORDERS", "--as", "COPY")).stdout, /\nWarnings:\n(?: {2}.*\n)+$/);
  });
});
