import { join } from "node:path";
import { recoverCluster } from "../../cluster/apply/recover-cluster.ts";
import { noWords } from "../../cluster/plan/plan-request.ts";
import type { Probe } from "../../cluster/state/cluster-state.ts";
import type { EventContext } from "../../system/context.ts";
import type { DrillStep } from "./drill-report.ts";
import type { DrillSessions } from "./prepare-drill.ts";

/** The input of the drill's recovery. */
export interface DrillRecovery {
  readonly sessions: DrillSessions;
  /** The ledger with the state before the loss. */
  readonly ledger: string;
  /** An account directory. */
  readonly backups: string;
  /** The directory for the audit log and further backups. */
  readonly directory: string;
  /** The server that will not come back. */
  readonly gone: string;
  /** A probe taken when the server was already silent. */
  readonly earlier: Probe;
  readonly tool: string;
}

export interface DrillOutcome {
  readonly whole: boolean;
  /** What is left for a person to do. */
  readonly left: readonly string[];
}

/**
 * Recovers like `relight cluster apply --gone <server> --backups <dir> --yes`. Throws CANCELLED, and what the recovery
 * throws.
 */
export async function recoverDrill(context: EventContext<DrillStep>, recovery: DrillRecovery): Promise<DrillOutcome> {
  const { sessions, ledger, backups, directory, gone, earlier, tool } = recovery;
  const { status, left } = await recoverCluster(
    {
      system: sessions.system,
      account: sessions.session,
      words: { ...noWords, gone: [gone] },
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
