import assert from "node:assert/strict";
import { after, before, it } from "node:test";
import { purgeStream } from "../../test/support/stream-setup.ts";
import { UndoStage } from "../../test/support/undo-stage.ts";

let stage: UndoStage;
before(async () => {
  stage = await UndoStage.start({ version: "2.15" });
  await stage.create("S");
  await stage.publish("S.a", "confidential", 200);
});
after(() => stage[Symbol.asyncDispose]());

it("--verbose logs the requests to the server and the store with their durations, and no payload", async () => {
  const { code, stdout, stderr } = await stage.run("backup", "--verbose");
  assert.equal(code, 0, stderr);
  assert.match(stderr, /^[\d:.]+ +[\d.]+ ms {2}127\.0\.0\.1:\d+ {2}\$JS\.API\.STREAM\.LIST: \d+ bytes$/m);
  assert.match(stderr, /ms {2}\S+repository {2}put packs\/\S+: \d+ bytes$/m);
  assert.doesNotMatch(stdout + stderr, /confidential/);
  assert.match((await stage.run("stream", "info", "NONE", "--verbose")).stderr, /STREAM\.INFO\.NONE: error 10059$/m);
  assert.doesNotMatch((await stage.run("backup")).said, / ms {2}/);
});

it("--quiet prints nothing on a good day, and all on a bad one", async () => {
  assert.equal(await stage.expect(0, "backup", "--quiet"), "");
  assert.match(await stage.expect(0, "backup", "--quiet", "--json"), /"summary"/);
  await purgeStream(stage.nc, "S");
  assert.match(await stage.expect(16, "backup", "--quiet"), /relight undo .\$G\/S/);
  assert.match(await stage.expect(2, "backup", "--quiet", "--follow"), /not supported by long-running commands/);
});

it("--quiet prints the report of a restore that ends with 0 and has a warning", async () => {
  await stage.create("LATER");
  await stage.publish("LATER.old", "old", 1);
  await stage.run("backup", "LATER");
  const replace = ["restore", "latest", "LATER", "--if-exists", "replace", "--safety-snapshot", "--quiet"];
  assert.doesNotMatch(await stage.expect(0, ...replace), /Restored/);
  await stage.publish("LATER.new", "new", 1);
  assert.match(await stage.expect(0, ...replace), /previous state as snapshot.*deletes 1 existing message/s);
});

it("no output speaks of sites while there is only one", async () => {
  for (const words of [
    ["undo"],
    ["undo", "S", "-y"],
    ["backup"],
    ["snapshots"],
    ["status"],
    ["check"],
    ["restore", "latest", "--dry-run"],
  ]) {
    assert.doesNotMatch((await stage.run(...words)).said, /\bsites?\b/i, words.join(" "));
  }
});
