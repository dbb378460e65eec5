import type { Command } from "commander";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { clusterStatusJson } from "../../results/cluster-status-json.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { addRepositorySource, type BackupSourceFlags, openBackupSources } from "../options/recovery-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printMessage, printNotice, printText, useColor } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";
import { connectCluster } from "../run-command.ts";

interface StatusFlags extends BackupSourceFlags {
  readonly explain?: boolean;
  readonly once?: boolean;
  readonly all?: boolean;
  readonly ledger?: LedgerChoice;
}

export function registerClusterStatus(parent: Command): void {
  const command = parent
    .command("status")
    .summary("show the health of servers, streams and the meta group")
    .description(
      "Shows the health of the servers, the streams and the meta group, and lists anything that could not " +
        "be checked. If there is a problem, the cluster is checked again after 12 s, because NATS takes 10 s " +
        "to detect a failed server. The output then shows any data loss and the next steps. Specify your " +
        "backups to get the same advice as from `relight cluster plan` and the agent's alarms.\n\n" +
        "The cluster is not modified. Its state is saved in the cluster ledger for use in a later recovery.\n\n" +
        "Exits with code 0 if the cluster is healthy, and with code 3 otherwise.",
    )
    .addOption(flagOption("once"))
    .addOption(flagOption("all"))
    .addOption(flagOption("explain"))
    .addOption(flagOption("backups"))
    .addOption(jsonOption("print the full cluster state as JSON"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster status --system-context sys\n" +
        "  relight cluster status --context orders --system-creds sys.creds --once\n" +
        "  relight cluster status --system-context sys --json |\n" +
        "    jq '.streams[] | select(.light != \"green\")'\n",
    );
  addLedgerOptions(addRepositorySource(command));
  addSiteOptions(addClusterOptions(command)).action((flags: StatusFlags) => {
    const { ledger, once = false, all = false, explain = false } = flags;
    return performCommand(command, {
      call: async ({ signal }) => {
        const { readClusterStatus } = await import("../../cluster/status/read-cluster-status.ts");
        return await readClusterStatus({
          connect: () => connectCluster(command, signal),
          openBackups: (session) => openBackupSources({ signal }, flags, () => session, { isOptional: true }),
          ledger,
          once,
          signal,
          onWait: (ms) =>
            printMessage(`Problem detected. Checking again in ${Math.ceil(ms / 1000)} s (skip with ${Flag.once}).\n`),
          onNotice: printNotice,
        });
      },
      exitCode: ({ status }) => (status.light === "green" ? ExitCode.ok : ExitCode.incomplete),
      renderer: {
        text: async ({ status, clusterState, advice }) => {
          const { renderClusterStatus } = await import("../output/cluster-status.ts");
          printText(suggest(renderClusterStatus(status, clusterState, { all, explain, advice, color: useColor() })));
        },
        json: ({ status, clusterState }) => printJson(clusterStatusJson(status, clusterState)),
      },
    });
  });
}
