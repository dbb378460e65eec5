import type { Command } from "commander";
import { ignoring } from "../../errors.ts";
import type { ObjectCount } from "../../repository/verify/archived-objects.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { flagOption } from "../options/flag-option.ts";
import { snapshotName } from "../options/moments.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples, type RepositoryFlags, storeOf } from "../options/repository-options.ts";
import { dryRunOption, jsonOption, progressOption } from "../options/shared-options.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import type { DryRunFlags, ProgressFlags } from "../run-command.ts";

interface Flags extends RepositoryFlags, ProgressFlags, DryRunFlags {
  readonly days: number;
}

export function registerThaw(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("thaw")
      .summary("retrieve backups from an archive tier such as S3 Glacier")
      .description(
        "Requests retrieval of objects that were moved to an archive storage tier. Retrieval takes hours, and the provider\n" +
          "charges for it. The command returns immediately. Rerun it to check progress.",
      )
      .argument(
        "[snapshot]",
        "snapshot or point in time to retrieve; requires a key (default: all data)",
        snapshotName,
      ),
  )
    .addOption(flagOption("days"))
    .addOption(dryRunOption("only show how much data would be retrieved"))
    .addOption(progressOption())
    .addOption(jsonOption())
    .addHelpText("after", examples("thaw -r s3://backups/nats --dry-run", "thaw latest -r s3://backups/nats --days 3"));
  command.action((snapshot: string | undefined, { days, dryRun = false, ...flags }: Flags) =>
    performCommand(command, {
      call: async ({ signal, showProgress }) => {
        const { thawObjects } = await import("../../repository/verify/archived-objects.ts");
        const { Repository } = await import("../../repository/repository.ts");
        const { packsNeeded } = await import("../../maintenance/inspect/packs-needed.ts");
        const store = await storeOf(flags);
        // A wrong address must not pass for a repository without archived objects.
        await Repository.readConfig(store).catch(ignoring("OBJECT_ARCHIVED"));
        const packs =
          snapshot === undefined ? undefined : await packsNeeded(await openRepositoryFromFlags(flags), snapshot);
        const progress = showProgress();
        const onProgress = (done: number, total: number): void =>
          progress.update({ label: "objects", phase: "thawing", done, total, counted: true });
        const thaw = await thawObjects(store, { days, packs, dryRun, signal, onProgress });
        return { ready: thaw.begun.objects + thaw.thawing.objects === 0, ...thaw };
      },
      renderer: {
        text: ({ ready, begun, thawing }) => {
          if (ready) {
            printText("Nothing to thaw. The backups are readable.\n");
            return;
          }
          printText(
            `${dryRun ? "Would thaw" : "Started thawing"}: ${sizeOf(begun)}\nStill thawing: ${sizeOf(thawing)}\n`,
          );
          if (!dryRun)
            printText("Retrieval from archive storage can take several hours. Rerun this command to check progress.\n");
        },
        json: (thaw, exitCode) => printSummary("thaw", exitCode, { dry_run: dryRun, ...thaw }),
      },
    }),
  );
}

const sizeOf = ({ objects, bytes }: ObjectCount): string => `${countText(objects, "object")}, ${formatBytes(bytes)}`;
