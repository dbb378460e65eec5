import type { Command } from "commander";
import type { DrillEvent, DrillReport } from "../../drill/cluster/drill-report.ts";
import { ExitCode } from "../../errors.ts";
import { drillReportJson } from "../../results/drill-json.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { printJson, printText, useColor } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import { tool } from "../version.ts";

interface Flags {
  readonly serverVersion?: string;
  readonly nodes: 3 | 5;
  readonly keep?: boolean;
}

export function registerDrillCluster(parent: Command): void {
  const command = parent
    .command("cluster")
    .summary("lose a server of a test cluster, recover everything, and compare")
    .description(
      "Starts a cluster of nats-servers with a spare, on this machine's loopback and in a temporary directory. It fills streams\n" +
        "with consumers, backs up the account, kills a server and deletes its disk. Then it recovers as `relight cluster apply` does,\n" +
        "and compares every message and consumer with those before. It changes nothing else, needs no running server, and takes\n" +
        "about a minute. Exit code 0: everything came back; 15: something did not.",
    )
    .addOption(flagOption("serverVersion"))
    .addOption(flagOption("nodes"))
    .addOption(flagOption("keep"))
    .addOption(progressOption("has no effect: this command always prints lines"))
    .addOption(jsonOption("one JSON document on stdout, at the end"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight drill cluster\n" +
        "  relight drill cluster --server-version 2.10 --keep\n" +
        "  relight drill cluster --nodes 5 --json | jq .seconds.recovery\n",
    )
    .action(async ({ serverVersion, nodes, keep }: Flags) => {
      const { DrillPrinter } = await import("../output/drill-printer.ts");
      const printer = new DrillPrinter(printText, useColor());
      await performCommand<DrillReport, DrillEvent>(command, {
        call: async ({ signal, onEvent }) => {
          const { drillCluster } = await import("../../drill/cluster/drill-cluster.ts");
          return await drillCluster({ serverVersion, nodes, keep, tool, signal, onEvent });
        },
        exitCode: ({ passed }) => (passed ? ExitCode.ok : ExitCode.drillFailed),
        renderer: {
          eventText: (event) => printer.take(event),
          text: (report) => printer.end(report),
          json: (report) => printJson(drillReportJson(report)),
        },
      });
    });
}
