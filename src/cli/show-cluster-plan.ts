import type { Command } from "commander";
import { ExitCode } from "../errors.ts";
import { countText, formatBytes } from "../text.ts";
import { openBackupSources } from "./options/backup-sources.ts";
import { operatorWords, type RecoveryFlags } from "./options/recovery-options.ts";
import { printMessage, printNotice, printText } from "./output/print-text.ts";
import { useColor } from "./output/use-color.ts";
import { printJson, runCommand } from "./run-command.ts";

/** Plans a recovery and prints the plan: `cluster plan`, and `cluster apply --dry-run`. */
export async function showClusterPlan(command: Command, flags: RecoveryFlags): Promise<void> {
  await runCommand(command, {}, async ({ signal }) => {
    const { planRecovery } = await import("../cluster/apply/plan-recovery.ts");
    const { openClusterSession } = await import("./open-cluster-session.ts");
    const { tellNewLedger } = await import("../cluster/status/cluster-memory.ts");
    const { plan, clusterState, ledger, file } = await planRecovery({
      connect: () => openClusterSession(command, signal),
      ledger: flags.ledger,
      ...(await openBackupSources(flags)),
      accept: flags.accept ?? [],
      words: operatorWords(flags),
      signal,
      onWait: (ms) => printMessage(`Looking again in ${Math.ceil(ms / 1000)} s: one probe is not enough for a plan.\n`),
      onReading: reportReading,
    });
    tellNewLedger(file, printNotice);
    if (flags.json) printJson(plan);
    else {
      const { renderClusterPlan } = await import("./output/cluster-plan.ts");
      const { blindSpots } = await import("../cluster/state/blind-spots.ts");
      const { situationLine } = await import("./output/situation-line.ts");
      printText(
        renderClusterPlan(plan, {
          situation: situationLine({ plan, clusterState, ledger }),
          notSeen: blindSpots(clusterState.later),
          ledger: file.path,
          color: useColor(),
          probes: clusterState.earlier === null ? 1 : 2,
        }),
      );
    }
    return plan.complete ? ExitCode.ok : ExitCode.incomplete;
  });
}

/** Says on stderr that backups are read, which can take long. */
export function reportReading(backups: number, bytes: number): void {
  printMessage(`Reading ${countText(backups, "unproven backup")} (${formatBytes(bytes)}).\n`);
}
