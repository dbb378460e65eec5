import type { Command } from "commander";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import { ExitCode } from "../../errors.ts";
import { clusterStatusJson } from "../../results/cluster-status-json.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printMessage, printNotice, printText, useColor } from "../output/print-text.ts";
import { suggestForSite } from "../output/suggest.ts";
import { connectCluster, runCommand } from "../run-command.ts";

interface StatusFlags {
  readonly once?: boolean;
  readonly all?: boolean;
  readonly ledger?: LedgerChoice;
  readonly json?: boolean;
}

export function registerClusterStatus(parent: Command): void {
  const command = parent
    .command("status")
    .summary("show which streams have lost a replica, their quorum or everything")
    .description(
      "Shows the state of every stream with its reason, of the servers and of the meta group, and says what it could not see.\n" +
        "When something is wrong it looks again after 12 s, since a cluster needs 10 s to miss a server.\n" +
        "It changes nothing in the cluster, and remembers what it saw: a later recovery needs that.\n" +
        "Exit code 0: all is well; 3: something is wrong.",
    )
    .option("--once", "look only once, even when something is wrong")
    .option("--all", "list healthy streams however many there are")
    .option("--json", "one JSON document on stdout, with the whole cluster state")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster status --system-context sys\n" +
        "  relight cluster status --context orders --system-creds sys.creds --once\n" +
        "  relight cluster status --system-context sys --json |\n" +
        "    jq '.streams[] | select(.light != \"green\")'\n",
    );
  addLedgerOptions(command);
  addSiteOptions(addClusterOptions(command)).action(async (flags: StatusFlags) => {
    await runCommand(command, {}, async ({ signal }) => {
      const { readClusterStatus } = await import("../../cluster/status/read-cluster-status.ts");
      const { status, clusterState } = await readClusterStatus({
        connect: () => connectCluster(command, signal),
        ledger: flags.ledger,
        once: flags.once ?? false,
        signal,
        onWait: (ms) =>
          printMessage(`Something is wrong; looking again in ${Math.ceil(ms / 1000)} s (not with --once).\n`),
        onNotice: printNotice,
      });
      if (flags.json) printJson(clusterStatusJson(status, clusterState));
      else {
        const { renderClusterStatus } = await import("../output/cluster-status.ts");
        printText(
          suggestForSite(renderClusterStatus(status, clusterState, { all: flags.all ?? false, color: useColor() })),
        );
      }
      return status.light === "green" ? ExitCode.ok : ExitCode.incomplete;
    });
  });
}
