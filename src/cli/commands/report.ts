import { rm } from "node:fs/promises";
import type { Command } from "commander";
import { ExitCode, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { PeriodReport } from "../../maintenance/report/period-report.ts";
import { readOnlyStore } from "../../repository/store/guarded-store.ts";
import { reportJson } from "../../results/report-json.ts";
import { fileSystemError } from "../../system/files/file-system-error.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { addFlags, flagOption } from "../options/flag-option.ts";
import { checkPeriod, type HistoryFlags, streamFilter, streamFilterHelp } from "../options/history-options.ts";
import { openRepositoryFromFlags } from "../options/open-sites.ts";
import { addRepositoryOptions, examples } from "../options/repository-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { warnOfUnreadable } from "../output/log-report.ts";
import { renderPeriodReport } from "../output/period-report.ts";
import { printSummary, printText } from "../output/print-text.ts";
import { shownNames } from "../output/shown-names.ts";
import { performCommand } from "../perform-command.ts";
import { tool } from "../version.ts";

interface Flags extends HistoryFlags {
  readonly html?: string;
  readonly force?: boolean;
}

export function registerReport(parent: Command): void {
  const command = addRepositoryOptions(
    parent
      .command("report")
      .summary("show whether backups met their targets in a period")
      .description(
        "Shows for each stream whether it was within its RPO, its gaps, accidents and drills, and how far each copy was\n" +
          "behind. The records outlive the snapshots, for 400 days. A time without evidence is unknown, never met.",
      ),
  ).addOption(flagOption("since", "start of the period, e.g. 90d or 2027-01-01 (default: 30 days before its end)"));
  addFlags(command, ["until", "html"])
    .addOption(flagOption("force", "overwrite the HTML file"))
    .addOption(flagOption("stream", streamFilterHelp))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      examples("report --since 30d", "report --since 2027-01-01 --until 2027-02-01 --html january.html") +
        "\nExit codes: 0 all targets met, 3 a target was missed or is unknown, 10 repository not found, 12 wrong password.\n",
    );
  command.action((flags: Flags) =>
    // The exit code matters also to somebody who reads only the first lines, so this does not end with its reader.
    performCommand(command, {
      validate: () => checkPeriod(flags),
      call: async (): Promise<PeriodReport> => {
        const { readPeriodReport } = await import("../../maintenance/report/read-report.ts");
        const { since, until, fileTargets, stream } = flags;
        const report = await readPeriodReport(await openRepositoryFromFlags(flags, { wrap: readOnlyStore }), {
          since,
          until,
          fileTargets,
          select: stream && ((known) => known.filter(streamFilter(stream, known))),
        });
        if (flags.html !== undefined) await writeHtml(flags.html, report, flags);
        return report;
      },
      exitCode: ({ verdict }) => (verdict === "met" ? ExitCode.ok : ExitCode.incomplete),
      renderer: {
        text: (report) => printText(renderPeriodReport(report) + (flags.html ? `\nWrote ${flags.html}\n` : "")),
        json: (report, exitCode) => printSummary("report", exitCode, reportJson(report, shownNames())),
        remarks: ({ unreadable }) => warnOfUnreadable(unreadable),
      },
    }),
  );
}

/** Throws USAGE if the file exists, and FILE_SYSTEM. */
async function writeHtml(path: string, report: PeriodReport, { force }: Flags): Promise<void> {
  const { renderReportHtml } = await import("../../maintenance/report/report-html.ts");
  const content = renderReportHtml(report, { names: shownNames(), tool });
  if (force)
    await rm(path, { force: true }).catch((error: unknown) =>
      Promise.reject(fileSystemError(`cannot replace ${path}`, error)),
    );
  if (await writePrivate(path, content)) return;
  throw new RelightError("USAGE", `${path} already exists`, {
    hint: `Choose another name, or pass ${Flag.force} to overwrite the file.`,
  });
}
