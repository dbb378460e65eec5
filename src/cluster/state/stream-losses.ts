import { compareStates } from "../../backup/loss/compare-states.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import {
  allStreams,
  type ClusterState,
  type ObservedStream,
  type Probe,
  type StreamCounters,
} from "./cluster-state.ts";
import { type Continuity, continuityMark, continuityOf, restartedServers } from "./continuity.ts";
import { isKnown, knownOr } from "./known.ts";
import { type Ledger, type LedgerStream, type StreamLoss, streamKey } from "./ledger.ts";
import { asState, isSameStream, wasRestored } from "./stream-identity.ts";

/** Probes that are closer together than this may both show the same passing state. */
const leastGapMs = 2_000;

/**
 * The open losses after these probes, by the keys of their streams. The result is the same whether or not `ledger` has
 * been merged with them. Pure.
 */
export function streamLosses(ledger: Ledger, { earlier, later }: ClusterState): ReadonlyMap<string, StreamLoss> {
  const probes = [...(earlier ? [earlier] : []), later].map((probe) => ({
    probe,
    streams: new Map(allStreams(probe).map((one) => [streamKey(one.account, one.name), one])),
  }));
  const losses = new Map<string, StreamLoss>();
  for (const remembered of ledger.streams.filter(canLose)) {
    const key = streamKey(remembered.account, remembered.name);
    let known = remembered;
    for (const { probe, streams } of probes) {
      const seen = streams.get(key);
      // A probe from before the baseline has less than it, and one from before the loss does not disprove that.
      const isOld = probe.takenAt < (known.loss?.foundAt ?? (probe === later ? "" : (known.countersAt ?? "")));
      if (seen && !isOld) known = { ...known, loss: lossAfter({ ledger, known, seen, probe }) };
    }
    if (known.loss) losses.set(key, known.loss);
  }
  return losses;
}

/** A stream in memory is meant to end with its servers. */
export const canLose = ({ name, storage }: LedgerStream): boolean =>
  storage !== "memory" && !isTemporary({ stream: name });

/** One stream in the ledger and in a probe. */
export interface Comparison {
  readonly ledger: Ledger;
  readonly known: LedgerStream;
  readonly seen: ObservedStream;
  readonly probe: Probe;
}

/** Whether somebody has restored the stream on running servers. That may leave it with less, and is no accident. */
export function isRestoredOnRequest({ ledger, known, seen, probe }: Comparison): boolean {
  if (isBeingRestored(known) || !wasRestored(known, seen)) return false;
  const hasOldMessages =
    Date.parse(knownOr(seen.state, null)?.firstTime ?? "") <= Date.parse(known.counters?.lastTime ?? "");
  return hasOldMessages && restartedServers(ledger, known, probe, known.loss?.foundAt).length === 0;
}

/** Relight has begun to restore the stream, so changes of it are expected. */
export const isBeingRestored = ({ owed, deletedAt, restoringAt }: LedgerStream): boolean =>
  owed != null || deletedAt !== null || restoringAt !== null;

function lossAfter(comparison: Comparison): StreamLoss | undefined {
  const { ledger, known, seen, probe } = comparison;
  const state = knownOr(seen.state, null);
  const mark = continuityMark(known);
  const { loss } = known;
  if (state === null || mark === null || !isSameStream(known, seen)) return loss;
  if (isRestoredOnRequest(comparison)) return undefined;
  const continuity = continuityOf(mark, seen);
  const hasRestarted = restartedServers(ledger, known, probe).length > 0;
  const isShort = state.lastSeq < mark.seq || compareStates(asState(known.counters), asState(state)) === "went-back";
  // A standalone server has no plan by which a person could accept a loss. Its backups report one.
  if (!isShort && probe.sight.standalone) return undefined;
  if (!isShort && !continuity?.reused) {
    if (loss) return outgrown(comparison, loss, { continuity, hasRestarted });
    return hasRestarted && !isBeingRestored(known) ? shownByConsumers(comparison, state) : undefined;
  }
  const isClear = !hasFullerReplica(seen, state, mark.seq);
  if (!loss && (isBeingRestored(known) || !(isClear || continuity?.reused))) return undefined;
  const isRepeated = loss !== undefined && Date.parse(probe.takenAt) - Date.parse(loss.foundAt) >= leastGapMs;
  // No passing answer has another message under a sequence.
  const isCertain = isClear && (isRepeated || (hasRestarted && Boolean(continuity?.reused)));
  const found = loss ?? newLoss(comparison, mark.seq);
  return withConsumers(comparison, {
    ...found,
    isCertain: found.isCertain || isCertain,
    firstSeq: firstLost(found, comparison, state, continuity),
    until: earliest([found.until, continuity?.reused?.time]),
  });
}

