import type { Command } from "commander";
import { addAccountOptions, addSystemOptions } from "../options/account-options.ts";
import { addConnectionOptions, addLedgerOptions } from "../options/connection-options.ts";
import { addRecoveryOptions, type RecoveryFlags } from "../options/recovery-options.ts";
import { showClusterPlan } from "../show-cluster-plan.ts";

export function registerClusterPlan(parent: Command): void {
  const command = parent
    .command("plan")
    .summary("show the steps that recover the cluster, and do none of them")
    .description(
      "Looks at the cluster twice, 12 s apart, and prints the steps of its recovery in order. Each step says why it is needed, its\n" +
        "risk, what it waits for, and what blocks it, with a hint. The plan changes nothing in the cluster; `relight cluster apply`\n" +
        "does its steps. Exit code 0: Relight can do all of it, or there is nothing to do; 3: something is left for a person.",
    );
  addLedgerOptions(addRecoveryOptions(command))
    .option("--json", "one JSON document on stdout: schemas/cluster-plan.json")
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster plan --system-context sys\n" +
        "  relight cluster plan --system-context sys --gone n3 -r /backups/nats\n" +
        "  relight cluster plan --system-context sys --gone n3 --backups ./all\n" +
        "  relight cluster plan --system-context sys --gone n3 --json > plan.json\n" +
        "\nEvery `relight cluster` command remembers which streams there are, what they hold and where. Run `relight cluster status`\n" +
        "regularly while the cluster is healthy. Otherwise nobody knows what a stream on a dead server held, and no backup can be\n" +
        "shown to cover it.\n",
    );
  addSystemOptions(command);
  addAccountOptions(command);
  addConnectionOptions(command).action((flags: RecoveryFlags) => showClusterPlan(command, flags));
}
