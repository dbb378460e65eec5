import { type Command, InvalidArgumentError } from "commander";
import { ExitCode, ignoring } from "../../errors.ts";
import type { ObjectCount } from "../../repository/verify/archived-objects.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { snapshotName } from "../options/moments.ts";
import {
  addRepositoryOptions,
  examples,
  openRepository,
  type RepositoryFlags,
  storeOf,
} from "../options/repository-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { type DryRunFlags, type ProgressFlags, runCommand, showProgress } from "../run-command.ts";

interface Flags extends RepositoryFlags, ProgressFlags, DryRunFlags {
  readonly days: number;
}

export function registerThaw(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("thaw")
      .summary("make archived backups readable, as from Glacier")
      .description(
        "Asks the store to make objects readable that it has moved to an archive tier. That takes hours, and the provider\n" +
          "charges for it. The command does not wait: run it again to see how far the store is.",
      )
      .argument(
        "[snapshot]",
        "thaw only what this snapshot or time needs; default: everything, which needs no key",
        snapshotName,
      ),
  )
    .option("--days <number>", "how long the objects stay readable", parseDays, 7)
    .option("--dry-run", "say how much would be thawed; change nothing")
    .option("--no-progress", "log lines instead of a progress bar")
    .option("--json", "one JSON document on stdout")
    .addHelpText("after", examples("thaw -r s3://backups/nats --dry-run", "thaw latest -r s3://backups/nats --days 3"));
  command.action(async (snapshot: string | undefined, flags: Flags) => {
    await runCommand(command, {}, async ({ signal }) => {
      const { thawObjects } = await import("../../repository/verify/archived-objects.ts");
      const { Repository } = await import("../../repository/repository.ts");
      const { days, dryRun = false } = flags;
      const store = await storeOf(flags);
      // A wrong address must not pass for a repository without archived objects.
      await Repository.readConfig(store).catch(ignoring("OBJECT_ARCHIVED"));
      const packs = snapshot === undefined ? undefined : await packsFor(snapshot, flags);
      using progress = showProgress(flags);
      const result = await thawObjects(store, {
        days,
        packs,
        dryRun,
        signal,
        onProgress: (done, total) =>
          progress.update({ label: "objects", phase: "thawing", done, total, counted: true }),
      });
      progress.clear();
      const { begun, thawing } = result;
      const isReady = begun.objects + thawing.objects === 0;
      if (flags.json) printSummary("thaw", ExitCode.ok, { dry_run: dryRun, ready: isReady, ...result });
      else if (isReady) printText("Nothing waits to be thawed. The backups can be read.\n");
      else {
        printText(`${dryRun ? "Would thaw" : "Began to thaw"}: ${sizeOf(begun)}\nStill thawing: ${sizeOf(thawing)}\n`);
        if (!dryRun) printText("A thaw takes hours. Run this command again to see whether it has ended.\n");
      }
      return ExitCode.ok;
    });
  });
}

const sizeOf = ({ objects, bytes }: ObjectCount): string => `${countText(objects, "object")}, ${formatBytes(bytes)}`;

/** A time between two backups needs both. */
async function packsFor(snapshot: string, flags: Flags): Promise<ReadonlySet<string>> {
  const { statesOf } = await import("../../source/choose-state.ts");
  const { packsOf } = await import("../../repository/snapshots/snapshot.ts");
  const states = await statesOf(await openRepository(flags), { snapshot });
  return packsOf({ streams: [...states.values()].flatMap(({ entry, next }) => (next ? [entry, next] : [entry])) });
}

function parseDays(text: string): number {
  if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
  throw new InvalidArgumentError(`"${text}" is not a number of days, such as 7.`);
}
