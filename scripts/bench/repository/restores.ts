import { rm } from "node:fs/promises";
import { join } from "node:path";
import { type Bench, type BenchCase, type Goals, type Run, sizeOf } from "./bench.ts";
import { Site } from "./site.ts";

export const restoreGoals: Goals = { mebibytes: 256, temporary: 0 };

const onDisk = (bench: Bench): readonly string[] => ["--repository", join(bench.scratch, "repository")];

export const restoreTo = (version: string, times: number): BenchCase => ({
  about: `messages of 0.5 KB, restored to ${version}`,
  size: 1_000_000,
  async run(bench) {
    await using site = await Site.start(bench, version);
    await site.addEvents(bench.size);
    await site.backUp(onDisk(bench));
    await site.compareRestores("restore", onDisk(bench), { ...restoreGoals, times });
  },
});

export const smallStreams: BenchCase = {
  about: "small streams, restored to 2.15",
  size: 1_000,
  async run(bench) {
    await using site = await Site.start(bench, "2.15");
    await site.addSmallStreams(bench.size);
    await site.backUp(onDisk(bench));
    await site.compareRestores("restore", onDisk(bench), { ...restoreGoals, times: 0.5 });
  },
};

export const toCluster: BenchCase = {
  about: "messages of 0.5 KB, restored to three replicas on 2.15",
  size: 1_000_000,
  async run(bench) {
    await using site = await Site.start(bench, "2.15", { isCluster: true });
    await site.addEvents(bench.size);
    await site.backUp(onDisk(bench));
    await site.compareRestores("restore", onDisk(bench), restoreGoals);
  },
};

export const memoryOfBytes: BenchCase = {
  about: "messages of 0.5 KB, restored once to 2.15 and to 2.10",
  size: 10_000_000,
  async run(bench) {
    for (const version of ["2.15", "2.10"]) {
      await using site = await Site.start(bench, version);
      await site.addEvents(bench.size);
      const repository = ["--repository", join(bench.scratch, version)];
      bench.compare(`first backup from ${version}`, [await site.backUp(repository)], [], { mebibytes: 256 });
      bench.compare(`restore to ${version}`, [await site.restore(repository)], [], restoreGoals);
    }
  },
};

export const memoryOfStreams: BenchCase = {
  about: "small streams, restored once to 2.15",
  size: 10_000,
  async run(bench) {
    await using site = await Site.start(bench, "2.15");
    await site.addSmallStreams(bench.size);
    await site.backUp(onDisk(bench));
    bench.compare("restore", [await site.restore(onDisk(bench))], [], restoreGoals);
  },
};

export const firstBackup: BenchCase = {
  about: "messages of 0.5 KB, backed up into a new repository with a password",
  size: 1_000_000,
  async run(bench) {
    for (const version of ["2.15", "2.10"]) {
      await using site = await Site.start(bench, version);
      await site.addEvents(bench.size);
      const [own, peer] = [join(bench.scratch, "repository"), join(bench.scratch, "nats")];
      const ours: Run[] = [];
      const theirs: Run[] = [];
      for (let round = 0; round < bench.rounds; round++) {
        for (const directory of [own, peer]) await rm(directory, { recursive: true, force: true });
        ours.push(await site.backUp(onDisk(bench)));
        theirs.push(await site.backUpByCli(peer));
      }
      // A backup counts only if it restores.
      await site.restore(onDisk(bench));
      bench.compare(`first backup from ${version}`, ours, theirs, { times: 1.3, mebibytes: 256 });
      bench.print("  stored", (await sizeOf(own)).bytes / 2 ** 20, "MiB");
      bench.print("  stored by nats", (await sizeOf(peer)).bytes / 2 ** 20, "MiB");
    }
  },
};
