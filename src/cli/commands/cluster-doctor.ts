import type { Command } from "commander";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { examinationJson } from "../../results/cluster-status-json.ts";
import { groupDigits } from "../../text/text.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositorySource, type BackupSourceFlags, openRecoverySources } from "../options/recovery-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printMessage, printNotice, printText, useColor } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";
import { reportReading } from "./cluster-plan.ts";

interface DoctorFlags extends BackupSourceFlags {
  readonly once?: boolean;
  readonly deep?: boolean;

  readonly ledger?: LedgerChoice;
}

/** With --deep this many messages of a stream are read: enough to find a different replica, not every damaged block. */
const sample = 5_000;

export function registerClusterDoctor(parent: Command): void {
  const command = parent
    .command("doctor")
    .summary("check a cluster for problems and single points of failure")
    .description(
      "Check a cluster for problems and single points of failure. Relight probes the cluster twice, 12 s apart, " +
        "and lists the findings by severity, each with evidence and a suggested fix. It updates the cluster ledger " +
        "and does not modify the cluster.\n\nExit codes: 0 no problems, 3 warnings or critical findings.",
    )
    .addOption(flagOption("once", "probe only once and skip the checks that require two probes"))
    .addOption(flagOption("backups", "also check these account or stream backup directories"))
    .addOption(flagOption("deep"))
    .addOption(jsonOption())
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster doctor --system-context sys\n" +
        "  relight cluster doctor --system-context sys --backups ./all --deep\n" +
        "  relight cluster doctor --system-creds sys.creds --json |\n" +
        "    jq '.findings[] | select(.severity == \"critical\")'\n",
    );
  addLedgerOptions(addRepositorySource(command));
  addSiteOptions(addClusterOptions(command)).action((flags: DoctorFlags) =>
    performCommand(command, {
      call: async ({ signal, use }) => {
        const { examineCluster } = await import("../../cluster/status/read-cluster-status.ts");
        const { blindSpots } = await import("../../cluster/state/blind-spots.ts");
        const { backups, repository, connect } = await openRecoverySources({ command, signal, use }, flags);
        const { examination, clusterState } = await examineCluster({
          connect,
          ledger: flags.ledger,
          once: flags.once ?? false,
          backups: flags.backups && backups,
          repository,
          sample: flags.deep ? sample : undefined,
          signal,
          onWait: (ms) => printMessage(`Probing again in ${Math.ceil(ms / 1000)} s (skip with ${Flag.once}).\n`),
          onNotice: printNotice,
          onReading: reportReading,
          onSample: (messages) =>
            printMessage(`Reading up to ${groupDigits(messages)} messages per stream from every replica.\n`),
        });
        return { examination, clusterState, notSeen: blindSpots(clusterState.later) };
      },
      exitCode: ({ examination: { findings } }) =>
        findings.some(({ severity }) => severity !== "info") ? ExitCode.incomplete : ExitCode.ok,
      renderer: {
        text: async ({ examination, notSeen }) => {
          const { renderFindings } = await import("../output/cluster-findings.ts");
          printText(suggest(renderFindings(examination, notSeen, useColor())));
        },
        json: ({ examination, clusterState, notSeen }) =>
          printJson(examinationJson(examination, notSeen, clusterState)),
      },
    }),
  );
}
