import type { Command } from "commander";
import type { DrillEvent, DrillReport } from "../../drill/cluster/drill-report.ts";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { drillReportJson } from "../../results/drill-json.ts";
import { flagOption } from "../options/flag-option.ts";
import { jsonOption, progressOption } from "../options/shared-options.ts";
import { printJson, printText, useColor } from "../output/print-text.ts";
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
    .summary("lose a server of a test cluster, recover everything, and compare")
    .description(
      "Rehearses the loss of a disk on three nats-servers, on this machine's loopback and in a temporary directory. It fills\n" +
        "streams with consumers, backs them up, kills a server, deletes its disk and starts it again under the same name. Then it\n" +
        "recovers as `relight cluster apply --if-exists merge` does, and compares every message and consumer with those before.\n\n" +
        `With ${Flag.nodes} 4 the server stays down: it is removed from the cluster, and a spare with a new name replaces it. With 5 or\n` +
        "6, there is also a stream with five replicas.\n\n" +
        "The drill changes nothing else, needs no running server, and takes about a minute. Exit code 0: everything came back;\n" +
        "15: something did not.",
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
          text: (report) => printer.end(report),
          json: (report) => printJson(drillReportJson(report)),
        },
      });
    });
}
