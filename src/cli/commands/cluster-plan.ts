import type { Command } from "commander";
import type { PlannedRecovery } from "../../cluster/apply/plan-recovery.ts";
import { ExitCode } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { clusterPlanJson } from "../../results/cluster-plan-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { addClusterOptions, addLedgerOptions } from "../options/connection-options.ts";
import {
  addRecoveryOptions,
  openRecoverySources,
  operatorWords,
  type RecoveryFlags,
} from "../options/recovery-options.ts";
import { jsonOption } from "../options/shared-options.ts";
import { addSiteOptions } from "../options/site-options.ts";
import { printJson, printMessage, printNotice, printText, useColor } from "../output/print-text.ts";
import { suggest } from "../output/suggest.ts";
import { performCommand } from "../perform-command.ts";

export function registerClusterPlan(parent: Command): void {
  const command = parent
    .command("plan")
    .summary("show the steps that recover the cluster, and do none of them")
    .description(
      "Looks at the cluster twice, 12 s apart, and says what is lost, what you have to do, and what Relight will do. With\n" +
        `${Flag.explain} it prints the steps in order, each with its reason, its risk and what blocks it. The plan changes nothing in\n` +
        "the cluster; `relight cluster apply` does its steps. Exit code 0: Relight can do all of it, or there is nothing to do; 3: something is left for a person.",
    );
  addLedgerOptions(addRecoveryOptions(command))
    .addOption(jsonOption("one JSON document on stdout: schemas/cluster-plan.json"))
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
  addSiteOptions(addClusterOptions(command)).action((flags: RecoveryFlags) => showClusterPlan(command, flags));
}

/** Plans a recovery and prints the plan: `cluster plan`, and `cluster apply --dry-run`. */
export function showClusterPlan(command: Command, flags: RecoveryFlags): Promise<void> {
  return performCommand(command, {
    call: async ({ signal, use }) => {
      const { planRecovery } = await import("../../cluster/apply/plan-recovery.ts");
      const { tellNewLedger } = await import("../../cluster/status/probe-request.ts");
      const planned = await planRecovery({
        ledger: flags.ledger,
        ...(await openRecoverySources({ command, signal, use }, flags)),
        accept: flags.accept ?? [],
        words: operatorWords(flags),
        signal,
        onWait: (ms) =>
          printMessage(`Looking again in ${Math.ceil(ms / 1000)} s: one probe is not enough for a plan.\n`),
        onReading: reportReading,
      });
      tellNewLedger(planned.file, printNotice);
      return planned;
    },
    exitCode: ({ plan }) => (plan.complete ? ExitCode.ok : ExitCode.incomplete),
    renderer: {
      text: (planned) => printPlan(planned, flags),
      json: ({ plan }) => printJson(clusterPlanJson(plan)),
    },
  });
}

async function printPlan(
  { plan, facts, refused, clusterState, ledger, file }: PlannedRecovery,
  { explain, accept }: RecoveryFlags,
): Promise<void> {
  const { advise } = await import("../../cluster/advice/advise.ts");
  const { renderBriefPlan, renderClusterPlan } = await import("../output/cluster-plan.ts");
  const { blindSpots } = await import("../../cluster/state/blind-spots.ts");
  const { situationLine } = await import("../output/situation-line.ts");
  const { printAccepted } = await import("../output/cluster-advice.ts");
  printAccepted(file.before, accept);
  const advice = advise(facts);
  const notSeen = blindSpots(clusterState.later);
  if (advice !== null && !explain) {
    for (const text of refused) printNotice({ text: `not counted as a backup: ${text}` });
    return printText(suggest(renderBriefPlan(advice, notSeen)));
  }
  const text = renderClusterPlan(plan, {
    advice,
    situation: situationLine({ plan, clusterState, ledger }),
    notSeen,
    ledger: file.path,
    color: useColor(),
    probes: clusterState.earlier === null ? 1 : 2,
  });
  printText(suggest(text));
}

/** Says on stderr that backups are read, which can take long. */
export function reportReading(backups: number, bytes: number): void {
  printMessage(`Reading ${countText(backups, "unproven backup")} (${formatBytes(bytes)}).\n`);
}
