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
    .summary("show which streams have lost a replica, their quorum or everything")
    .description(
      "Shows the state of the streams, the servers and the meta group, and says what it could not see. When something is wrong it\n" +
        "says what is lost and what to do next; with the backups, that is the same as in the plan and in the agent's alarm.\n" +
        "Before it gives that advice, it looks again after 12 s, since a cluster needs 10 s to miss a server.\n" +
        "It changes nothing in the cluster, and remembers what it saw: a later recovery needs that.\n" +
        "Exit code 0: all is well; 3: something is wrong.",
    )
    .addOption(flagOption("once"))
    .addOption(flagOption("all"))
    .addOption(flagOption("explain"))
    .addOption(flagOption("backups"))
    .addOption(jsonOption("one JSON document on stdout, with the whole cluster state"))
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
            printMessage(`Something is wrong; looking again in ${Math.ceil(ms / 1000)} s (not with ${Flag.once}).\n`),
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
