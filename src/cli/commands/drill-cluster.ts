import type { Command } from "commander";
import type { DrillEvent, DrillReport } from "../../drill/cluster/drill-report.ts";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { drillReportJson } from "../../results/drill-json.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { printJson, printMessage, printText, useColor } from "../output/print-text.ts";
import { performCommand } from "../perform-command.ts";
import { tool } from "../version.ts";

interface Flags {
  readonly serverVersion?: string;
  readonly nodes: 3 | 4 | 5 | 6;
  readonly keep?: boolean;
}

export function registerDrillCluster(parent: Command): void {
  const command = parent
    .command("cluster")
    .summary("simulate a server failure and recovery on a test cluster")
    .description(
      "Simulate a disk failure on a temporary three-server cluster on localhost. The drill creates streams and " +
        "consumers, backs them up, kills one server, wipes its data and restarts it under the same name. It then " +
        "runs the equivalent of `relight cluster apply --if-exists merge` and checks every message and consumer " +
        `against the state before the failure.\n\nWith ${Flag.nodes} 4, the failed server is removed from the ` +
        "cluster and replaced by a spare server. With 5 or 6 nodes, the drill also includes a stream with five " +
        "replicas.\n\nThe drill takes about a minute. It does not require or affect any existing server.\n\nExit " +
        "codes: 0 drill passed, 15 drill failed.",
    )
    .addOption(flagOption("serverVersion"))
    .addOption(flagOption("nodes"))
    .addOption(flagOption("keep"))
    .addOption(progressOption("no effect (this command always prints log lines)"))
    .addOption(jsonOption("print the final report as JSON"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight drill cluster\n" +
        "  relight drill cluster --nodes 4\n" +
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
          eventJson: (event) => event.kind === "preparing" && printMessage(`${event.text}\n`),
          text: (report) => printer.end(report),
          json: (report) => printJson(drillReportJson(report)),
        },
      });
    });
}
