import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { RelightError } from "../errors.ts";
import { FactReader } from "../maintenance/overview/facts.ts";
import { readSettings } from "./configuration/settings.ts";
import { inPartsIfNeeded } from "./drills.ts";
import { retain, type UpkeepContext, verify } from "./maintenance-jobs.ts";

describe("the upkeep of a repository", () => {
  it("finds damaged messages, and looks at them again until they are whole", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 500);
    await story.backUp();
    const { repository } = story;
    const context = async (read: string): Promise<UpkeepContext> => ({
      repository,
      tool: "test",
      signal: new AbortController().signal,
      settings: readSettings(`server: nats://127.0.0.1:4999\nrepository: /b\nverify: {read: ${read}}`, "/relight.yaml"),
    });
    const packs = join(story.store.address, "packs");
    const sizes = readdirSync(packs).map((name) => [join(packs, name), readFileSync(join(packs, name))] as const);
    const [path, whole] = sizes.sort(([, a], [, b]) => b.length - a.length)[0] ?? assert.fail("no pack");
    const damaged = Buffer.from(whole);
    damaged[damaged.length - 20] = (damaged[damaged.length - 20] as number) ^ 1;
    writeFileSync(path, damaged);
    assert.match((await verify(await context("100%"))).text, /1 object damaged/);
    assert.match((await verify(await context("0%"))).text, /1 object damaged/);
    writeFileSync(path, whole);
    assert.equal((await verify(await context("0%"))).failed, false);
    assert.match((await retain(await context("0%"))).text, /deleted 0 snapshots, kept 1/);
    const { newest } = await new FactReader(repository).read();
    assert.deepEqual([newest.verification?.content.damages, newest.retention?.content.kept], [[], 1]);
  });
});

it("a stream that is too large for a drill does not block the drills of others", async () => {
  const drilled: string[] = [];
  const drilling = inPartsIfNeeded(["A", "HUGE", "B", "C", "D"], async (some) => {
    if (some.includes("HUGE")) throw new RelightError("FILE_SYSTEM", "no space");
    drilled.push(...some);
  });
  await assert.rejects(drilling, /no space/);
  assert.deepEqual(drilled, ["A", "B", "C", "D"]);
});
