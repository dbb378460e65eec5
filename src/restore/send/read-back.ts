import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { isUnansweredList } from "../../jetstream/api-error.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { messagesInBudget } from "../../jetstream/capture/answer-budget.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { largestPossible, maxPayloadOf } from "../../jetstream/link-limit.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type Patience, retry, until } from "../../system/until.ts";
import { countText } from "../../text/text.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { awaitConsumers } from "./await-consumers.ts";
import { lostConsumerFault } from "./consumer-faults.ts";
import { type RestoreOutcome, verifyRestored } from "./verify-restored.ts";

export interface ReadBack {
  readonly info: StreamInfo;
  readonly outcome: RestoreOutcome;
}

export interface ConsumerRepair {
  readonly recreate: (names: readonly string[]) => Promise<void>;
  /** A consumer that is still missing afterwards is a fault of the result, instead of an error. */
  readonly isBestEffort?: boolean | undefined;
}

/**
 * Compares the restored stream with the archive: counts, consumers, and a sample of messages. If only consumers are
 * missing, `repair` gets their names once. Throws RESTORE_MISMATCH.
 */
export async function proveRestored(
  session: Session,
  prepared: PreparedRestore,
  context: Context = {},
  repair?: ConsumerRepair,
): Promise<ReadBack> {
  const result = await retryUntilFound(session.api, () => readBack(uncancelled(context), session, prepared), context);
  const { mismatches, consumers } = result.outcome;
  if (mismatches.length === 0) return result;
  const missing = consumers.flatMap(({ name, outcome }) => (outcome === "missing" ? name : []));
  const hasOtherMismatches = missing.length < mismatches.length;
  if (!repair || hasOtherMismatches) throw mismatch(prepared.plan.stream, result.outcome);
  // The second comparison reports any consumer that could not be recreated.
  await repair.recreate(missing).catch(ignoring());
  if (!repair.isBestEffort) return await proveRestored(session, prepared, context);
  const existing = (await session.api.consumerNames(prepared.plan.stream).catch(ignoring())) ?? [];
  const lost = missing.filter((name) => !existing.includes(name));
  const { info, outcome } = await proveRestored(session, withoutConsumers(prepared, lost), context);
  const faults = [...(outcome.faults ?? []), ...lost.map((name) => lostConsumerFault(info.config.name, name))];
  const lostOutcomes = consumers.filter(({ name }) => lost.includes(name));
  return { info, outcome: { ...outcome, faults, consumers: [...outcome.consumers, ...lostOutcomes] } };
}

/** The same restore, whose read-back does not expect these consumers. Pure. */
export function withoutConsumers(prepared: PreparedRestore, names: readonly string[]): PreparedRestore {
  const { plan } = prepared;
  const consumers = plan.expected.consumers.filter((name) => !names.includes(name));
  return { ...prepared, plan: { ...plan, expected: { ...plan.expected, consumers } } };
}

/** A cluster assigns consumers and deletes expired messages shortly after it has answered. */
const probing: Patience = { withinMs: Number.POSITIVE_INFINITY, everyMs: 20, longestPauseMs: 250 };
/** A count instead of a deadline, because one probe takes seconds while a consumer has no leader. */
const maxProbes = 24;
/** If the meta leader misses a restored consumer, its server asks again every 5 s. This allows for three more tries. */
const assignMs = 17_000;

async function readBack(context: Context, { api }: Session, prepared: PreparedRestore): Promise<ReadBack> {
  const compared = await pollUntilMatching(context, api, prepared);
  const result = await withArrivalNote(api, prepared, compared);
  await deleteOwnConsumers(api, prepared);
  // With another message count, a sample may be missing for a legitimate reason, such as expiry.
  const canSample = result.outcome.mismatches.length === 0 && result.info.state.messages === prepared.facts.messages;
  return canSample ? await checkSamples(api, prepared, result) : result;
}

/** Compares counters and consumers until they match or the retries run out. Returns the last comparison. */
async function pollUntilMatching(
  context: Context,
  api: JetStreamApi,
  { plan, facts }: PreparedRestore,
): Promise<ReadBack> {
  // A meta election must not fail a complete restore.
  const isElection = (error: unknown): boolean => mayBeClustered(api) && isUnansweredList(error);
  const listConsumers = () => retry(context, timings.twoElections, () => api.consumers(plan.stream), isElection);
  const probe = async (): Promise<ReadBack> => {
    const infoRequest = api.streamInfo(plan.stream);
    // Read a queue's consumers after its state, so that their deliveries account for every removed message.
    if (removesAcknowledged(plan.config)) await infoRequest;
    const listing = plan.expected.consumers.length > 0 ? listConsumers() : { consumers: [] };
    const [{ consumers }, info] = await Promise.all([listing, infoRequest]);
    return { info, outcome: verifyRestored(plan, facts, info, consumers) };
  };
  if (plan.action === "merge" && mayBeClustered(api))
    await awaitLeaders(api, plan.stream, plan.expected.consumers, context);
  let probes = 0;
  const clock = clockOf(context);
  const assignmentDeadline = clock.monotonic() + assignMs;
  const awaitsAssignment = ({ info, outcome }: ReadBack): boolean =>
    Boolean(info.cluster?.name) &&
    clock.monotonic() < assignmentDeadline &&
    outcome.consumers.some((consumer) => consumer.outcome === "missing");
  const isFinal = (result: ReadBack): boolean => {
    if (result.outcome.mismatches.length === 0) return true;
    probes++;
    return probes >= maxProbes && !awaitsAssignment(result);
  };
  return await until(context, probing, probe, isFinal);
}

