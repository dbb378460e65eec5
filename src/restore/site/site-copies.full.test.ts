import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import {
  addMirror,
  addSourced,
  addStream,
  awaitMessages,
  infoOf,
  linkTo,
  publishTo,
  type StreamPath,
} from "../../../test/support/site/fill-site.ts";
import { compareSites, readSite } from "../../../test/support/site/read-site.ts";
import { SiteStory } from "../../../test/support/site/site-story.ts";
import type { TestSite } from "../../../test/support/site/test-site.ts";

const accounts = [
  { name: "SHOP", exports: true, leaf: true },
  { name: "AUDIT", exports: true, importsFrom: ["SHOP"] },
];

/** Waits for these counts, and then long enough for a source that would start again. */
async function expectCounts(site: TestSite, counts: Readonly<Record<StreamPath, number>>): Promise<void> {
  for (const pauseMs of [1_500, 0]) {
    for (const [path, count] of Object.entries(counts)) await awaitMessages(site, path as StreamPath, count);
    await sleep(pauseMs);
  }
}

const sites = [
  ["2.10", 3],
  ["2.11", 1],
  ["2.12", 1],
  ["2.14", 3],
  ["2.15", 1],
  ["2.15", 3],
] as const;

for (const [version, size] of sites) {
  describe(`the copies of a site of ${size} on ${version}`, () => {
    it("continue in chains, cycles and domains, also if their backups are ahead of their origins", async () => {
      await using story = await SiteStory.start({ version, size, leaf: true, accounts });
      const { site } = story;
      await site.updateAccount("SHOP", { importsFrom: ["AUDIT"] });
      await addStream(site, "SHOP/ORDERS", 5, { num_replicas: size });
      await addStream(site, "SHOP/leaf/TILL", 3);
      await addMirror(site, "AUDIT/COPY", "SHOP/ORDERS");
      await addSourced(site, "SHOP/ALL", ["AUDIT/COPY", "SHOP/leaf/TILL"]);
      await addSourced(site, "SHOP/leaf/NEAR", ["SHOP/ORDERS"]);
      for (const [own, other] of [
        ["SHOP/EAST", "AUDIT/WEST"],
        ["AUDIT/WEST", "SHOP/EAST"],
      ] as const) {
        const filter = `hub.${other.split("/")[1]}.>`;
        await addStream(site, own, 2, { sources: [{ ...linkTo(site, other, own), filter_subject: filter }] });
      }
      const counts = (orders: number, more: number) => ({
        "AUDIT/COPY": orders,
        "SHOP/leaf/NEAR": orders,
        "SHOP/ALL": orders + 3 + more,
        "SHOP/EAST": 4 + 2 * more,
        "AUDIT/WEST": 4 + 2 * more,
      });
      const publishMore = async (): Promise<void> => {
        for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL", "SHOP/EAST", "AUDIT/WEST"] as const)
          await publishTo(site, path, 1);
      };
      await expectCounts(site, counts(5, 0));
      await story.backUp();
      const before = await readSite(site);
      await site.wipe();
      const restored = await story.restoreJson(0, "--yes");
      // A copy may still wait for its server's next attempt. The counts below show that each gets through.
      assert.deepEqual(restored.comparison?.differences, []);
      assert.deepEqual(compareSites(before, await readSite(site)), []);
      await publishMore();
      await expectCounts(site, counts(6, 1));

      await story.backUp();
      await publishTo(site, "SHOP/ORDERS", 4);
      await expectCounts(site, counts(10, 1));
      await story.backUp("COPY", "ALL", "NEAR");
      await site.wipe();
      const { stdout } = await story.restore(0, "--yes");
      assert.match(stdout, /SHOP@hub\/ORDERS: the backup ends at sequence 6, but .* had copied up to 10/);
      await publishMore();
      await expectCounts(site, { ...counts(11, 2), "SHOP/ORDERS": 7 });
    });

    it("continue in memory", async () => {
      await using story = await SiteStory.start({ version, size, accounts });
      const { site } = story;
      await addStream(site, "SHOP/ORDERS", 5, { storage: "memory" });
      await addSourced(site, "AUDIT/ALL", ["SHOP/ORDERS"], { storage: "memory" });
      await awaitMessages(site, "AUDIT/ALL", 5);
      await story.backUp();
      await site.wipe();
      await story.restore(0, "--yes");
      await publishTo(site, "SHOP/ORDERS", 1);
      await expectCounts(site, { "AUDIT/ALL": 6 });
    });

    it("continue in a leaf domain that outlives its hub", async () => {
      await using story = await SiteStory.start({ version, size, leaf: true, accounts });
      const { site } = story;
      await addStream(site, "SHOP/ORDERS", 5);
      await addSourced(site, "SHOP/leaf/NEAR", ["SHOP/ORDERS"]);
      await addMirror(site, "SHOP/leaf/COPY", "SHOP/ORDERS");
      await story.backUp();
      await publishTo(site, "SHOP/ORDERS", 3);
      await expectCounts(site, { "SHOP/leaf/NEAR": 8, "SHOP/leaf/COPY": 8 });
      await site.wipeHub();
      await story.restore(0, "--yes");
      await publishTo(site, "SHOP/ORDERS", 1);
      await expectCounts(site, { "SHOP/ORDERS": 6, "SHOP/leaf/NEAR": 9, "SHOP/leaf/COPY": 9 });
    });

    it("are merged after their origins if applications have created all of them again", async () => {
      await using story = await SiteStory.start({ version, size, accounts });
      const { site } = story;
      const create = async (messages: number): Promise<void> => {
        await addStream(site, "SHOP/ORDERS", messages, { num_replicas: size });
        await addMirror(site, "AUDIT/COPY", "SHOP/ORDERS");
        await addSourced(site, "AUDIT/ALL", ["SHOP/ORDERS"]);
        await eventually(() => publishTo(site, "AUDIT/ALL", 1));
        await expectCounts(site, { "AUDIT/COPY": messages, "AUDIT/ALL": messages + 1 });
      };
      await create(7);
      await addSourced(site, "AUDIT/LATE", ["SHOP/ORDERS"]);
      await awaitMessages(site, "AUDIT/LATE", 7);
      await story.backUp();
      await site.wipeHub();
      await site.push("SHOP", "AUDIT");
      await create(3);
      assert.match((await story.restore(3, "--dry-run")).stdout, /does not match the backup\n.*--if-exists merge/);
      let acknowledged = 0;
      let isMerging = true;
      const publishing = (async () => {
        for (; isMerging; await sleep(20))
          await publishTo(site, "SHOP/ORDERS", 1).then(
            () => acknowledged++,
            () => {},
          );
      })();
      await story.restore(0, "--yes", "--if-exists", "merge").finally(() => {
        isMerging = false;
        return publishing;
      });
      await publishTo(site, "SHOP/ORDERS", 1);
      const { messages } = (await infoOf(site, "SHOP/ORDERS")).state;
      assert.ok(messages >= 11 + acknowledged, `${messages} messages after ${acknowledged} acknowledgements`);
      const counts = {
        "SHOP/ORDERS": messages,
        "AUDIT/COPY": messages,
        "AUDIT/ALL": messages + 2,
        "AUDIT/LATE": messages,
      };
      await expectCounts(site, counts);
      await story.restore(0, "--yes", "--if-exists", "merge");
      await expectCounts(site, counts);
      for (const [id, { messages: all }] of (await readSite(site)).streams) {
        const payloads = new Set(Array.from({ length: all.length }, (_, at) => all.at(at).payloadHash));
        assert.equal(payloads.size, all.length, `${id} has a message twice`);
      }
    });
  });
}
