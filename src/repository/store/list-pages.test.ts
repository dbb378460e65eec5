import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pagesOf } from "../../../test/support/paged-store.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { PagedListing } from "./list-pages.ts";
import type { StoredObject } from "./store.ts";

const objectOf = (name: string): StoredObject => ({ name, bytes: 1, modified: new Date(0) });
const namesOf = (objects: readonly StoredObject[]): readonly string[] => objects.map(({ name }) => name);
const series = (count: number, gapMs: number, agoMs: number, now = Date.now()): string[] =>
  Array.from({ length: count }, (_, index) => `s/${snapshotId(new Date(now - agoMs - index * gapMs), "00")}`);

function listing(objects: readonly StoredObject[], pageNames: number): { paged: PagedListing; asked: unknown[] } {
  const asked: unknown[] = [];
  const page = pagesOf(objects, pageNames);
  const paged = new PagedListing((...request) => {
    asked.push(request);
    return page(...request);
  });
  return { asked, paged };
}

describe("a store that lists in pages", () => {
  const day = 86_400_000;

  it("finds the ends with work that is linear in the size of a page", async () => {
    let looks = 0;
    const counted = (name: string): StoredObject => ({
      ...objectOf(name),
      get name() {
        looks++;
        return name;
      },
    });
    await listing(series(1_100, 300_000, 0).sort().map(counted), 1_000).paged.ends("s/", 16);
    assert.ok(looks < 50_000, `${looks} looks at names`);
  });

  const histories: Readonly<Record<string, readonly [dated: readonly string[], maxRequests: number]>> = {
    none: [[], 2],
    few: [series(5, day, 0), 2],
    regular: [series(10_000, 300_000, 0), 3],
    "thinned out": [[...series(300, day, 3 * day), ...series(600, 300_000, 0)], 6],
    "a burst long ago": [series(10_000, 100, 30 * day), 30],
    "some from the future": [[...series(5_000, 300_000, 0), ...series(120, 1000, -400 * day)], 6],
  };
  for (const [title, [dated, maxRequests]] of Object.entries(histories)) {
    it(`RP-93: finds both ends and all notes with few requests: ${title}`, async () => {
      const notes = Array.from({ length: 110 }, (_, index) => `s/hold-${1000 + index}`);
      const objects = ["a/1", "s/.DS_Store", ...dated, ...notes, "t/1"].sort().map(objectOf);
      const { paged, asked } = listing(objects, 100);
      const assertEnds = async (): Promise<void> => {
        const all = namesOf(objects).filter((name) => name.startsWith("s/2"));
        const found = namesOf(await paged.ends("s/", 16));
        const own = found.filter((name) => name.startsWith("s/2"));
        assert.deepEqual([own.slice(0, 16), own.slice(-16)], [all.slice(0, 16), all.slice(-16)]);
        assert.deepEqual(found, ["s/.DS_Store", ...new Set(own.toSorted()), ...notes]);
      };
      await assertEnds();
      assert.ok(asked.splice(0).length <= maxRequests);
      await assertEnds();
      assert.ok(asked.length <= 2, `${asked.length} requests for the second listing`);
      objects.splice(Math.max(2, dated.length - 50), Math.min(dated.length, 50));
      await assertEnds();
    });
  }

  it("RP-94: looks up the first name and others with two requests, and never calls an object missing that is there", async () => {
    const all = Array.from({ length: 2_000 }, (_, index) => `packs/${(0x1000 + index).toString(16)}`);
    const there = new Set(all.filter((_, index) => index % 7 > 0));
    for (const start of [0, 50, 700, 1_999]) {
      const { paged, asked } = listing([...there].map(objectOf), 100);
      const found = await paged.lookUp([...all.slice(start), ...all.slice(0, start)]);
      assert.ok(found.has(all[start] as string) && found.size >= 100 && asked.length <= 2);
      for (const [name, object] of found) assert.equal(object?.name, there.has(name) ? name : undefined);
    }
  });
});
