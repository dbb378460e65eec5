// For an encrypted backup with history, users would run the `nats` CLI and then restic. These cases compare with both.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { type Bench, type BenchCase, middle, type Ratio, type Run, sizeOf } from "./bench.ts";
import { restoreGoals } from "./restores.ts";
import { SeparateHost } from "./separate-host.ts";
import { type DataKind, Site } from "./site.ts";

/** The most that each job may take, as a multiple of the CLI and restic. */
type RatioGoals = Partial<Record<"backup" | "next" | "restore", number>>;

/** The rounds of one job. */
interface Turns {
  readonly ours: Run[];
  readonly released: Run[];
  readonly floor: Run[];
  readonly cli: Run[];
  readonly restic: Run[];
}

const noTurns = (): Turns => ({ ours: [], released: [], floor: [], cli: [], restic: [] });

/** A build of Relight, with a repository of its own. */
interface Build {
  readonly name: "ours" | "released";
  readonly repository: readonly string[];
  readonly program?: string;
}

/** The builds alternate in going first, so that their order favours neither. */
function buildsOf({ release, scratch }: Bench, directory: string, round = 0): readonly Build[] {
  const ours: Build = { name: "ours", repository: ["--repository", join(scratch, directory)] };
  if (!release) return [ours];
  const released: Build = {
    name: "released",
    repository: ["--repository", join(scratch, `${directory}-released`)],
    program: release.program,
  };
  return round % 2 === 0 ? [released, ours] : [ours, released];
}

export const besideRestic = (version: string, size: number, goals: RatioGoals, kind: DataKind = "json"): BenchCase => ({
  about: `${kind} messages of 0.5 KB on ${version}, backed up and restored`,
  size,
  async run(bench) {
    await warmUp(bench, version);
    using host = bench.isLoopback ? undefined : new SeparateHost();
    await using site = await (host ? Site.startOn(host, bench, version) : Site.start(bench, version));
    await site.addEvents(bench.size, kind);
    const at = (name: string): string => join(bench.scratch, name);
    const remove = (name: string): Promise<void> => rm(at(name), { recursive: true, force: true });
    const restic = (...args: string[]): Promise<Run> => bench.restic(["--repo", at("restic"), ...args]);
    const names = ["relight", "nats", "restic"];
    const ownRepository = ["--repository", at("relight")];

    const backups = noTurns();
    for (let round = 0; round < bench.rounds; round++) {
      await Promise.all([...names, "relight-released"].map(remove));
      for (const { name, repository, program } of buildsOf(bench, "relight", round))
        backups[name].push(await site.backUp(repository, program));
      backups.floor.push(await site.runFloor("backup", ownRepository));
      backups.cli.push(await site.backUpByCli(at("nats")));
      await restic("init");
      backups.restic.push(await restic("backup", at("nats")));
    }
    bench.compare("first backup", backups.ours, backups.cli, { mebibytes: 256 });
    report(bench, `first backup, ${version}, ${kind}`, backups, goals.backup);
    for (const name of names) bench.print(`  stored by ${name}`, (await sizeOf(at(name))).bytes / 2 ** 20, "MiB");

    const restores = noTurns();
    for (let round = 0; round < bench.rounds; round++) {
      for (const { name, repository, program } of buildsOf(bench, "relight", round))
        restores[name].push(await site.restore(repository, program));
      restores.floor.push(await site.runFloor("restore", ownRepository));
      await remove("nats");
      restores.restic.push(await restic("restore", `latest:${at("nats")}`, "--target", at("nats")));
      restores.cli.push(await site.restoreByCli(at("nats")));
    }
    bench.compare("restore", restores.ours, restores.cli, { ...restoreGoals, mebibytes: 200 });
    report(bench, `restore, ${version}, ${kind}`, restores, goals.restore);

    // The restores have made the stream anew, which the first backup after them has to find out.
    for (const { repository, program } of buildsOf(bench, "relight")) await site.backUpAgain(repository, program);
    const nexts = noTurns();
    for (let round = 0; round < bench.rounds; round++) {
      await site.addToEvents(Math.ceil(bench.size / 100), round + 2, kind);
      for (const { name, repository, program } of buildsOf(bench, "relight", round))
        nexts[name].push(await site.backUpAgain(repository, program));
      await remove("nats");
      nexts.cli.push(await site.backUpByCli(at("nats")));
      nexts.restic.push(await restic("backup", at("nats")));
    }
    bench.compare("next backup, with 1 % more", nexts.ours, nexts.cli, { mebibytes: 256 });
    report(bench, `next backup, ${version}, ${kind}`, nexts, goals.next);
  },
});

/** Fills the cache of compiled code, as any host's first runs do. */
async function warmUp(bench: Bench, version: string): Promise<void> {
  for (const { repository, program } of buildsOf(bench, "first-runs")) {
    await using site = await Site.start(bench, version);
    await site.addEvents(10_000);
    await site.backUp(repository, program);
    await site.addToEvents(10_000, 2);
    await site.backUpAgain(repository, program);
    for (let run = 0; run < 2; run++) await site.restore(repository, program);
  }
}

function report(
  bench: Bench,
  job: string,
  { ours, released, floor, cli, restic }: Turns,
  goal: number | undefined,
): void {
  const own = middle(ours, "seconds");
  const peer = middle(cli, "seconds");
  const second = middle(restic, "seconds");
  bench.print("  restic", second, "s");
  if (floor.length > 0) bench.print("  the floor", middle(floor, "seconds"), "s");
  const what = `${job}, ${bench.size / 1e6} M`;
  const server = middle(ours, "serverCpu") / middle(cli, "serverCpu");
  bench.ratios.push(
    { what, beside: "the CLI and restic", ratio: own / (peer + second), goal },
    { what: "", beside: "the CLI alone", ratio: own / peer },
    { what: "  the server's processor time", beside: "the CLI alone", ratio: server },
  );
  const besidePair = (who: string, runs: readonly Run[]): Ratio => ({
    what: `  ${who}`,
    beside: "the CLI and restic",
    ratio: middle(runs, "seconds") / (peer + second),
  });
  if (floor.length > 0) bench.ratios.push(besidePair("the floor", floor));
  if (!bench.release) return;
  const beside = bench.release.commit;
  bench.ratios.push(
    besidePair(beside, released),
    { what: "  wall time", beside, ratio: own / middle(released, "seconds") },
    { what: "  processor time", beside, ratio: middle(ours, "cpu") / middle(released, "cpu") },
  );
}
