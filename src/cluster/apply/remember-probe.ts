import { changeLedgerFile, refuseForeignLedger } from "../ledger/ledger-file.ts";
import { forPendingRestore } from "../plan/best-backup.ts";
import { noteDone } from "../plan/note-done.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import { acceptStreams } from "../state/accept-streams.ts";
import type { ClusterState, Probe } from "../state/cluster-state.ts";
import { knownOr } from "../state/known.ts";
import { type Ledger, streamKey, withStream } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { restoredUpTo } from "../state/pending-restores.ts";
import { reusesSequences } from "../state/stream-identity.ts";
import type { LeftOver } from "./recovery-request.ts";

interface RememberContext {
  readonly backups: readonly UsableBackup[];
  /** Names of the streams that have any backup. */
  readonly saved: readonly string[];
  readonly accept: readonly string[];
}

export interface RememberedProbe {
  readonly ledger: Ledger;
  /** Interrupted restores that turned out to be complete, for a person to check. */
  readonly settled: readonly LeftOver[];
}

/**
 * Adds a probe and the operator's accepted streams to the ledger's file. Throws USAGE (the ledger belongs to another
 * cluster), LOCKED, FILE_SYSTEM.
 */
export async function rememberProbe(
  path: string,
  clusterState: ClusterState,
  { backups, saved, accept }: RememberContext,
): Promise<RememberedProbe> {
  let settled: readonly LeftOver[] = [];
  const ledger = await changeLedgerFile(path, (known) => {
    refuseForeignLedger(path, known, clusterState);
    const restored = settleRestored(known, clusterState.later, backups);
    settled = restored.settled.map((key) => ({
      step: `restore:${key}`,
      text: `${key} was restored by a run that was interrupted, and has received messages since`,
      cure: "Check that all its consumers exist.",
    }));
    const { ledger: before } = restored;
    return mergeLedger(
      accept.length === 0 ? before : acceptStreams(before, accept, clusterState.later, saved),
      clusterState,
    );
  });
  return { ledger, settled };
}

/**
 * Finds restores that were interrupted after the server had received everything: the stream has every message of the
 * backup, and newer ones. They are noted as done, so that they are not repeated. Also returns the keys of those whose
 * backup does not list its consumers, because a person has to check them. Pure.
 */
export function settleRestored(
  ledger: Ledger,
  probe: Probe,
  backups: readonly UsableBackup[],
): { readonly ledger: Ledger; readonly settled: readonly string[] } {
  let changed = ledger;
  const settled: string[] = [];
  for (const { streams } of probe.accounts) {
    for (const { account, name, state: told, leader, config } of streams) {
      const known = ledger.streams.find((one) => one.account === account && one.name === name);
      const state = knownOr(told, null);
      if (known?.restoringAt == null || state === null || knownOr(leader, null) === null) continue;
      const { owed } = known;
      const own = backups
        .filter((one) => one.stream === name && (one.account === null || one.account === account))
        .sort((a, b) => b.lastSeq - a.lastSeq);
      // Backups go on during a recovery, so the one that reaches furthest may not be the one that was restored.
      const backup = owed ? forPendingRestore(own, owed) : own[0];
      if (backup === undefined) continue;
      const meanwhile = owed?.meanwhile ?? [];
      const since = state.lastSeq - restoredUpTo({ lastSeq: backup.lastSeq, meanwhile });
      const sent = meanwhile.reduce((sum, one) => sum + one.messages, backup.messages);
      if (since <= 0 || state.messages < sent + since || reusesSequences(state, backup.trace)) continue;
      const replicas = "replicas" in config ? config.replicas : null;
      const target = { server: null, peer: null, account, stream: name, consumer: null };
      const given = {
        replicas,
        quorumNeeded: null,
        backup: null,
        created: backup.created,
        takenAt: backup.takenAt,
        newer: null,
        preferred: null,
        lastSeq: null,
        fewerWillDo: null,
      };
      changed = noteDone(changed, { kind: "restore", target, arguments: given }, probe.takenAt);
      // The server creates the consumers last, so some may be missing.
      changed = withStream(changed, streamKey(account, name), (one) => ({
        ...one,
        owedConsumers: [...(backup.consumers ?? []), ...(one.owedConsumers ?? [])],
      }));
      if (backup.consumers === null) settled.push(streamKey(account, name));
    }
  }
  return { ledger: changed, settled };
}
