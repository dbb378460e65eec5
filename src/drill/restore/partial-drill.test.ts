import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { FactReader } from "../../maintenance/overview/facts.ts";
import type { Repository } from "../../repository/repository.ts";
import { restoreDrillJson } from "../../results/drill-json.ts";
import { drillRestore } from "./drill-restore.ts";

const drill = (repository: Repository): ReturnType<typeof drillRestore> =>
  drillRestore(repository, { snapshot: "latest", streams: [], maxBytes: 6 * 2 ** 20, tool: "relight test" });

it("restores the newest part of a stream that does not fit, reads the rest, and fails for damage in that", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { nc, session } = story.server;
  await story.server.fill("LARGE", 10);
  await createConsumer(nc, "LARGE", { durable_name: "behind" });
  await fetchMessages(nc, "LARGE", "behind", 3);
  await createConsumer(nc, "LARGE", { durable_name: "current", deliver_policy: "new" });
  const { snapshot } = await story.backUp();
  const { state } = await session.api.streamInfo("LARGE");
  const objects = async (): Promise<string[]> => (await story.store.list("")).map(({ name }) => name);
  const before = await objects();

  const report = await drill(story.repository);
  const [{ partial = assert.fail("all of it was restored"), ...drilled } = assert.fail()] = report.streams;
  const { restored, read, estimatedSeconds } = partial;
  assert.deepEqual([report.passed, drilled.messages, drilled.consumers], [true, restored.messages, 2]);
  assert.deepEqual(
    [read.firstSequence, read.lastSequence + 1, restored.lastSequence],
    [1, restored.firstSequence, state.last_seq],
  );
  assert.deepEqual([read.messages + restored.messages, read.bytes + restored.bytes], [state.messages, state.bytes]);
  assert.match(String(drilled.notes), /before the restored range were not compared: behind$/);
  new ShippedSchemas().check("drill-restore", JSON.parse(JSON.stringify(restoreDrillJson(report))));
  // No record of a restore, so no open loss.
  assert.match(String((await objects()).filter((name) => !before.includes(name))), /^reports\/[^,]*drill-restore$/);
  const { proven } = (await new FactReader(story.repository).read()).drills.get("$G/LARGE") ?? {};
  assert.deepEqual([proven?.isPartial, proven?.messages, proven?.restoreMs], [true, 640, estimatedSeconds * 1_000]);

  const { segments } = await story.repository.readRecord(snapshot.streams[0]?.record ?? assert.fail());
  const { pack, offset } = segments[0] ?? assert.fail();
  const path = join(story.store.address, "packs", pack);
  const bytes = await readFile(path);
  bytes[offset + 100] = (bytes[offset + 100] as number) ^ 1;
  await writeFile(path, bytes);
  const damaged = await drill(await story.open());
  assert.deepEqual([damaged.passed, damaged.streams[0]?.partial], [false, undefined]);
  assert.match(
    String(damaged.streams[0]?.differences),
    /^failed to read the messages before sequence \d+ from the backup/,
  );
});
