import { join } from "node:path";
import type { Bench, BenchCase, Goals } from "./bench.ts";
import { Site } from "./site.ts";

export const restoreGoals: Goals = { mebibytes: 256, temporary: 0 };

const onDisk = (bench: Bench): readonly string[] => ["--repository", join(bench.scratch, "repository")];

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

export const toFarServer: BenchCase = {
  about: "messages of 0.5 KB, restored to 2.14 over 1 Gbit/s with a round trip of 10 ms",
  size: 1_000_000,
  async run(bench) {
    await using site = await Site.start(bench, "2.14");
    await site.addEvents(bench.size);
    await site.backUp(onDisk(bench));
    await site.useLink({ delayMs: 5, bytesPerSecond: 125e6 });
    const runs = await Array.fromAsync({ length: bench.rounds }, () => site.restore(onDisk(bench)));
    bench.compare("restore", runs, [], restoreGoals);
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
