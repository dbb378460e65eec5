import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../test/support/memory-store.ts";
import type { PackObject } from "../repository/packs/pack-objects.ts";
import { Repository } from "../repository/repository.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { systemClock } from "../system/clock.ts";
import { hourMs } from "../time/duration.ts";
import { RepositoryView } from "./repository-view.ts";
import { SizeMeter } from "./size-meter.ts";

it("the repository is measured after its first backup, then hourly and on request", async (t) => {
  const repository = await Repository.init(new MemoryStore(), undefined);
  const packs = t.mock.method(
    repository,
    "packs",
    async () => [3, 4].map((bytes) => ({ bytes }) as PackObject) as readonly PackObject[],
  );
  const view = new RepositoryView(repository);
  let now = 0;
  const clock = { ...systemClock, monotonic: () => now };
  const meter = new SizeMeter({ repository, view, clock, signal: new AbortController().signal });
  const listingsAfterRefresh = async (): Promise<number> => {
    await meter.refresh();
    return packs.mock.callCount();
  };
  assert.equal(await listingsAfterRefresh(), 0);
  view.facts = { ...view.facts, streams: [{} as StreamEntry] };
  assert.equal(await listingsAfterRefresh(), 1);
  assert.equal(await listingsAfterRefresh(), 1);
  now += hourMs;
  assert.equal(await listingsAfterRefresh(), 2);
  meter.invalidate();
  packs.mock.mockImplementation(() => Promise.reject(new Error("store is down")));
  assert.equal(await listingsAfterRefresh(), 3);
  assert.equal(view.storedBytes, 7);
});
