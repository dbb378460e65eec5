import { join } from "node:path";
import { recoverCluster } from "../../cluster/apply/recover-cluster.ts";
import type { OperatorWords } from "../../cluster/plan/plan-request.ts";
import type { Probe } from "../../cluster/state/cluster-state.ts";
import type { EventContext } from "../../system/context.ts";
import type { DrillStep } from "./drill-report.ts";
import type { DrillSessions } from "./prepare-drill.ts";

/** What differs between a server that is back with an empty disk and one that is replaced. */
export interface RecoveryWay {
  /** The flags of `relight cluster apply`. */
  readonly words: OperatorWords;
  /** A probe that counts as the first of the two that a recovery begins with. */
  readonly earlier?: Probe;
}

/** The input of the drill's recovery. */
export interface DrillRecovery extends RecoveryWay {
  readonly sessions: DrillSessions;
  /** The ledger with the state before the loss. */
  readonly ledger: string;
  /** An account directory. */
  readonly backups: string;
  /** The directory for the audit log and further backups. */
  readonly directory: string;
  readonly tool: string;
}

export interface DrillOutcome {
  readonly whole: boolean;
  /** What is left for a person to do. */
  readonly left: readonly string[];
}

/** Recovers like `relight cluster apply --backups <dir> --yes`. Throws CANCELLED, and what the recovery throws. */
export async function recoverDrill(context: EventContext<DrillStep>, recovery: DrillRecovery): Promise<DrillOutcome> {
  const { sessions, ledger, backups, directory, words, earlier, tool } = recovery;
  const { status, left } = await recoverCluster(
    {
      system: sessions.system,
      account: sessions.session,
      words,
      backups: [backups],
      ledger,
      audit: join(directory, "audit.jsonl"),
      newBackups: join(directory, "new-backups"),
      earlier,
      tool,
      // If a drill has to wait longer, it has failed.
      maxWaitMs: 120_000,
    },
    {
      ...context,
      onEvent: (event) => {
        if (event.kind !== "step-ended") return;
        const { id, kind, why, state, seconds, error } = event.step;
        context.onEvent?.({
          id,
          kind,
          why: error?.message ?? why,
          state: state === "done" ? "done" : "failed",
          seconds,
        });
      },
    },
  );
  return {
    whole: status === "recovered" || status === "whole",
    left: left.map(({ text, hint }) => `${text}. ${hint}`),
  };
}
