// The commands that read all snapshots, beside restic's, in a directory and in a bucket.
import { readdir, readFile, rm } from "node:fs/promises";
import { join, relative } from "node:path";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { inParallel } from "../../../src/system/in-parallel.ts";
import { smallStream } from "../../../test/support/fill-account.ts";
import { findS3Server } from "../../../test/support/find-s3-server.ts";
import { S3Server } from "../../../test/support/s3-server.ts";
import { TcpProxy } from "../../../test/support/tcp-proxy.ts";
import { type Bench, type BenchCase, middle, type Run } from "./bench.ts";
import { fillRelight, fillRestic, shapeOf } from "./many-snapshots.ts";

/** Relight's words, and restic's for the same job. */
const jobs: readonly (readonly [ours: string, theirs: string])[] = [
  ["snapshots", "snapshots"],
  ["stats", "stats --mode raw-data"],
  [`find ${smallStream(0)} --limit 1`, `find ${smallStream(0)}`],
  ["verify", "check"],
  ["forget --keep-last 100000", "forget --keep-last 100000"],
  ["prune --dry-run", "prune --dry-run"],
];

interface Comparison {
  /** The flags that name each repository. */
  readonly ours: readonly string[];
  readonly theirs: string;
  readonly time: "cpu" | "seconds";
  readonly goal: number;
  readonly copyGoal: number;
  readonly hasCache: boolean;
}

export const catalogue: BenchCase = {
  about: "snapshots in a directory: the CPU time of the commands that read them",
  size: 3_000,
  async run(bench) {
    const [ours, theirs] = await fillBoth(bench);
    await compare(bench, { ours: ["--repository", ours], theirs, time: "cpu", goal: 2, copyGoal: 1.5, hasCache: true });
  },
};

export const farCatalogue: BenchCase = {
  about: "snapshots in a bucket 20 ms away: the wall time of the commands that read them, without a cache",
  size: 1_000,
  async run(bench) {
    await using s3 = await S3Server.start(findS3Server());
    const [ours, theirs] = await Array.fromAsync(await fillBoth(bench), (directory) => upload(s3, directory));
    await using proxy = await TcpProxy.start({ targetPort: Number(new URL(s3.endpoint).port), delayMs: 10 });
    const endpoint = `http://127.0.0.1:${proxy.port}`;
    await compare(bench, {
      ours: ["--repository", `s3://${ours}`, "--s3-endpoint", endpoint],
      theirs: `s3:${endpoint}/${theirs}`,
      time: "seconds",
      goal: 0.5,
      copyGoal: 0.5,
      hasCache: false,
    });
  },
};

export const wideCatalogue: BenchCase = {
  about: "snapshots of 1,000 streams each",
  size: 3_000,
  async run(bench) {
    const directory = join(bench.scratch, "relight");
    await fillRelight(bench, directory, shapeOf(bench.size, { streams: 1_000, maxBackups: 12 }));
    for (const [words] of jobs) {
      const args = [...words.split(" "), "--repository", directory];
      const runs = await Array.fromAsync({ length: bench.rounds }, () => bench.relight(args));
      bench.compare(args[0] as string, runs, [], { seconds: words === "stats" ? 5 : undefined });
    }
  },
};

async function fillBoth(bench: Bench): Promise<readonly [ours: string, theirs: string]> {
  const directories = [join(bench.scratch, "relight"), join(bench.scratch, "restic")] as const;
  const shape = shapeOf(bench.size);
  console.log(`${shape.snapshots} snapshots, of which ${shape.backups} are real backups`);
  await Promise.all([fillRelight(bench, directories[0], shape), fillRestic(bench, directories[1], shape)]);
  return directories;
}

/** Returns the name of the new bucket. */
async function upload(s3: S3Server, directory: string): Promise<string> {
  const Bucket = await s3.makeBucket();
  const files = (await readdir(directory, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile());
  await inParallel(files, 8, async ({ parentPath, name }) => {
    const path = join(parentPath, name);
    await s3.client.send(new PutObjectCommand({ Bucket, Key: relative(directory, path), Body: await readFile(path) }));
  });
  return Bucket;
}

async function compare(bench: Bench, { ours, theirs, time, goal, copyGoal, hasCache }: Comparison): Promise<void> {
  const relight = async (...args: string[]): Promise<Run> => {
    if (!hasCache) await rm(join(bench.cache, "data-keys"), { recursive: true, force: true });
    return await bench.relight([...args, ...ours]);
  };
  const restic = (...args: string[]): Promise<Run> => bench.restic(args, { hasCache });
  const inTurns = async (
    what: string,
    maxRatio: number,
    round: () => Promise<readonly [Run, Run]>,
    length = bench.rounds,
  ): Promise<void> => {
    const rounds = await Array.fromAsync({ length }, round);
    const [own, peer] = [rounds.map(([run]) => run), rounds.map(([, run]) => run)];
    bench.compare(what, own, []);
    bench.print(`  restic's ${time === "cpu" ? "processor" : "wall"} time`, middle(peer, time), "s");
    bench.ratios.push({ what, beside: "restic", ratio: middle(own, time) / middle(peer, time), goal: maxRatio });
  };
  for (const [ownWords, peerWords] of jobs) {
    await inTurns(ownWords.split(" ")[0] as string, goal, async () => [
      await relight(...ownWords.split(" ")),
      await restic(...peerWords.split(" "), "--repo", theirs),
    ]);
  }
  const ownCopy = join(bench.scratch, "relight-copy");
  const peerCopy = join(bench.scratch, "restic-copy");
  await inTurns("first copy", copyGoal, async () => {
    for (const directory of [ownCopy, peerCopy]) await rm(directory, { recursive: true, force: true });
    await bench.relight(["init", "--repository", ownCopy]);
    await restic("init", "--repo", peerCopy);
    return [await relight("copy", "--to", ownCopy), await restic("copy", "--from-repo", theirs, "--repo", peerCopy)];
  });
  // It leaves nothing for another round.
  const forget = ["forget", "--keep-last", "10"];
  await inTurns(
    "forget of all but 10",
    goal,
    async () => [await relight(...forget), await restic(...forget, "--group-by", "", "--repo", theirs)],
    1,
  );
}
