import { type Command, InvalidArgumentError } from "commander";
import { ExitCode } from "../../errors.ts";
import { drillReportJson } from "../../results/drill-json.ts";
import { printJson, printText, useColor } from "../output/print-text.ts";
import { runCommand } from "../run-command.ts";
import { tool } from "../version.ts";

interface Flags {
  readonly serverVersion?: string;
  readonly nodes: 3 | 5;
  readonly keep?: boolean;
  readonly json?: boolean;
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
    .option("--server-version <version>", "version of nats-server, fetched if it is missing (default: 2.15)")
    .option("--nodes <n>", "3, or 5 to include a stream with five replicas; the spare is added", parseNodes, 3 as const)
    .option("--keep", "keep the backup, the audit log, and the servers' stores and logs")
    .option("--no-progress", "has no effect: this command always prints lines")
    .option("--json", "one JSON document on stdout, at the end")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight drill cluster\n" +
        "  relight drill cluster --server-version 2.10 --keep\n" +
        "  relight drill cluster --nodes 5 --json | jq .seconds.recovery\n",
    )
    .action(async ({ json, serverVersion, nodes, keep }: Flags) => {
      await runCommand(command, {}, async ({ signal }) => {
        const { drillCluster } = await import("../../drill/cluster/drill-cluster.ts");
        const { DrillPrinter } = await import("../output/drill-printer.ts");
        const printer = new DrillPrinter(printText, useColor());
        const report = await drillCluster({
          serverVersion,
          nodes,
          keep,
          tool,
          signal,
          onEvent: (event) => {
            if (!json) printer.take(event);
          },
        });
        if (json) printJson(drillReportJson(report));
        else printer.end(report);
        return report.passed ? ExitCode.ok : ExitCode.drillFailed;
      });
    });
}

function parseNodes(text: string): 3 | 5 {
  if (text === "3") return 3;
  if (text === "5") return 5;
  throw new InvalidArgumentError("Choose 3 or 5.");
}
