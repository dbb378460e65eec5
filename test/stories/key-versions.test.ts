import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { KeyVersionsJson } from "../../src/results/key-versions-json.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { RawBucket, RawObjectStore } from "../support/bucket-clients.ts";
import { eventually } from "../support/eventually.ts";
import { pasteIntoShell, runRelight } from "../support/relight-process.ts";
import { purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

async function listVersions(stage: UndoStage, bucket: string, pattern: string): Promise<KeyVersionsJson> {
  const { code, stdout, said } = await stage.run("undo", bucket, "--key", pattern, "--json");
  assert.equal(code, 3, said);
  return JSON.parse(stdout.split("\n").find((line) => line.includes('"key-versions"')) ?? assert.fail(said));
}

/** Restores each listed version of a key in turn, and returns the values that it then had. */
async function restoreEach(stage: UndoStage, bucket: string, key: string, read: () => Promise<Record<string, string>>) {
  const { keys } = await listVersions(stage, bucket, key);
  return await Array.fromAsync(keys[0]?.versions ?? [], async ({ at }) => {
    await stage.expect(0, "undo", bucket, "--key", key, "--at", at, "--yes");
    return (await read())[key];
  });
}

describe("KY-12: an undo with --key and without --at", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  it("lists the versions of an overwritten key, with commands that restore only that key", async () => {
    const bucket = await RawBucket.create(stage.nc, "conf");
    for (const value of ["first", "second"]) {
      await bucket.putAll({ "db.host": value, other: value });
      await stage.expect(0, "backup", "conf");
    }
    await bucket.put("db.host", "wrong");
    const output = await stage.expect(3, "undo", "conf", "--key", "db.host");
    assert.match(output, /Choose the version of key "db.host" to restore/);
    const commands = output.match(/relight undo .*--revision .*/g) ?? [];
    assert.equal(commands.length, 2, output);
    assert.doesNotMatch(output, /second|wrong/);
    const pasted = await pasteIntoShell(stage.path(""), `${commands[1]} --yes`, {});
    assert.equal(pasted.code, 0, pasted.stderr);
    assert.deepEqual(await bucket.values(), { "db.host": "first", other: "second" });
  });

  it("includes the bucket's history, also of a deleted key that no backup has", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "history", { max_msgs_per_subject: 10 });
    await bucket.put("stable", "value");
    await stage.expect(0, "backup", "history");
    for (const value of ["a", "b"]) await bucket.put("key", value).then(() => sleep(3));
    await bucket.delete("key");
    assert.deepEqual(await restoreEach(stage, "history", "key", () => bucket.values()), ["b", "a"]);
    assert.match(
      await stage.expect(0, "undo", "history", "--key", "stable"),
      /1 key unchanged.*Versions of key "stable":.*No other values/s,
    );
    await bucket.put("new", "value");
    assert.match(await stage.expect(3, "undo", "history", "--key", "new"), /No restorable version/);
    assert.match(await stage.expect(1, "undo", "history", "--key", "typo"), /no key .* matches "typo"/);
  });

  it("finds a key that only an older backup has", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "compacted");
    await bucket.putAll(Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`k${index}`, "value"])));
    await stage.expect(0, "backup", "compacted");
    await bucket.delete("k0");
    await stage.expect(0, "backup", "compacted");
    await purgeStream(stage.nc, bucket.stream, { filter: "$KV.compacted.k0" });
    await stage.expect(0, "backup", "compacted");
    assert.deepEqual(await restoreEach(stage, "compacted", "k0", () => bucket.values()), ["value"]);
  });

  it("lists the versions of an object", widens, async () => {
    const store = await RawObjectStore.create(stage.nc, "files");
    for (const content of ["first", "second"]) {
      await store.put("my report.pdf", content);
      await stage.expect(0, "backup", "files");
    }
    await store.put("my report.pdf", "wrong");
    assert.deepEqual(await restoreEach(stage, "files", "my report.pdf", () => store.contents()), ["second", "first"]);
  });

  it("lists only the newest versions of the most recently written keys", widens, async () => {
    const bucket = await RawBucket.create(stage.nc, "many", { max_msgs_per_subject: 10 });
    await bucket.putAll(Object.fromEntries(Array.from({ length: 50 }, (_, index) => [`k${index}`, "value"])));
    await stage.expect(0, "backup", "many");
    for (let round = 0; round < 8; round++) await bucket.put("k0", `${round}`).then(() => sleep(3));
    const { keys, more_keys } = await listVersions(stage, "many", ">");
    const [first] = keys;
    assert.deepEqual([keys.length, more_keys, first?.versions.length, first?.more_versions], [10, true, 5, true]);
  });

  it("includes values that only a follower stored", widens, async () => {
    await using followed = await UndoStage.start({ version: "2.15" });
    const home = followed.path("");
    const bucket = await RawBucket.create(followed.nc, "conf");
    await bucket.put("key", "initial");
    const settings = [`server: ${followed.url}`, `repository: ${followed.path("repository")}`, "rpo: 5s"];
    await using agent = new AgentProcess(home, followed.path("agent.yaml"), [
      ...settings,
      "drill: false",
      "listen: 127.0.0.1:0",
    ]);
    await agent.says("following");
    for (const value of ["first", "second", "third", "wrong"]) {
      await bucket.put("key", value);
      const read = () => runRelight(home, ["cat", "latest", "conf", "key", ...followed.repository]);
      await eventually(async () => assert.equal((await read()).stdout.trim(), value), 500);
      if (value === "second") await followed.expect(0, "backup");
    }
    const values = await restoreEach(followed, "conf", "key", () => bucket.values());
    assert.deepEqual(values, ["third", "second", "first", "initial"]);
  });
});
