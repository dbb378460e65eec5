// The S3 server of these cases runs in this process, so that it can count and delay the requests.
import { setTimeout as sleep } from "node:timers/promises";
import { ObjectReader } from "../../../src/repository/packs/sealed-object.ts";
import { Repository } from "../../../src/repository/repository.ts";
import { s3Store } from "../../../src/repository/store/s3/s3-store.ts";
import { UnrulyS3 } from "../../../test/support/unruly-s3.ts";
import { type BenchCase, password } from "./bench.ts";
import { restoreGoals } from "./restores.ts";
import { Site } from "./site.ts";

const flagsOf = (s3: UnrulyS3): readonly string[] => [
  "--repository",
  `s3://${s3.bucket}`,
  "--s3-endpoint",
  s3.endpoint,
];

export const fromS3: BenchCase = {
  about: "messages of 0.5 KB, then a thousandth as many small streams, from S3 with 30 ms for each request",
  size: 1_000_000,
  async run(bench) {
    for (const what of ["one stream", "small streams"]) {
      await using s3 = await UnrulyS3.start();
      await using site = await Site.start(bench, "2.15");
      await (what === "one stream" ? site.addEvents(bench.size) : site.addSmallStreams(Math.ceil(bench.size / 1000)));
      await site.backUp(flagsOf(s3));
      s3.requests.length = 0;
      s3.fault = () => sleep(30, undefined);
      await site.compareRestores(`restore of ${what}`, flagsOf(s3), restoreGoals);
      bench.print("  to the store", s3.requests.length / bench.rounds, "requests");
    }
  },
};

export const noDownload: BenchCase = {
  about: "messages of 0.5 KB, and the bytes of them that a restore reads when it sends none",
  size: 200_000,
  async run(bench) {
    await using s3 = await UnrulyS3.start();
    await using site = await Site.start(bench, "2.15");
    await site.addEvents(bench.size);
    await site.backUp(flagsOf(s3));
    const packs = await messagePacks(s3);
    const restore = async (what: string, flags: readonly string[], code = 0): Promise<void> => {
      s3.requests.length = 0;
      const run = await bench.relight(["restore", "latest", ...flags, ...flagsOf(s3), "--server", site.url], { code });
      if (code !== 0 && !/exists/.test(run.said)) throw new Error(`the restore failed for another reason: ${run.said}`);
      bench.print(`${what}: messages read`, bytesRead(s3, packs), "bytes", 0);
      bench.print("  time", run.seconds, "s");
      bench.print("  temporary space", run.temporary, "bytes", 0);
    };
    await restore("--if-exists skip", ["--if-exists", "skip"]);
    await restore("already exists", [], 1);
    await site.deleteStreams();
    await restore("--dry-run", ["--dry-run"]);
  },
};

/** The packs that the catalogue's key does not open, with their sizes. */
export async function messagePacks(s3: UnrulyS3): Promise<ReadonlyMap<string, number>> {
  const { keyRing } = await Repository.open(s3Store(`s3://${s3.bucket}`, { endpoint: s3.endpoint }), { password });
  const packs = new Map<string, number>();
  for (const [name, { bytes }] of s3.objects) {
    if (!name.startsWith("packs/")) continue;
    await ObjectReader.open(name, bytes, keyRing.keys.catalogue).catch(() => packs.set(name, bytes.length));
  }
  if (packs.size === 0) throw new Error("the repository has no pack of messages");
  return packs;
}

function bytesRead(s3: UnrulyS3, packs: ReadonlyMap<string, number>): number {
  let sum = 0;
  for (const { method, key, headers } of s3.requests) {
    const size = method === "GET" ? packs.get(key) : undefined;
    if (size === undefined) continue;
    const [, from = 0, to = size] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? "") ?? [];
    sum += Math.min(size, Number(to) + 1) - Number(from);
  }
  return sum;
}
