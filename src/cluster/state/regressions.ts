import type { LossKind } from "../../backup/loss/compare-states.ts";
import { compareStates } from "../../backup/loss/compare-states.ts";
import { isSameConsumer, type PositionLoss } from "../../backup/loss/consumer-state-loss.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import type {
  ClusterState,
  ObservedConsumer,
  ObservedReplica,
  ObservedStream,
  Probe,
  StreamCounters,
} from "./cluster-state.ts";
import { positionLossText, trackPosition } from "./consumer-positions.ts";
import { isKnown, knownOr } from "./known.ts";
import {
  type ConsumerCheckpoint,
  type Ledger,
  type LedgerHistory,
  type LedgerStream,
  type StreamLoss,
  streamKey,
} from "./ledger.ts";
import { ledgerLossText } from "./loss-text.ts";
import { isRestored, pendingText } from "./pending-restores.ts";
import { asState, isSameStream, wasRestored } from "./stream-identity.ts";
import { type Comparison, canLose, isBeingRestored, isRestoredOnRequest, streamLosses } from "./stream-losses.ts";

/** A sign that something is lost that the ledger remembers. */
export interface Regression {
  /**
   * `emptied`: it went back so far that it has no sequence at all, as an R1 stream whose server lost its disk.
   * `consumer-reset`: a consumer's acknowledgements went back, so it delivers messages again, or it lost its
   * position with its server.
   */
  readonly kind: Exclude<LossKind, "messages-lost"> | "emptied" | "consumer-reset";
  readonly account: string;
  readonly stream: string;
  readonly consumer: string | null;
  /** For a person. */
  readonly text: string;
  /**
   * Two probes or the messages themselves show it, and no living replica holds more. Otherwise it may pass: a stream
   * with 500 messages was seen to report none for a moment.
   */
  readonly certain: boolean;
  /** For a stream that went back: its lost sequences, and the consumers that were ahead of it. */
  readonly loss?: StreamLoss;
  /** For a consumer that lost its position with its server. */
  readonly lostPosition?: {
    readonly kind: PositionLoss;
    readonly checkpoint: ConsumerCheckpoint;
    readonly mayBeRecreated: boolean;
  };
}

/**
 * Compares a cluster state with the ledger. `named`: keys of streams that count as missing even if a person deleted
 * them.
 */
export function regressions(
  fullLedger: Ledger,
  clusterState: ClusterState,
  named: readonly string[] = [],
): readonly Regression[] {
  const expectedStreams = fullLedger.streams.filter(({ account, name, goneOnRequestAt }) => {
    if (isTemporary({ stream: name })) return false;
    return goneOnRequestAt == null || named.includes(streamKey(account, name));
  });
  const ledger: Ledger = { ...fullLedger, streams: expectedStreams };
  const { earlier, later } = clusterState;
  const losses = streamLosses(ledger, clusterState);
  const before = earlier === null ? [] : regressionsInProbe(ledger, earlier, losses);
  const idOf = ({ kind, account, stream, consumer }: Regression): string =>
    JSON.stringify([kind, account, stream, consumer]);
  const certainEarlier = new Set(before.filter(({ certain }) => certain).map(idOf));
  // If Relight itself deleted a stream to restore it, one probe is enough.
  const deleted = new Set(
    ledger.streams.filter(({ deletedAt }) => deletedAt !== null).map(({ account, name }) => streamKey(account, name)),
  );
  const isConfirmed = (regression: Regression): boolean =>
    regression.loss !== undefined ||
    certainEarlier.has(idOf(regression)) ||
    (regression.kind === "vanished" && deleted.has(streamKey(regression.account, regression.stream)));
  return regressionsInProbe(ledger, later, losses).map((regression) => ({
    ...regression,
    certain: regression.certain && isConfirmed(regression),
  }));
}

/** A regression before it is labelled with its stream. */
type Finding = Pick<Regression, "kind" | "text" | "certain"> & Partial<Pick<Regression, "consumer" | "lostPosition">>;

