import type { LossKind } from "../../backup/loss/compare-states.ts";
import { compareStates } from "../../backup/loss/compare-states.ts";
import { isSameConsumer, type PositionLoss } from "../../backup/loss/consumer-state-loss.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import type { ClusterState, ObservedStream, Probe, StreamCounters } from "./cluster-state.ts";
import { positionLossText, trackPosition } from "./consumer-positions.ts";
import { isKnown, knownOr } from "./known.ts";
import { type ConsumerCheckpoint, type Ledger, type LedgerStream, type StreamLoss, streamKey } from "./ledger.ts";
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
  everything: Ledger,
  clusterState: ClusterState,
  named: readonly string[] = [],
): readonly Regression[] {
  const missed = everything.streams.filter(({ account, name, goneOnRequestAt }) => {
    if (isTemporary({ stream: name })) return false;
    return goneOnRequestAt == null || named.includes(streamKey(account, name));
  });
  const ledger: Ledger = { ...everything, streams: missed };
  const { earlier, later } = clusterState;
  const losses = streamLosses(ledger, clusterState);
  const before = earlier === null ? [] : inProbe(ledger, earlier, losses);
  const labelled = ({ kind, account, stream, consumer }: Regression): string =>
    JSON.stringify([kind, account, stream, consumer]);
  const sure = new Set(before.filter(({ certain }) => certain).map(labelled));
  // If Relight itself deleted a stream to restore it, one probe is enough.
  const deleted = new Set(
    ledger.streams.filter(({ deletedAt }) => deletedAt !== null).map(({ account, name }) => streamKey(account, name)),
  );
  const isConfirmed = (found: Regression): boolean =>
    found.loss !== undefined ||
    sure.has(labelled(found)) ||
    (found.kind === "vanished" && deleted.has(streamKey(found.account, found.stream)));
  return inProbe(ledger, later, losses).map((found) => ({ ...found, certain: found.certain && isConfirmed(found) }));
}

type ConsumerSign = Pick<Regression, "consumer" | "lostPosition">;

function inProbe(ledger: Ledger, probe: Probe, losses: ReadonlyMap<string, StreamLoss>): readonly Regression[] {
  const found: Regression[] = [];
  const complete = new Set(probe.accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name));
  const streams = new Map(
    probe.accounts.flatMap((account) =>
      account.streams.map((stream) => [streamKey(account.name, stream.name), stream]),
    ),
  );
  for (const known of ledger.streams) {
    if (known.counters === null && known.created === null && known.owed == null) continue;
    const seen = streams.get(streamKey(known.account, known.name));
    const sign = (
      kind: Regression["kind"],
      text: string,
      certain: boolean,
      details: ConsumerSign = { consumer: null },
    ): void => {
      found.push({ kind, account: known.account, stream: known.name, text, certain, ...details });
    };
    if (seen === undefined || seen.answer.kind === "not-found") {
      // A stream counts as gone only if the account lists all of its streams.
      if (!complete.has(known.account)) continue;
      const gone = `${streamKey(known.account, known.name)} no longer exists (last seen at ${known.seenAt})`;
      sign("vanished", known.owed == null ? gone : pendingText(known, known.owed), true);
      continue;
    }
    const loss = losses.get(streamKey(known.account, known.name));
    if (loss && isAboutLoss(known, seen)) found.push(ofLoss(known, seen, loss));
    else compare({ ledger, known, seen, probe }, sign);
  }
  return found;
}

/** A restore that is still pending, or another stream under the name, says more than the open loss. */
const isAboutLoss = (known: LedgerStream, seen: ObservedStream): boolean =>
  isSameStream(known, seen) && (known.owed == null || isRestored(known.owed, seen));

function ofLoss(known: LedgerStream, { state }: ObservedStream, loss: StreamLoss): Regression {
  const kind = knownOr(state, null)?.lastSeq === 0 ? "emptied" : "went-back";
  const { account, name: stream } = known;
  return { kind, account, stream, consumer: null, text: ledgerLossText(known, loss), certain: loss.isCertain, loss };
}

