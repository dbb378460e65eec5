// What a command costs before it has any real work, beside a release: 1.0.0 unless another is named.
import { join } from "node:path";
import { type BenchCase, middle, type Release, type Run, type RunOptions } from "./bench.ts";
import { Site } from "./site.ts";

const usualRelease = "0e67dc98";
/** These runs fill the code cache, and are not counted. */
const warmUps = 2;

export const smallCommands: BenchCase = {
  about: "messages: status and a restore, beside a release",
  size: 20,
  release: usualRelease,
  async run(bench) {
    const { commit: release, program } = bench.release as Release;
    const builds: readonly RunOptions[] = [{ program }, {}];
    await using site = await Site.start(bench, "2.15");
    await site.addEvents(bench.size);
    const repository = ["--repository", join(bench.scratch, "repository")];
    const server = ["--server", site.url];
    for (const words of [["init"], ["backup", ...server]]) await bench.relight([...words, ...repository], builds[0]);

    for (const words of [["status"], ["restore", "latest", ...server]]) {
      const runs = builds.map((): Run[] => []);
      for (let round = 0; round < warmUps + 3 * bench.rounds; round++) {
        // The builds alternate in going first, so that their order favours neither.
        for (const index of round % 2 === 0 ? [0, 1] : [1, 0]) {
          if (words[0] === "restore") await site.deleteStreams();
          const run = await bench.relight([...words, ...repository], builds[index]);
          if (round >= warmUps) runs[index]?.push(run);
        }
      }
      const [before = [], now = []] = runs;
      bench.compare(`${words[0]}, ${release}`, before, []);
      bench.compare(`${words[0]}, now`, now, []);
      const ratio = (of: "cpu" | "seconds"): number => middle(now, of) / middle(before, of);
      bench.ratios.push(
        {
          what: `${words[0]}, processor time`,
          beside: release,
          ratio: ratio("cpu"),
          goal: release === usualRelease ? 0.65 : undefined,
        },
        { what: "  wall time", beside: release, ratio: ratio("seconds") },
      );
    }
  },
};
