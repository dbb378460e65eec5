import { clusterStatus, type StreamStatus } from "../cluster/diagnose/cluster-status.ts";
import { type ClusterState, streamIn } from "../cluster/state/cluster-state.ts";
import { isKnown } from "../cluster/state/known.ts";
import type { Ledger } from "../cluster/state/ledger.ts";
import type { RepositoryFacts } from "../maintenance/overview/facts.ts";
import { unreleasedLosses } from "../repository/retention/unreleased-losses.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";

/**
 * The watch compares a stream with the most that it has ever held. The repository knows whether that loss has been
 * undone or released since. For a stream without a backup only `ledger` knows, which the commands of this host change.
 * A stream in memory is meant to end with its servers. Pure.
 */
export function settledLosses(
  facts: RepositoryFacts,
  clusterState: ClusterState,
  ledger?: Ledger,
): (stream: StreamStatus) => boolean {
  const open = new Set(unreleasedLosses(facts.streams, facts.restores).map(keyOf));
  const backups = new Map(facts.streams.map((entry) => [keyOf(entry), entry]));
  let inLedger: readonly StreamStatus[] | undefined;
  return (status) => {
    const config = streamIn(clusterState.later, status.account, status.stream)?.config;
    if (config && isKnown(config) && config.storage === "memory") return true;
    const backup = backups.get(keyOf(status));
    if (backup === undefined) {
      inLedger ??= ledger ? clusterStatus(clusterState, ledger).streams : [];
      return inLedger.some((one) => keyOf(one) === keyOf(status) && !one.emptied);
    }
    return backup.lastSequence <= (status.lastSeq ?? -1) && !open.has(keyOf(status));
  };
}
