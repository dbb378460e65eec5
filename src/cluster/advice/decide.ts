import { planWithDoubts } from "../apply/plan-recovery.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { coverageOfLoss, lossBlocker } from "../plan/coverage.ts";
import { isOrphaned } from "../plan/discard-stream.ts";
import { findLostStreams } from "../plan/find-lost-streams.ts";
import { lessThanBackups } from "../plan/less-than-backup.ts";
import { findLostPositions } from "../plan/lost-positions.ts";
import type { OperatorWords } from "../plan/plan-request.ts";
import { type View, viewOf } from "../plan/view.ts";
import { acceptStream, streamKey } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import type { DecidedRecovery } from "./advice.ts";
import { suggestRelocation } from "./lost-region.ts";

/** A stream that answers, or does not exist, and lacks what it had. */
export interface Shortfall {
  readonly key: string;
  readonly text: string;
  /** It was deleted or created again, which a person may have meant. */
  readonly mayBeMeant: boolean;
}

/** What two probes or a backup show to be missing. Pure. */
export function shortfalls(view: View): readonly Shortfall[] {
  const found = new Map<string, Shortfall>();
  for (const { kind, certain, account, stream, text } of view.regressions) {
    const key = streamKey(account, stream);
    const isByRelight = view.memory.get(key)?.owed != null;
    if (certain && kind !== "consumer-reset")
      found.set(key, { key, text, mayBeMeant: !isByRelight && (kind === "vanished" || kind === "created-anew") });
  }
  for (const { key, text, same, health } of lessThanBackups(view)) {
    if (health !== null && !found.has(key)) found.set(key, { key, text, mayBeMeant: !same });
  }
  return [...found.values()];
}

/**
 * Adds the words that restore `keys` even if programs have written to them since. Streams that a person may have deleted
 * are restored along with them only if the words have no other purpose.
 */
export function withRestoreDecisions(view: View, words: OperatorWords, keys: readonly string[]): OperatorWords {
  const { meant = [], lost = [] } = Object.groupBy(shortfalls(view), (one) => (one.mayBeMeant ? "meant" : "lost"));
  const withLostPositions = view.streams.filter((stream) =>
    findLostPositions(view, stream).some(({ isInRepository, mayBeRecreated }) => isInRepository && !mayBeRecreated),
  );
  const wanted = [...new Set([...keys, ...[...lost, ...withLostPositions].map(({ key }) => key)])];
  if (words.ifExists || wanted.length + meant.length === 0) return words;
  // The operator has chosen among the streams that may be meant.
  const isChosen = words.restore.length > 0;
  if (!isChosen && (meant.length === 0 || wanted.length === 0)) return { ...words, ifExists: "merge" };
  return { ...words, restore: [...new Set([...words.restore, ...wanted])] };
}

/** The keys of the shortfalls of which no backup has anything. A restore that Relight owes is never given up. */
function beyondRepair(view: View): readonly string[] {
  const missing = new Set(shortfalls(view).map(({ key }) => key));
  return findLostStreams(view)
    .filter(({ key }) => missing.has(key) && view.memory.get(key)?.owed == null)
    .filter((loss) => coverageOfLoss(view, loss).backup === null)
    .map(({ key }) => key);
}

/**
 * Completes the operator's words, so that a recovery with them ends well: it restores what backups have, and gives up
 * what none has. It names a surviving cluster for the streams of a lost region. Without any backups it gives nothing up, since they may only not have been named. Pure.
 */
export function decide(view: View, given: OperatorWords): DecidedRecovery {
  const { request } = view;
  const hasBackups = request.backups.length > 0;
  const withGone = viewOf({ ...request, words: given });
  const isGone = (server: string): boolean => withGone.servers.get(server)?.byWord === true;
  const isOnGoneServer = ({ kind, group }: StreamHealth): boolean =>
    (kind === "lost" || kind === "unplaced") && (group ?? given.gone).some(isGone);
  const lacking = withGone.streams
    .filter((stream) => isOnGoneServer(stream) || (stream.kind === "lost" && isOrphaned(withGone, stream)))
    .filter(({ account, name }) => hasBackups && lossBlocker(withGone, account, name) !== null)
    .map(({ key }) => key);
  const relocation = given.cluster === undefined ? suggestRelocation(withGone) : {};
  const words = withRestoreDecisions(
    view,
    { ...given, ...relocation, released: [...new Set([...given.released, ...lacking])] },
    [],
  );
  const accept = hasBackups ? beyondRepair(viewOf({ ...request, words })) : [];
  if (accept.length === 0) return { words, accept, plan: planWithDoubts({ ...request, words }) };
  const accepted = accept.reduce((ledger, key) => acceptStream(ledger, key, request.now), request.ledger);
  const ledger = mergeLedger(accepted, request.clusterState);
  const rest = { ...words, restore: words.restore.filter((key) => !accept.includes(key)) };
  return { words: rest, accept, plan: planWithDoubts({ ...request, ledger, words: rest }) };
}
