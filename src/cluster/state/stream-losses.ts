/**
 * Tracks rollbacks: streams that lost their latest messages, as after a power cut. Publishers soon reuse the lost
 * sequences, so a loss stays open in the ledger even when the counters have caught up.
 *
 * A loss starts as uncertain, because a server can report transient counters. A later probe confirms it, and so does a
 * reused sequence after a restart. It closes here only if the messages reappear or the stream is restored.
 */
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
const minGapMs = 2_000;

/**
 * The open losses after these probes, by the keys of their streams. The result is the same whether or not `ledger` has
 * been merged with them. Pure.
 */
export function streamLosses(ledger: Ledger, { earlier, later }: ClusterState): ReadonlyMap<string, StreamLoss> {
  const probes = [...(earlier ? [earlier] : []), later].map((probe) => ({
    probe,
    streams: new Map(allStreams(probe).map((stream) => [streamKey(stream.account, stream.name), stream])),
  }));
  const losses = new Map<string, StreamLoss>();
  for (const remembered of ledger.streams.filter(canLose)) {
    const key = streamKey(remembered.account, remembered.name);
    let entry = remembered;
    for (const { probe, streams } of probes) {
      const observed = streams.get(key);
      // A probe from before the baseline would look like a rollback, and one from before the loss cannot disprove it.
      const baselineAt = probe === later ? "" : (entry.countersAt ?? "");
      const isStale = probe.takenAt < (entry.loss?.foundAt ?? baselineAt);
      if (observed && !isStale) entry = { ...entry, loss: lossAfter({ ledger, entry, observed, probe }) };
    }
    if (entry.loss) losses.set(key, entry.loss);
  }
  return losses;
}

/** A stream in memory is meant to end with its servers. */
export const canLose = ({ name, storage }: LedgerStream): boolean =>
  storage !== "memory" && !isTemporary({ stream: name });

/** One stream in the ledger and in a probe. */
export interface Comparison {
  readonly ledger: Ledger;
  readonly entry: LedgerStream;
  readonly observed: ObservedStream;
  readonly probe: Probe;
}

/** Whether somebody has restored the stream on running servers. That may leave it with less, and is no accident. */
export function isRestoredOnRequest({ ledger, entry, observed, probe }: Comparison): boolean {
  if (isBeingRestored(entry) || !wasRestored(entry, observed)) return false;
  const hasOldMessages =
    Date.parse(knownOr(observed.state, null)?.firstTime ?? "") <= Date.parse(entry.counters?.lastTime ?? "");
  return hasOldMessages && restartedServers(ledger, entry, probe, entry.loss?.foundAt).length === 0;
}

/** Relight has begun to restore the stream, so changes of it are expected. */
export const isBeingRestored = ({ owed, deletedAt, restoringAt }: LedgerStream): boolean =>
  owed != null || deletedAt !== null || restoringAt !== null;

/** The stream's open loss after one more probe; undefined: it has none. */
function lossAfter(comparison: Comparison): StreamLoss | undefined {
  const { ledger, entry, observed, probe } = comparison;
  const state = knownOr(observed.state, null);
  const mark = continuityMark(entry);
  const { loss } = entry;
  if (state === null || mark === null || !isSameStream(entry, observed)) return loss;
  if (isRestoredOnRequest(comparison)) return undefined;
  const continuity = continuityOf(mark, observed);
  const hasRestarted = restartedServers(ledger, entry, probe).length > 0;
  const isShort = state.lastSeq < mark.seq || compareStates(asState(entry.counters), asState(state)) === "went-back";
  // A standalone server has no plan by which a person could accept a loss. Its backups report one.
  if (!isShort && probe.sight.standalone) return undefined;
  if (!isShort && !continuity?.reused) {
    if (loss) return lossAfterCatchUp(comparison, loss, { continuity, hasRestarted });
    return hasRestarted && !isBeingRestored(entry) ? shownByConsumers(comparison, state) : undefined;
  }
  const hasReusedSequence = Boolean(continuity?.reused);
  const isOnAllReplicas = !hasFullerReplica(observed, state, mark.seq);
  const opensLoss = !isBeingRestored(entry) && (isOnAllReplicas || hasReusedSequence);
  if (!loss && !opensLoss) return undefined;
  const isRepeated = loss !== undefined && Date.parse(probe.takenAt) - Date.parse(loss.foundAt) >= minGapMs;
  // Counters can be transient, but a different message under an old sequence cannot.
  const isCertain = isOnAllReplicas && (isRepeated || (hasRestarted && hasReusedSequence));
  const openLoss = loss ?? newLoss(comparison, mark.seq);
  return withConsumers(comparison, {
    ...openLoss,
    isCertain: openLoss.isCertain || isCertain,
    firstSeq: firstLost(openLoss, comparison, state, continuity),
    until: earliest([openLoss.until, continuity?.reused?.time]),
  });
}

