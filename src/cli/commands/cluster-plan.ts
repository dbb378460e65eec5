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
    .summary("show a recovery plan without changing the cluster")
    .description(
      "Checks the cluster twice, 12 s apart, and shows any data loss, the actions required from you, " +
        `and the steps that \`relight cluster apply\` would run. Pass ${Flag.explain} to list every step ` +
        "with its reason, risk and blockers. The cluster is not modified.\n\n" +
        "Exits with code 0 if there is nothing to do or the plan needs no manual action, and with code 3 otherwise.",
    );
  addLedgerOptions(addRecoveryOptions(command))
    .addOption(jsonOption("print the plan as JSON (schema: schemas/cluster-plan.json)"))
    .addHelpText(
      "after",
      "\nExamples:\n" +
        "  relight cluster plan --system-context sys\n" +
        "  relight cluster plan --system-context sys --gone n3 -r /backups/nats\n" +
        "  relight cluster plan --system-context sys --gone n3 --backups ./all\n" +
        "  relight cluster plan --system-context sys --gone n3 --json > plan.json\n" +
        "\nEvery `relight cluster` command records the state and placement of all streams in the cluster\n" +
        "ledger. Run `relight cluster status` regularly while the cluster is healthy. Without an\n" +
        "up-to-date ledger, Relight cannot check whether a backup covers the streams of a lost server.\n",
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
        onWait: (ms) => printMessage(`Checking the cluster again in ${Math.ceil(ms / 1000)} s to confirm its state.\n`),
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
    for (const text of refused) printNotice({ text: `skipped an unusable backup: ${text}` });
    return printText(suggest(renderBriefPlan(advice, notSeen, facts)));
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
  printMessage(`Verifying ${countText(backups, "backup")} (${formatBytes(bytes)}).\n`);
}
