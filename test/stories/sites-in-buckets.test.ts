import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { openStore } from "../../src/repository/store/store-kinds.ts";
import { runRelight } from "../support/relight-process.ts";
import { numbered, type Place, read, SharedRepository, write } from "../support/sites.ts";
import { UnrulyS3 } from "../support/unruly-s3.ts";

describe("two sites in a bucket with locks", () => {
  it("ST-7: a prune locks what its own site needs, and the bucket as it was has both", async () => {
    await using s3 = await UnrulyS3.start();
    await using shared = await SharedRepository.start();
    s3.amazon.lockedDays = 1;
    const address = `s3://${s3.bucket}/nats`;
    const run = async (code: number, words: string, at?: Place): Promise<string> => {
      const where = ["-r", address, "--s3-endpoint", s3.endpoint, ...(at ? ["-s", at.url] : [])];
      const { stdout, stderr, ...ended } = await runRelight(shared.directory, [...words.split(" "), ...where]);
      assert.equal(ended.code, code, `${words}\n${stdout}${stderr}`);
      return stdout + stderr;
    };
    await run(0, "init --no-encryption");
    const eu = await shared.place("eu");
    const us = await shared.place("us");
    for (const [place, text] of [
      [eu, "eu"],
      [us, "us"],
    ] as const) {
      await write(place.url, numbered(text, 5));
      await run(0, "backup", place);
    }

    s3.amazon.lockedDays = 30;
    await run(0, "prune --site us");
    const isRenewed = (prefix: string): readonly boolean[] => [
      ...new Set(
        [...s3.objects].flatMap(([key, { lockedUntil }]) =>
          key.startsWith(`nats/${prefix}`) ? Number(lockedUntil) > Date.now() + 2 * 86_400_000 : [],
        ),
      ),
    ];
    assert.deepEqual(["site-2/packs/", "site-2/snapshots/2", "site-list/", "keys/"].flatMap(isRenewed), [
      true,
      true,
      true,
      true,
    ]);
    assert.deepEqual(["packs/", "snapshots/2"].flatMap(isRenewed), [false, false]);

    const [key, pack] = [...s3.objects].find(([name]) => name.includes("site-2/packs/")) ?? assert.fail();
    const versions = s3.amazon.versions.get(key) ?? [];
    const planted = { ...pack, id: "planted", bytes: Buffer.from("overwritten") };
    s3.objects.set(key, planted);
    s3.amazon.versions.set(key, [...versions, planted]);
    assert.match(await run(13, "verify"), /DAMAGED {2}site-2\/packs\/\w+: .*version/);

    // The store tells whole seconds.
    await sleep(1_100);
    const before = new Date().toISOString();
    await sleep(1_100);
    const store = await openStore(address, { s3Endpoint: s3.endpoint });
    for (const { name } of await store.list("")) await store.delete(name);
    await us.restart({ emptyDisk: true });
    await run(10, "restore latest", us);
    assert.match(await run(0, `restore latest --as-of ${before}`, us), /\(site us\)\. Using the backups of this site/);
    assert.deepEqual(await read(us.url), numbered("us", 5));
  });
});