/** A loss whose stream reaches as far as before again, and shows no newer message under the old sequences. */
function lossAfterCatchUp(
  comparison: Comparison,
  loss: StreamLoss,
  { continuity, hasRestarted }: { readonly continuity: Continuity | null; readonly hasRestarted: boolean },
): StreamLoss | undefined {
  if (continuity !== null && continuity.keptSeq >= (loss.firstSeq ?? loss.lastSeq)) return undefined;
  const { check } = comparison.observed;
  if (loss.isCertain || (check !== undefined && !isKnown(check))) return withConsumers(comparison, loss);
  // Nothing is left to compare, as in a work queue. Servers lose messages when they start, so then one probe counts.
  return hasRestarted && loss.deliveredBy === undefined ? { ...loss, isCertain: true } : undefined;
}

/** A consumer that has delivered more than the stream has shows the loss of messages that no probe saw. */
function shownByConsumers(comparison: Comparison, state: StreamCounters): StreamLoss | undefined {
  const { entry, observed, probe } = comparison;
  const delivered = knownOr(observed.consumers, []).flatMap(({ name, delivered: deliveredNow }) => {
    const deliveredBefore = entry.consumers.find((consumer) => consumer.name === name)?.delivered ?? null;
    // A consumer can also be created ahead of its stream.
    return deliveredBefore !== null && deliveredBefore <= (entry.counters?.lastSeq ?? 0)
      ? knownOr(deliveredNow, 0)
      : [];
  });
  const lastSeq = Math.max(0, ...delivered);
  if (lastSeq <= state.lastSeq || hasFullerReplica(observed, state, lastSeq)) return undefined;
  const skewMs = Math.max(0, ...probe.servers.map(({ clockSkewMs }) => knownOr(clockSkewMs, 0)));
  const deliveredBy = new Date(Date.parse(probe.takenAt) + probe.tookMs + skewMs).toISOString();
  return withConsumers(comparison, { ...newLoss(comparison, lastSeq), firstSeq: state.lastSeq + 1, deliveredBy });
}

/** While publishers write, a follower is often a little ahead of its leader's answer. That one does not count. */
function hasFullerReplica(
  { replicas, leader }: ObservedStream,
  state: StreamCounters,
  expectedLastSeq: number,
): boolean {
  if (!isKnown(replicas)) return true;
  return replicas.some((replica) => {
    if (replica.state.lastSeq <= state.lastSeq) return false;
    const hasMissingMessages = state.lastSeq < expectedLastSeq && replica.state.lastSeq >= expectedLastSeq;
    return replica.leader !== leader || hasMissingMessages;
  });
}

function newLoss({ ledger, entry, observed, probe }: Comparison, lastSeq: number): StreamLoss {
  const starts = restartedServers(ledger, entry, probe).flatMap(({ startedAt }) => startedAt ?? []);
  const lastStart = starts.sort((a, b) => Date.parse(a) - Date.parse(b)).at(-1);
  const state = knownOr(observed.state, null);
  const delivered = knownOr(observed.consumers, []).map((consumer) => knownOr(consumer.delivered, 0));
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
  { entry, observed: { config } }: Comparison,
  state: StreamCounters,
  continuity: Continuity | null,
): number | null {
  if (firstSeq !== null) return Math.min(firstSeq, state.lastSeq + 1);
  if (continuity === null) return null;
  // What a queue lacks before its first newer message was most likely consumed.
  const isQueue = isKnown(config) && config.retention !== "limits";
  if (!isQueue) return continuity.keptSeq + 1;
  const oldestJob = Math.min(entry.counters?.firstSeq ?? 0, state.lastSeq + 1);
  return continuity.reused?.seq ?? Math.max(continuity.keptSeq + 1, oldestJob);
}

/** Notes the consumers that had got lost messages, and did not go back with the stream. */
function withConsumers({ entry, observed, probe }: Comparison, loss: StreamLoss): StreamLoss {
  const lastSeq = knownOr(observed.state, null)?.lastSeq ?? 0;
  if (!isKnown(observed.consumers)) return loss;
  const firstSeq = loss.firstSeq ?? loss.lastSeq;
  const isNew = loss.foundAt === probe.takenAt;
  const ahead = observed.consumers.filter(({ name, delivered }) => {
    const deliveredBefore = entry.consumers.find((consumer) => consumer.name === name)?.delivered ?? 0;
    if (isKnown(delivered) && delivered > lastSeq) return true;
    if (isKnown(delivered) && delivered < deliveredBefore) return false;
    // The consumers of a stream that lost everything were on the same disks.
    return loss.consumers?.includes(name) || (isNew && firstSeq > 1 && deliveredBefore >= firstSeq);
  });
  return { ...loss, consumers: ahead.map(({ name }) => name) };
}

const earliest = (times: readonly (string | undefined)[]): string =>
  new Date(Math.min(...times.flatMap((time) => (time === undefined ? [] : Date.parse(time))))).toISOString();