/** Whether the stream has at least as many messages as before, by its counters. */
function holdsAll(now: StreamCounters, before: StreamCounters): boolean {
  return now.messages >= before.messages && now.lastSeq >= before.lastSeq && before.messages > 0;
}

function compare(
  comparison: Comparison,
  sign: (kind: Regression["kind"], text: string, certain: boolean, details?: ConsumerSign) => void,
): void {
  const { known, seen, probe } = comparison;
  const name = streamKey(known.account, known.name);
  const state = knownOr(seen.state, null);
  const led = knownOr(seen.leader, null) !== null;
  const created = knownOr(seen.created, null);
  // The stream that had the name last, if it is not the one that the ledger mainly describes.
  const last = known.anew != null && created !== null && isSameStream(known.anew, seen) ? known.anew : null;
  const { counters: baseline, countersAt } = last ?? known;
  // Without a leader, or while a living replica holds more, the stream may not really be empty.
  const ahead = knownOr(seen.replicas, []).filter((replica) => replica.state.lastSeq > (state?.lastSeq ?? 0));
  const isSeenWhole = led && isKnown(seen.replicas);
  const certain = isSeenWhole && ahead.length === 0;
  if (known.owed != null) {
    if (state === null || isRestored(known.owed, seen)) return;
    sign(state.messages === 0 ? "emptied" : "went-back", pendingText(known, known.owed), certain);
    return;
  }
  // While publishers write, the first of two probes has less than the ledger has from the second.
  const less =
    last !== null && state !== null && state.lastSeq < last.counters.lastSeq && probe.takenAt >= last.countersAt;
  const loss = compareStates(asState(baseline), { ...asState(state), isOther: !isSameStream(known, seen) && !less });
  if (loss === "created-anew") {
    const held = `its last sequence was ${known.counters?.lastSeq ?? "unknown"} at ${known.countersAt ?? known.seenAt}`;
    const whole = state !== null && known.counters !== null && holdsAll(state, known.counters);
    const same = whole ? ". Its message count has not dropped, which suggests a manual restore" : "";
    // While publishers write, a follower is often ahead of an earlier answer. It has the new stream all the same.
    const isOnlyStream = isSeenWhole && ahead.every(({ leader }) => leader === seen.leader);
    sign("created-anew", `${name} was recreated at ${created} (${held})${same}`, isOnlyStream);
    return;
  }
  const text = `(its last sequence was ${baseline?.lastSeq ?? "unknown"} at ${countersAt ?? known.seenAt})`;
  if (state === null || baseline === null || isRestoredOnRequest(comparison)) return;
  if (loss === "went-back") {
    // For most streams `streamLosses` decides that.
    const isSure = certain && (last !== null || !canLose(known) || isBeingRestored(known));
    const endsEarlier = state.lastSeq < baseline.lastSeq;
    if (!endsEarlier) sign("went-back", `${name} was emptied and contains only newer messages ${text}`, isSure);
    else if (state.lastSeq > 0) sign("went-back", `${name} rolled back to sequence ${state.lastSeq} ${text}`, isSure);
    else sign("emptied", `${name} is empty but was not recreated ${text}`, isSure);
    return;
  }
  if (wasRestored(known, seen)) return;
  for (const consumer of knownOr(seen.consumers, [])) {
    const remembered = known.consumers.find((one) => one.name === consumer.name);
    const { checkpoint, lostPosition } = trackPosition(remembered, { consumer, stream: seen, probe });
    if (checkpoint && lostPosition && consumer.progress) {
      const { kind } = lostPosition;
      const mayBeRecreated = !isSameConsumer(checkpoint, consumer.progress);
      const details = { consumer: consumer.name, lostPosition: { kind, checkpoint, mayBeRecreated } };
      sign("consumer-reset", positionLossText(`${name} > ${consumer.name}`, kind, checkpoint.position), true, details);
      continue;
    }
    const floor = knownOr(consumer.ackFloor, null);
    const before = remembered?.ackFloor ?? null;
    if (floor === null || before === null || floor >= before) continue;
    const consumerText = `the ack floor of consumer ${name} > ${consumer.name} rolled back from ${before} to ${floor}`;
    sign("consumer-reset", consumerText, knownOr(consumer.leader, null) !== null, { consumer: consumer.name });
  }
}
