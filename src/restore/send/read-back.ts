import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { messagesInBudget } from "../../jetstream/capture/answer-budget.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { largestPossible, maxPayloadOf } from "../../jetstream/link-limit.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { type Patience, until } from "../../system/until.ts";
import { countText } from "../../text/text.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { awaitConsumers } from "./await-consumers.ts";
import { type RestoreOutcome, verifyRestored } from "./verify-restored.ts";

export interface ReadBack {
  readonly info: StreamInfo;
  readonly outcome: RestoreOutcome;
}

export type RecreateConsumers = (names: readonly string[]) => Promise<void>;

/**
 * Compares the restored stream with the archive: counts, consumers, and a sample of messages. If only consumers are
 * missing, `recreate` gets their names once. Throws RESTORE_MISMATCH.
 */
export async function proveRestored(
  session: Session,
  prepared: PreparedRestore,
  context: Context = {},
  recreate?: RecreateConsumers,
): Promise<ReadBack> {
  const found = await retryUntilFound(session.api, () => readBack(uncancelled(context), session, prepared), context);
  const { mismatches, consumers } = found.outcome;
  if (mismatches.length === 0) return found;
  const missing = consumers.flatMap(({ name, outcome }) => (outcome === "missing" ? name : []));
  if (!recreate || missing.length < mismatches.length) throw mismatch(prepared.plan.stream, found.outcome);
  // The comparison names those for which this fails.
  await recreate(missing).catch(ignoring());
  return await proveRestored(session, prepared, context);
}

/** A cluster assigns consumers and deletes expired messages shortly after it has answered. */
const probing: Patience = { withinMs: Number.POSITIVE_INFINITY, everyMs: 20, longestPauseMs: 250 };
/** The limit is no time, because one probe takes seconds while a consumer has no leader. */
const maxProbes = 24;
/** If the meta leader misses a restored consumer, its server asks again every 5 s. This allows for three more tries. */
const assignMs = 17_000;

async function readBack(context: Context, session: Session, { plan, facts }: PreparedRestore): Promise<ReadBack> {
  const { api } = session;
  const probe = async (): Promise<ReadBack> => {
    const asked = api.streamInfo(plan.stream);
    // The consumers of a queue explain the messages that are gone, so they are asked last.
    if (removesAcknowledged(plan.config)) await asked;
    const listing = plan.expected.consumers.length > 0 ? api.consumers(plan.stream) : { consumers: [] };
    const [{ consumers }, info] = await Promise.all([listing, asked]);
    return { info, outcome: verifyRestored(plan, facts, info, consumers) };
  };
  if (plan.action === "merge" && api.connection.info?.cluster)
    await awaitLeaders(api, plan.stream, plan.expected.consumers, context);
  let probes = 0;
  const clock = clockOf(context);
  const assignedBy = clock.monotonic() + assignMs;
  const mayBeAssigned = ({ info, outcome }: ReadBack): boolean =>
    Boolean(info.cluster?.name) &&
    clock.monotonic() < assignedBy &&
    outcome.consumers.some((one) => one.outcome === "missing");
  const isLast = (found: ReadBack): boolean =>
    found.outcome.mismatches.length === 0 || (++probes >= maxProbes && !mayBeAssigned(found));
  let { info, outcome } = await until(context, probing, probe, isLast);
  if (outcome.arrived > 0) {
    const before = plan.expected.streamLastSequence;
    const writers = await whoWrites(api, info, before);
    const note = `${countText(outcome.arrived, "message")} arrived after the restore (last sequence ${before} → ${info.state.last_seq}). Written by ${writers}`;
    outcome = { ...outcome, notes: [...outcome.notes, note], arrivedNote: note };
  }
  // A 2.15 snapshot may have consumers of Relight itself. If this fails, the server deletes them later.
  for (const { name } of facts.consumers.filter(({ config }) => isOwnConsumer(config))) {
    await api.request(`CONSUMER.DELETE.${plan.stream}.${name}`, undefined, { timeoutMs: 2_000 }).catch(() => {});
  }
  if (outcome.mismatches.length > 0 || info.state.messages !== facts.messages) return { info, outcome };
  const { first_seq: first } = info.state;
  const unreadable: number[] = [];
  const read = async (seq: number): Promise<void> => {
    if (!(await findMessage(api, info, { seq }))) unreadable.push(seq);
  };
  const samples = facts.samples.filter((seq) => seq >= first);
  // Each request to a distant server takes time, but each sample may be one of the largest messages.
  const concurrency = messagesInBudget(Math.min(largestPossible(info), maxPayloadOf(api)));
  try {
    await inParallel(samples, concurrency, read);
  } catch (error) {
    if (!isRelightError(error, "PERMISSION_DENIED", "SNAPSHOT_UNSUPPORTED")) throw error;
    const note = `the message counts match, but sample messages could not be read. Cause: ${error.message}`;
    return { info, outcome: { ...outcome, notes: [...outcome.notes, note] } };
  }
  if (unreadable.length === 0) return { info, outcome };
  // A message may have been deleted in the meantime.
  const again = await api.streamInfo(plan.stream);
  if (again.state.messages < info.state.messages) return { info: again, outcome };
  return { info, outcome: { ...outcome, mismatches: [`unreadable sequence numbers: ${unreadable.join(", ")}`] } };
}

/** A cluster lists consumers only after this time if one of them has no leader yet. */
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
    const found = await readBack(uncancelled(context), session, prepared);
    return found.outcome.mismatches.length === 0 ? found : undefined;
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
  const found = new Set<string>();
  for (let seq = state.last_seq; seq > after && seq > state.last_seq - maxRead; seq--) {
    try {
      const message = await findMessage(api, info, { seq });
      if (message) found.add(writers.find(([header]) => header.test(message.headers))?.[1] ?? "publishers");
    } catch (error) {
      // This user may not read the message, or it may be too large.
      if (!isRelightError(error)) throw error;
    }
  }
  return found.size > 0 ? [...found].join(", and ") : "publishers, sources or the server itself";
}