/** Adds a note if the stream has received messages since the restore. */
async function withArrivalNote(
  api: JetStreamApi,
  { plan }: PreparedRestore,
  { info, outcome }: ReadBack,
): Promise<ReadBack> {
  if (!outcome.arrived) return { info, outcome };
  const before = plan.expected.streamLastSequence;
  const writers = await whoWrites(api, info, before);
  const note = `${countText(outcome.arrived, "message")} arrived after the restore (last sequence ${before} → ${info.state.last_seq}). Written by ${writers}`;
  return { info, outcome: { ...outcome, notes: [...outcome.notes, note], arrivedNote: note } };
}

/** A 2.15 snapshot may include Relight's temporary consumers. Best effort, because they expire anyway. */
async function deleteOwnConsumers(api: JetStreamApi, { plan, facts }: PreparedRestore): Promise<void> {
  for (const { name } of facts.consumers.filter(({ config }) => isOwnConsumer(config))) {
    await api.request(`CONSUMER.DELETE.${plan.stream}.${name}`, undefined, { timeoutMs: 2_000 }).catch(() => {});
  }
}

/** Reads sample messages, because matching counters do not show that the server can serve them. */
async function checkSamples(
  api: JetStreamApi,
  { plan, facts, content }: PreparedRestore,
  { info, outcome }: ReadBack,
): Promise<ReadBack> {
  const unreadable: number[] = [];
  const read = async (seq: number): Promise<void> => {
    if (!(await findMessage(api, info, { seq }))) unreadable.push(seq);
  };
  const samples = facts.samples.filter((seq) => seq >= info.state.first_seq);
  // Concurrency hides latency, but is bounded because each sample may have the maximum size.
  const maxBytes = Math.max(maxPayloadOf(api), content.largestMessage ?? facts.largestMessage ?? 0);
  const concurrency = messagesInBudget(Math.min(largestPossible(info), maxBytes));
  try {
    await inParallel(samples, concurrency, read);
  } catch (error) {
    if (!isRelightError(error, "PERMISSION_DENIED", "SNAPSHOT_UNSUPPORTED")) throw error;
    const note = `the message counts match, but sample messages could not be read. Cause: ${error.message}`;
    return { info, outcome: { ...outcome, notes: [...outcome.notes, note] } };
  }
  if (unreadable.length === 0) return { info, outcome };
  // A message may have been deleted in the meantime.
  const current = await api.streamInfo(plan.stream);
  if (current.state.messages < info.state.messages) return { info: current, outcome };
  return { info, outcome: { ...outcome, mismatches: [`unreadable sequence numbers: ${unreadable.join(", ")}`] } };
}

/** A consumer listing blocks for this long if any consumer has no leader yet. */
const listMs = 4_000;
/** The last consumers of an archive are the last to get a leader. */
const maxAsked = 16;

/** Waits for the leaders of new consumers, which is quicker than a list that waits for them. Never throws. */
export async function awaitLeaders(
  api: JetStreamApi,
  stream: string,
  names: readonly string[],
  context: Context = {},
): Promise<void> {
  const wait = { stream, names: names.slice(-maxAsked), withinMs: listMs, isReady: isLeaderResponse };
  await awaitConsumers(uncancelled(context), api, wait);
}

/** After a timeout or a lost connection the restore may still have succeeded. Checks that; undefined if it failed. */
export async function proveAfterLostAnswer(
  session: Session,
  prepared: PreparedRestore,
  error: unknown,
  context: Context = {},
): Promise<ReadBack | undefined> {
  if (!isRelightError(error, "TIMEOUT", "CONNECTION_LOST")) return undefined;
  try {
    const result = await readBack(uncancelled(context), session, prepared);
    return result.outcome.mismatches.length === 0 ? result : undefined;
  } catch {
    return undefined;
  }
}

function mismatch(stream: string, outcome: RestoreOutcome): RelightError {
  return new RelightError(
    "RESTORE_MISMATCH",
    `verification of restored stream "${stream}" failed: ${outcome.mismatches.join("; ")}`,
    {
      context: { stream, mismatches: outcome.mismatches },
    },
  );
}

/**
 * Makes the server rewrite the stream's configuration file. The one from a v1 archive may have fields that this server
 * does not know: after a restart it cannot load the stream (2.11.17, 2.12 and later: error 10194).
 * This takes two updates, because the server ignores an update without changes.
 */
export async function settleConfig(session: Session, config: StreamConfig): Promise<void> {
  await session.api.updateStream({ ...config, description: `${config.description ?? ""} ` });
  await session.api.updateStream(config);
}

/** How many of the newest messages to read. */
const maxRead = 16;

/** Headers that tell who wrote a message. Source: nats-server `server/stream.go`, `server/scheduler.go`. */
const writers = [
  // This must come first, because copies keep the headers of the original message.
  [/^Nats-Stream-Source:/im, "source streams"],
  [/^Nats-Marker-Reason:/im, "the server (delete markers for expired messages)"],
  [/^Nats-Scheduler:/im, "message schedules"],
] as const;

/** Says who wrote the messages after a sequence: a stream can grow even if nobody publishes to it. */
export async function whoWrites(api: JetStreamApi, info: StreamInfo, after: number): Promise<string> {
  const { config, state } = info;
  if (config.mirror) return "the mirror's origin stream";
  const names = new Set<string>();
  for (let seq = state.last_seq; seq > after && seq > state.last_seq - maxRead; seq--) {
    try {
      const message = await findMessage(api, info, { seq });
      if (message) names.add(writers.find(([header]) => header.test(message.headers))?.[1] ?? "publishers");
    } catch (error) {
      // This user may not read the message, or it may be too large.
      if (!isRelightError(error)) throw error;
    }
  }
  return names.size > 0 ? [...names].join(", and ") : "publishers, sources or the server itself";
}
