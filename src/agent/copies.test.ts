import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { SleeplessClock } from "../../test/support/test-clock.ts";
import { isRelightError, RelightError } from "../errors.ts";
import { copySite } from "../maintenance/copy/copy-sites.ts";
import { readRecordedPolicy } from "../maintenance/retention/recorded-policy.ts";
import { keyTrustMs } from "../repository/keys/key-ring.ts";
import { newKeyPair } from "../repository/packs/keys.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { changedStore } from "../repository/store/guarded-store.ts";
import { systemClock } from "../system/clock.ts";
import type { CopySettings } from "./configuration/settings.ts";
import { Copies, openCopy } from "./copies.ts";
import { RepositoryView } from "./repository-view.ts";

const offsite: CopySettings = {
  name: "offsite",
  repository: { repository: "unused" },
  when: { everyMs: 3_600_000 },
  policy: { last: 2 },
};

/** Copies to a target that `open` gives. */
async function copyOnce(story: RepositoryStory, open: () => Promise<Repository>): Promise<string> {
  const view = new RepositoryView(story.repository);
  await view.refresh();
  const said: string[] = [];
  const report = (_kind: string, text: string): void => void said.push(text);
  const context = { repository: story.repository, view, tool: "test", report, openRepository: open };
  await new Copies({ ...context, signal: new AbortController().signal }).run(offsite);
  return said.at(-1) ?? "";
}

describe("copies to a further repository", () => {
  it("have what the policy keeps, and nothing is copied twice", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { recipient } = await newKeyPair();
    const target = await Repository.init(new DiskStore(story.server.path("target")), { recipients: [recipient] });
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    const backUp = async (times: number): Promise<void> => {
      for (let run = 0; run < times; run++) {
        await story.publish("ORDERS", 3);
        await story.backUp();
      }
    };
    await backUp(3);
    const copy = (): Promise<string> => copyOnce(story, async () => target);
    assert.equal(await copy(), "copied 2 snapshots to offsite");
    assert.equal(await copy(), "copied 0 snapshots to offsite");
    assertSameStream(await story.restored({}), await story.restored({}, target));
    await backUp(1);
    // The policy is applied once a day.
    assert.equal(await copy(), "copied 1 snapshot to offsite");
    assert.equal((await target.snapshots()).length, 3);
    assert.deepEqual(await readRecordedPolicy(target), offsite.policy);
  });

  it("RT-80: get their retention even if they are too full for a new snapshot", async () => {
    await using story = await RepositoryStory.start("2.15");
    const store = new DiskStore(story.server.path("target"));
    const target = await story.init(store);
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    for (let run = 0; run < 4; run++) {
      if (run === 3) await copySite(story.repository, target, { tool: "test" });
      await story.publish("ORDERS", 3);
      await story.backUp();
    }
    const full = changedStore(store, {
      put: () => Promise.reject(new RelightError("FILE_SYSTEM", "the disk is full")),
    });
    await assert.rejects(
      copyOnce(story, async () => target.through(full)),
      { message: "the disk is full" },
    );
    assert.equal((await target.snapshots()).length, 2);
  });

  it("have all but what is damaged, and say so", async () => {
    await using story = await RepositoryStory.start("2.15");
    const target = await story.init(new DiskStore(story.server.path("target")));
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 3);
    await story.backUp();
    const packs = join(story.store.address, "packs");
    for (const name of readdirSync(packs)) {
      const bytes = readFileSync(join(packs, name));
      bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1;
      writeFileSync(join(packs, name), bytes);
    }
    assert.equal(await copyOnce(story, async () => target), "copied 0 snapshots to offsite; failed to copy 1 snapshot");
  });

  it("open the copy again after its key has changed", async (context) => {
    const clock = new SleeplessClock();
    context.mock.method(systemClock, "monotonic", clock.monotonic);
    const repository = await Repository.init(new MemoryStore(), undefined);
    const store = new MemoryStore();
    let key = await newKeyPair();
    const owner = await Repository.init(store, { recipients: [key.recipient] });
    const view = new RepositoryView(repository);
    await view.refresh();
    const openRepository = () => Repository.open(store, { identities: [key.identity ?? ""] });
    const { signal } = new AbortController();
    const copies = new Copies({ repository, view, tool: "test", report: () => {}, openRepository, signal });
    await copies.run(offsite);
    key = await newKeyPair();
    await owner.keyRing.rotate({ recipients: [key.recipient] });
    await clock.sleep(keyTrustMs);
    assert.equal(await copies.run(offsite), true);
  });

  it("need a key that reads messages", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { identity = "", recipient } = await newKeyPair();
    await story.repository.keyRing.add({ recipients: [recipient] }, { messages: false });
    const writer = await Repository.open(story.store, { identities: [identity] });
    await assert.rejects(
      openCopy(writer, offsite.repository, async () => story.repository),
      (error) => isRelightError(error, "WRONG_KEY") && /write-only key/.test(error.message),
    );
  });
});