function regressionsInProbe(
  ledger: Ledger,
  probe: Probe,
  losses: ReadonlyMap<string, StreamLoss>,
): readonly Regression[] {
  const listedAccounts = new Set(probe.accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name));
  const streams = new Map(
    probe.accounts.flatMap((account) =>
      account.streams.map((stream) => [streamKey(account.name, stream.name), stream]),
    ),
  );
  return ledger.streams.flatMap((entry): readonly Regression[] => {
    const hasHistory = entry.counters !== null || entry.created !== null || entry.owed != null;
    if (!hasHistory) return [];
    const key = streamKey(entry.account, entry.name);
    const observed = streams.get(key);
    const toRegression = ({ kind, text, certain, ...details }: Finding): Regression => ({
      kind,
      account: entry.account,
      stream: entry.name,
      text,
      certain,
      consumer: null,
      ...details,
    });
    if (observed === undefined || observed.answer.kind === "not-found") {
      // A stream counts as gone only if the account lists all of its streams.
      if (!listedAccounts.has(entry.account)) return [];
      const text =
        entry.owed == null ? `${key} no longer exists (last seen at ${entry.seenAt})` : pendingText(entry, entry.owed);
      return [toRegression({ kind: "vanished", text, certain: true })];
    }
    const loss = losses.get(key);
    if (loss && isAboutLoss(entry, observed)) return [ofLoss(entry, observed, loss)];
    return compareWithLedger({ ledger, entry, observed, probe }).map(toRegression);
  });
}

/** A restore that is still pending, or another stream under the name, says more than the open loss. */
const isAboutLoss = (entry: LedgerStream, observed: ObservedStream): boolean =>
  isSameStream(entry, observed) && (entry.owed == null || isRestored(entry.owed, observed));

function ofLoss(entry: LedgerStream, { state }: ObservedStream, loss: StreamLoss): Regression {
  const kind = knownOr(state, null)?.lastSeq === 0 ? "emptied" : "went-back";
  const { account, name: stream } = entry;
  return { kind, account, stream, consumer: null, text: ledgerLossText(entry, loss), certain: loss.isCertain, loss };
}

/** Whether the stream has at least as many messages as before, by its counters. */
function holdsAll(now: StreamCounters, before: StreamCounters): boolean {
  return now.messages >= before.messages && now.lastSeq >= before.lastSeq && before.messages > 0;
}

function compareWithLedger(comparison: Comparison): readonly Finding[] {
  const { entry, observed, probe } = comparison;
  const state = knownOr(observed.state, null);
  if (entry.owed != null) {
    if (state === null || isRestored(entry.owed, observed)) return [];
    const kind = state.messages === 0 ? "emptied" : "went-back";
    return [{ kind, text: pendingText(entry, entry.owed), certain: isLeaderAuthoritative(observed) }];
  }
  const successor = observedSuccessor(comparison);
  const baseline = (successor ?? entry).counters;
  // While publishers write, the first of two probes has less than the ledger recorded from the second.
  const hasSuccessorRolledBack =
    successor !== null &&
    state !== null &&
    state.lastSeq < successor.counters.lastSeq &&
    probe.takenAt >= successor.countersAt;
  const isOther = !isSameStream(entry, observed) && !hasSuccessorRolledBack;
  const lossKind = compareStates(asState(baseline), { ...asState(state), isOther });
  if (lossKind === "created-anew") return [recreationFinding(comparison)];
  if (state === null || baseline === null || isRestoredOnRequest(comparison)) return [];
  if (lossKind === "went-back") return [rollbackFinding(comparison, state, baseline)];
  if (wasRestored(entry, observed)) return [];
  return knownOr(observed.consumers, []).flatMap((consumer) => consumerFinding(comparison, consumer) ?? []);
}

