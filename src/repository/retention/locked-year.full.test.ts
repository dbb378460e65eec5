import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  assertBounded,
  heapBytes,
  type LockedDay,
  lockedBuckets,
  playDays,
} from "../../../test/support/locked-days.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { Repository } from "../repository.ts";
import { s3Store } from "../store/s3/s3-store.ts";
import { verifyRepository } from "../verify/verify-repository.ts";
import { pruneRepository } from "./prune.ts";

const mebibyte = 1024 * 1024;

describe("daily backups and prunes, with locks of 30 days", () => {
  for (const [at, [name, start]] of Object.entries(lockedBuckets).entries()) {
    // A day takes a second, and the figures stop growing after 40. So only the first bucket plays the whole year.
    const [settled, last] = at === 0 ? [180, 365] : [90, 130];
    it(`has bounded requests, memory and size over ${last} days in ${name}`, async (context) => {
      await using bucket = await start(30);
      const days: LockedDay[] = [];
      const heaps: number[] = [];
      for await (const day of playDays(context, bucket, { days: last, last: 7 })) {
        if ([settled, last].includes(days.push(day))) heaps.push(heapBytes() / mebibyte);
      }
      console.log(
        name,
        JSON.stringify({ settled: days[settled - 1], last: days.at(-1), heapMiB: heaps.map(Math.round) }),
      );
      assertBounded(days.slice(settled - 40, settled), days.slice(settled));
      assert.ok(Number(heaps[1]) - Number(heaps[0]) < 10, `the heap has grown: ${heaps} MiB`);
    });
  }
});

it("a prune and a verification hold none of 330,000 old versions", async () => {
  await using server = await UnrulyS3.start();
  server.amazon.lockedDays = 30;
  const repository = await Repository.init(s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint }), undefined);
  await repository.store.put("logs/20200101T000000.000Z-00000000-0000000000", Buffer.from("log"));
  const heaps: number[] = [];
  server.fault = ({ query }) => {
    if (!query.has("versions") || query.get("prefix") !== "logs/") return undefined;
    const page = Number(query.get("version-id-marker") ?? 0);
    if (page === 30 || page === 329) heaps.push(heapBytes() / mebibyte);
    const entries = Array.from({ length: 500 }, (_, at) => {
      const key = `logs/20260101T000000.000Z-00000000-${String(500 * page + at).padStart(10, "0")}`;
      const facts = `<Key>${key}</Key><LastModified>2026-01-01T00:00:00Z</LastModified>`;
      const marker = `<DeleteMarker>${facts}<VersionId>marker-of-${key}</VersionId><IsLatest>true</IsLatest></DeleteMarker>`;
      return `${marker}<Version>${facts}<VersionId>version-of-${key}</VersionId><Size>9</Size></Version>`;
    });
    const next = `<NextKeyMarker>logs/</NextKeyMarker><NextVersionIdMarker>${page + 1}</NextVersionIdMarker>`;
    const body = `<ListVersionsResult><IsTruncated>${page < 329}</IsTruncated>${next}${entries.join("")}</ListVersionsResult>`;
    return { status: 200, headers: { "content-type": "application/xml" }, body };
  };
  await pruneRepository(repository, { graceMs: 0 });
  await verifyRepository(repository, { share: 0 });
  console.log("heap in MiB after 30,000 and 329,000 versions:", heaps.map(Math.round));
  assert.equal(heaps.length, 4);
  assert.ok(Math.max(...heaps) - Math.min(...heaps) < 10);
});