/** A loss whose stream reaches as far as before again, and shows no newer message under the old sequences. */
function outgrown(
  comparison: Comparison,
  loss: StreamLoss,
  { continuity, hasRestarted }: { readonly continuity: Continuity | null; readonly hasRestarted: boolean },
): StreamLoss | undefined {
  if (continuity !== null && continuity.keptSeq >= (loss.firstSeq ?? loss.lastSeq)) return undefined;
  const { check } = comparison.seen;
  if (loss.isCertain || (check !== undefined && !isKnown(check))) return withConsumers(comparison, loss);
  // Nothing is left to compare, as in a work queue. Servers lose messages when they start, so then one probe counts.
  return hasRestarted && loss.deliveredBy === undefined ? { ...loss, isCertain: true } : undefined;
}

/** A consumer that has delivered more than the stream has shows the loss of messages that no probe saw. */
function shownByConsumers(comparison: Comparison, state: StreamCounters): StreamLoss | undefined {
  const { known, seen, probe } = comparison;
  const delivered = knownOr(seen.consumers, []).flatMap(({ name, delivered: now }) => {
    const before = known.consumers.find((one) => one.name === name)?.delivered ?? null;
    // A consumer can also be created ahead of its stream.
    return before !== null && before <= (known.counters?.lastSeq ?? 0) ? knownOr(now, 0) : [];
  });
  const lastSeq = Math.max(0, ...delivered);
  if (lastSeq <= state.lastSeq || hasFullerReplica(seen, state, lastSeq)) return undefined;
  const skewMs = Math.max(0, ...probe.servers.map(({ clockSkewMs }) => knownOr(clockSkewMs, 0)));
  const deliveredBy = new Date(Date.parse(probe.takenAt) + probe.tookMs + skewMs).toISOString();
  return withConsumers(comparison, { ...newLoss(comparison, lastSeq), firstSeq: state.lastSeq + 1, deliveredBy });
}

/** While publishers write, a follower is often a little ahead of its leader's answer. That one does not count. */
function hasFullerReplica({ replicas, leader }: ObservedStream, state: StreamCounters, wanted: number): boolean {
  if (!isKnown(replicas)) return true;
  return replicas.some(
    (one) =>
      one.state.lastSeq > state.lastSeq &&
      (one.leader !== leader || (state.lastSeq < wanted && one.state.lastSeq >= wanted)),
  );
}

function newLoss({ ledger, known, seen, probe }: Comparison, lastSeq: number): StreamLoss {
  const starts = restartedServers(ledger, known, probe).flatMap(({ startedAt }) => startedAt ?? []);
  const lastStart = starts.sort((a, b) => Date.parse(a) - Date.parse(b)).at(-1);
  const state = knownOr(seen.state, null);
  const delivered = knownOr(seen.consumers, []).map((one) => knownOr(one.delivered, 0));
  return {
    foundAt: probe.takenAt,
    isCertain: false,
    firstSeq: null,
    lastSeq: Math.max(lastSeq, ...delivered.filter((seq) => seq > (state?.lastSeq ?? 0))),
    until: earliest([probe.takenAt, lastStart]),
  };
}

/** Limits remove old messages later, so the first answer stays. Only another loss lowers it. */
function firstLost(
  { firstSeq }: StreamLoss,
  { known, seen: { config } }: Comparison,
  state: StreamCounters,
  continuity: Continuity | null,
): number | null {
  if (firstSeq !== null) return Math.min(firstSeq, state.lastSeq + 1);
  if (continuity === null) return null;
  // What a queue lacks before its first newer message was most likely consumed.
  const isQueue = isKnown(config) && config.retention !== "limits";
  if (!isQueue) return continuity.keptSeq + 1;
  const oldestJob = Math.min(known.counters?.firstSeq ?? 0, state.lastSeq + 1);
  return continuity.reused?.seq ?? Math.max(continuity.keptSeq + 1, oldestJob);
}

/** Notes the consumers that had got lost messages, and did not go back with the stream. */
function withConsumers({ known, seen, probe }: Comparison, loss: StreamLoss): StreamLoss {
  const lastSeq = knownOr(seen.state, null)?.lastSeq ?? 0;
  if (!isKnown(seen.consumers)) return loss;
  const firstSeq = loss.firstSeq ?? loss.lastSeq;
  const isNew = loss.foundAt === probe.takenAt;
  const ahead = seen.consumers.filter(({ name, delivered }) => {
    const before = known.consumers.find((one) => one.name === name)?.delivered ?? 0;
    if (isKnown(delivered) && (delivered > lastSeq || delivered < before)) return delivered > lastSeq;
    // The consumers of a stream that lost everything were on the same disks.
    return loss.consumers?.includes(name) || (isNew && firstSeq > 1 && before >= firstSeq);
  });
  return { ...loss, consumers: ahead.map(({ name }) => name) };
}

const earliest = (times: readonly (string | undefined)[]): string =>
  new Date(Math.min(...times.flatMap((time) => (time === undefined ? [] : Date.parse(time))))).toISOString();
