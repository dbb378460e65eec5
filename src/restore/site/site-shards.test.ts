import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { addMirror, addSourced, addStream, awaitMessages, publishTo } from "../../../test/support/site/fill-site.ts";
import { compareSites, readSite } from "../../../test/support/site/read-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import { testedCases, widens } from "../../../test/support/tested-versions.ts";

const copies = ["AUDIT/COPY", "AUDIT/ALL"] as const;

/** A wiped site whose backups three shards have made. An origin and its copies are more than one shard's share. */
async function lostSite(story: SiteStory): Promise<() => Promise<void>> {
  const { site } = story;
  for (const name of ["SHOP/ORDERS", "SHOP/CARTS", "IDLE/NOTES"] as const) await addStream(site, name, 5);
  await addMirror(site, "AUDIT/COPY", "SHOP/ORDERS");
  await addSourced(site, "AUDIT/ALL", ["SHOP/ORDERS"]);
  for (const copy of copies) await awaitMessages(site, copy, 5);
  await Promise.all([0, 1, 2].map((index) => story.backUp("--shard", `${index}/3`)));
  const before = await readSite(site);
  await site.wipe();
  return async () => {
    assert.deepEqual(compareSites(before, await readSite(site)), []);
    await publishTo(site, "SHOP/ORDERS", 2);
    for (const copy of copies) await awaitMessages(site, copy, 7);
  };
}

const start = (): Promise<SiteStory> =>
  SiteStory.start({ accounts: [{ name: "SHOP", exports: true }, { name: "AUDIT", importsFrom: ["SHOP"] }, "IDLE"] });

describe("a site in shards", () => {
  it(
    "comes back with shards that run together, and a copy waiting for origin stream in another account",
    widens,
    async () => {
      await using story = await start();
      const isBack = await lostSite(story);
      const early = await story.restore(11, "--yes", "--shard", "1/4", "--wait-for-shards", "1s");
      assert.match(early.stdout + early.stderr, /waiting for origin stream SHOP\/ORDERS/);
      const runs = await Promise.all(
        [3, 2, 1, 0].map((index) => story.restoreJson(0, "--yes", "--shard", `${index}/4`)),
      );
      assert.equal(runs.flatMap(({ streams }) => streams).length, 5);
      await isBack();
    },
  );

  for (const mode of testedCases(["fail"], "merge")) {
    it(`comes back although a shard is killed and a backup runs meanwhile (${mode})`, async () => {
      await using story = await start();
      const isBack = await lostSite(story);
      const words = ["--yes", "--if-exists", mode, "--shard"];
      await story.killRestore({ lines: 2 }, ...words, "0/2");
      await story.run(16, "backup", ...story.repository, ...story.site.flags);
      for (const shard of ["0/2", "1/2"]) await story.restore(0, ...words, shard);
      await isBack();
    });
  }
});
