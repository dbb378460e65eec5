import { shellCommand } from "../../shell-command.ts";
import { allStreams, type ClusterState } from "../state/cluster-state.ts";
import { deletedStreams } from "../state/deleted-streams.ts";
import { isKnown } from "../state/known.ts";
import { type Ledger, streamKey } from "../state/ledger.ts";
import { regressions } from "../state/regressions.ts";
import type { StreamVerdict } from "./diagnose-stream.ts";

/**
 * Streams that the ledger knows and the cluster no longer lists, although nobody is known to have deleted them. A
 * cluster that lost all its disks looks healthy in every other way. Pure.
 */
export function vanishedStreams(ledger: Ledger, clusterState: ClusterState): readonly StreamVerdict[] {
  const { earlier, later } = clusterState;
  const deleted = deletedStreams(ledger, later);
  const listed = new Set(allStreams(later).map(({ account, name }) => streamKey(account, name)));
  const gone = regressions(ledger, clusterState).flatMap(
    ({ kind, account, stream, text, certain }): StreamVerdict[] => {
      const key = streamKey(account, stream);
      if (kind !== "vanished" || deleted.has(key) || listed.has(key)) return [];
      const reason = `${text}. If that is right: ${shellCommand`relight cluster plan --accept ${key}`}`;
      return [
        { account, stream, state: "gone", reason, down: [], behind: [], settled: earlier === null ? null : certain },
      ];
    },
  );
  if (listed.size > 0 || later.sight.allServersAnswered !== true) return gone;
  // Only an account's own list tells a deletion from a loss. Without it, an empty cluster is still not called healthy.
  const complete = new Set(later.accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name));
  const unlisted = ledger.streams
    .filter(({ account, goneOnRequestAt }) => goneOnRequestAt == null && !complete.has(account))
    .map(({ account, name: stream, seenAt }): StreamVerdict => {
      const reason = `it was there on ${seenAt}, but no server has it now; a credential of ${account} tells whether it is gone`;
      return { account, stream, state: "unknown", reason, down: [], behind: [], settled: null };
    });
  return [...gone, ...unlisted];
}