/** The ledger's record of a newer stream that took the name, if that is the observed stream. */
function observedSuccessor({ entry: { anew }, observed }: Comparison): LedgerHistory | null {
  return anew != null && isKnown(observed.created) && isSameStream(anew, observed) ? anew : null;
}

/** The replicas that reach further than the leader; null: there is no leader, or the replicas are unknown. */
function replicasAheadOfLeader({ leader, replicas, state }: ObservedStream): readonly ObservedReplica[] | null {
  if (knownOr(leader, null) === null || !isKnown(replicas)) return null;
  const leaderLastSeq = knownOr(state, null)?.lastSeq ?? 0;
  return replicas.filter((replica) => replica.state.lastSeq > leaderLastSeq);
}

/** Without a leader, or while a replica has more, the missing messages may still exist. */
const isLeaderAuthoritative = (observed: ObservedStream): boolean => replicasAheadOfLeader(observed)?.length === 0;

function recreationFinding({ entry, observed }: Comparison): Finding {
  const { account, name, counters, countersAt, seenAt } = entry;
  const baselineText = `its last sequence was ${counters?.lastSeq ?? "unknown"} at ${countersAt ?? seenAt}`;
  const looksRestored = isKnown(observed.state) && counters !== null && holdsAll(observed.state, counters);
  const note = looksRestored ? ". Its message count has not dropped, which suggests a manual restore" : "";
  const text = `${streamKey(account, name)} was recreated at ${knownOr(observed.created, null)} (${baselineText})${note}`;
  // While publishers write, a follower is often ahead of the leader's earlier response. It still has the new stream.
  const certain = replicasAheadOfLeader(observed)?.every(({ leader }) => leader === observed.leader) ?? false;
  return { kind: "created-anew", text, certain };
}

function rollbackFinding(comparison: Comparison, { lastSeq }: StreamCounters, baseline: StreamCounters): Finding {
  const { entry, observed } = comparison;
  const key = streamKey(entry.account, entry.name);
  const successor = observedSuccessor(comparison);
  // For the streams that `streamLosses` tracks, only it may confirm a rollback.
  const isTracked = successor === null && canLose(entry) && !isBeingRestored(entry);
  const certain = !isTracked && isLeaderAuthoritative(observed);
  const baselineText = `(its last sequence was ${baseline.lastSeq} at ${(successor ?? entry).countersAt ?? entry.seenAt})`;
  if (lastSeq >= baseline.lastSeq)
    return { kind: "went-back", text: `${key} was emptied and contains only newer messages ${baselineText}`, certain };
  if (lastSeq > 0)
    return { kind: "went-back", text: `${key} rolled back to sequence ${lastSeq} ${baselineText}`, certain };
  return { kind: "emptied", text: `${key} is empty but was not recreated ${baselineText}`, certain };
}

function consumerFinding({ entry, observed, probe }: Comparison, consumer: ObservedConsumer): Finding | null {
  const label = `${streamKey(entry.account, entry.name)} > ${consumer.name}`;
  const recorded = entry.consumers.find(({ name }) => name === consumer.name);
  const { checkpoint, lostPosition } = trackPosition(recorded, { consumer, stream: observed, probe });
  if (checkpoint && lostPosition && consumer.progress) {
    const { kind } = lostPosition;
    return {
      kind: "consumer-reset",
      text: positionLossText(label, kind, checkpoint.position),
      certain: true,
      consumer: consumer.name,
      lostPosition: { kind, checkpoint, mayBeRecreated: !isSameConsumer(checkpoint, consumer.progress) },
    };
  }
  const ackFloor = knownOr(consumer.ackFloor, null);
  const recordedFloor = recorded?.ackFloor ?? null;
  if (ackFloor === null || recordedFloor === null || ackFloor >= recordedFloor) return null;
  const text = `the ack floor of consumer ${label} rolled back from ${recordedFloor} to ${ackFloor}`;
  return { kind: "consumer-reset", text, certain: knownOr(consumer.leader, null) !== null, consumer: consumer.name };
}
