import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Published } from "../support/kills/run-watched.ts";
import { purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

describe("a republished memory stream whose run is killed while it compacts the Raft log", widens, () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.10", size: 3 });
  });
  after(() => stage[Symbol.asyncDispose]());

  const isPadding = ({ subject, text }: Pick<Published, "subject" | "text">): boolean =>
    subject.startsWith("$JS.API.STREAM.PURGE.") && text.includes("x".repeat(100));

  async function backUp(stream: string): Promise<string[]> {
    await stage.create(stream, { storage: "memory" });
    const texts = await stage.publish(`${stream}.a`, "old", 5);
    await stage.expect(0, "backup", stream);
    return texts;
  }

  /** The stream has all its messages after the kill, so only the padding shows that the next run has done the work. */
  async function killAndRerun(stream: string, ...command: readonly string[]): Promise<void> {
    await stage.kill(isPadding, ...command);
    let paddingBytes = 0;
    const subscription = stage.nc.subscribe(`$JS.API.STREAM.PURGE.${stream}`, {
      callback: (_, { data }) => {
        paddingBytes += data.length;
      },
    });
    await stage.nc.flush();
    await stage.expect(0, ...command);
    subscription.unsubscribe();
    assert.ok(paddingBytes > 8 * 1024 * 1024, `${paddingBytes} bytes of padding`);
    assert.deepEqual((await stage.info(stream)).config.subjects, [`${stream}.>`]);
  }

  it("is restored again by the next restore", async () => {
    const texts = await backUp("DELETED");
    await stage.nc.request("$JS.API.STREAM.DELETE.DELETED", "", { timeout: 30_000 });
    await killAndRerun("DELETED", "restore", "latest", "DELETED");
    assert.deepEqual(await stage.texts("DELETED"), texts);
  });

  it("is rebuilt again by the next undo", async () => {
    const texts = await backUp("PURGED");
    await purgeStream(stage.nc, "PURGED");
    const newer = await stage.publish("PURGED.a", "new", 2);
    await killAndRerun("PURGED", "undo", "PURGED", "--yes");
    assert.deepEqual(await stage.texts("PURGED"), [...texts, ...newer]);
  });
});
