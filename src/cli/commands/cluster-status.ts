import type { Command } from "commander";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { clusterStatusJson } from "../../results/cluster-status-json.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printMessage, printNotice, printText, useColor } from "../output/print-text.ts";
import { suggestForSite } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";
import { connectCluster } from "../run-command.ts";

interface StatusFlags {
  readonly once?: boolean;
  readonly all?: boolean;
  readonly ledger?: LedgerChoice;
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
    .addOption(flagOption("once"))
    .addOption(flagOption("all"))
    .addOption(jsonOption("one JSON document on stdout, with the whole cluster state"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster status --system-context sys\n" +
        "  relight cluster status --context orders --system-creds sys.creds --once\n" +
        "  relight cluster status --system-context sys --json |\n" +
        "    jq '.streams[] | select(.light != \"green\")'\n",
    );
  addLedgerOptions(command);
  addSiteOptions(addClusterOptions(command)).action(({ ledger, once = false, all = false }: StatusFlags) =>
    performCommand(command, {
      call: async ({ signal }) => {
        const { readClusterStatus } = await import("../../cluster/status/read-cluster-status.ts");
        return await readClusterStatus({
          connect: () => connectCluster(command, signal),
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
        text: async ({ status, clusterState }) => {
          const { renderClusterStatus } = await import("../output/cluster-status.ts");
          printText(suggestForSite(renderClusterStatus(status, clusterState, { all, color: useColor() })));
        },
        json: ({ status, clusterState }) => printJson(clusterStatusJson(status, clusterState)),
      },
    }),
  );
}
