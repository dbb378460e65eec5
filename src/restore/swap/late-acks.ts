// A server matches an acknowledgement by the names of the stream and the consumer, and by the stream sequence. So if a
// worker holds message 5 during a swap that gives sequence 5 to another message, its late acknowledgement removes that
// other message from the consumer. Source: nats-server server/consumer.go (`processAckMsg`), 2.9 to 2.15.
//
// Invariant: a swap deletes the planned stream only while no job is in flight under such a sequence.

import { canReadStates, fetchExactStates } from "../../backup/repository/consumer-states.ts";
import { RelightError, type RelightErrorOptions } from "../../errors.ts";
import type { ConsumerState } from "../../formats/filestore/consumer-state.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges, sequenceRange } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { storedState } from "../../repository/snapshots/carried-state.ts";
import { readTimers, timedSequences } from "../../source/merge/pending-timers.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { type Patience, until } from "../../system/until.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { isReader } from "../plan/workers-in-use.ts";

/** What the sequences of the live stream will mean after a swap. */
export interface SequenceReuse<Found = SequenceRanges | Promise<SequenceRanges>> {
  /** Those of these live sequences that will name another message. */
  findReused(sequences: SequenceRanges): Found;
  /** The sequences of the new stream whose acknowledgement by this consumer would skip work. */
  unprocessed(consumer: ConsumerInfo): SequenceRanges;
  /**
   * A job counts as abandoned once its `ack_wait` is over, although the server would still accept its acknowledgement. Set
   * where no flag can tell that the workers are stopped.
   */
  readonly trustsAckWait?: boolean | undefined;
  /** How the operator continues if the workers of these consumers are gone. */
  hint(consumers: readonly ConsumerInfo[]): RelightErrorOptions["hint"];
}

/** Most jobs end within the first interval, which saves the snapshot for the exact states. */
const firstLookMs = 500;
const snapshotEveryMs = 10_000;

/** The sequences of the jobs that workers may hold, as far as the API shows them. Pure. */
export const jobsInFlight = (consumer: ConsumerInfo): SequenceRanges =>
  consumer.num_ack_pending > 0 && isReader(consumer)
    ? sequenceRange(consumer.ack_floor.stream_seq + 1, consumer.delivered.stream_seq)
    : new SequenceRanges();

/**
 * {@link jobsInFlight} without the jobs that a NAK has postponed, and those that a merge has listed as pending but nobody
 * has received. Only an exact `state` shows these. `now`: nanoseconds since 1970, by the server's clock. Pure.
 */
export function jobsInProgress(
  consumer: ConsumerInfo,
  state: ConsumerState | undefined,
  { now, trustsAckWait }: { readonly now: bigint; readonly trustsAckWait?: boolean | undefined },
): SequenceRanges {
  const { config, delivered } = consumer;
  const waitNs = BigInt(
    Math.max(Number(config.ack_wait ?? 0), ...(Array.isArray(config.backoff) ? config.backoff : [])),
  );
  const hasExpired = (time: bigint | undefined): boolean =>
    trustsAckWait === true && time !== undefined && time + waitNs < now;
  if (!state) {
    const lastDelivery = parseRfc3339((delivered as { readonly last_active?: string }).last_active ?? "");
    return hasExpired(lastDelivery) ? new SequenceRanges() : jobsInFlight(consumer);
  }
  const timers = readTimers({ ...consumer, state }, sequenceRange(1, delivered.stream_seq));
  return timedSequences(new Map(timers.entries().filter(([, { time = 0n }]) => time <= now && !hasExpired(time))));
}

/** Whether an acknowledgement under one of the `reused` sequences would cover an `unprocessed` message. Pure. */
export function skipsWork(
  { config }: Pick<ConsumerInfo, "config">,
  { reused, unprocessed }: { readonly reused: SequenceRanges; readonly unprocessed: SequenceRanges },
  version: ServerVersion,
): boolean {
  const isCumulative = config.ack_policy === "all" || versionRules(version).acksMovePosition;
  return (isCumulative ? unprocessed.upTo(reused.last) : unprocessed.intersection(reused)).count > 0;
}

interface JobWait {
  readonly stream: StreamInfo;
  readonly reuse: SequenceReuse;
  readonly patience: Patience;
  readonly listConsumers: () => Promise<readonly ConsumerInfo[]>;
}

/**
 * Waits until no worker holds a job whose late acknowledgement would skip another message.
 * Throws RESTORE_REFUSED, and what the API throws.
 */
export async function awaitJobsInFlight(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  { stream, reuse, patience: { withinMs, everyMs }, listConsumers }: JobWait,
): Promise<void> {
  const { name } = stream.config;
  const clock = clockOf(context);
  const isAtRisk = async (consumer: ConsumerInfo, jobs: SequenceRanges): Promise<boolean> => {
    if (jobs.count === 0) return false;
    const sequences = { reused: await reuse.findReused(jobs), unprocessed: reuse.unprocessed(consumer) };
    return skipsWork(consumer, sequences, session.api.hostVersion);
  };
  const listAtRisk = async (): Promise<ConsumerInfo[]> => {
    const atRisk: ConsumerInfo[] = [];
    for (const consumer of await listConsumers())
      if (await isAtRisk(consumer, jobsInFlight(consumer))) atRisk.push(consumer);
    return atRisk;
  };
  const confirm = async (suspects: readonly ConsumerInfo[]): Promise<readonly ConsumerInfo[]> => {
    const startedAt = clock.now();
    const readsStates = suspects.length > 0 && canReadStates(session, stream);
    const consumers = readsStates
      ? await fetchExactStates({ ...context, session, isSafety: true }, stream, suspects)
      : suspects;
    const atRisk: ConsumerInfo[] = [];
    for (const consumer of consumers) {
      // A job that was delivered during the snapshot must not look postponed.
      const listedAt = parseRfc3339(String(consumer.ts)) ?? BigInt(startedAt) * 1_000_000n;
      const now = listedAt + BigInt(Math.ceil(clock.now() - startedAt) + 1_000) * 1_000_000n;
      const jobs = jobsInProgress(consumer, storedState(consumer), { now, trustsAckWait: reuse.trustsAckWait });
      if (await isAtRisk(consumer, jobs)) atRisk.push(consumer);
    }
    return atRisk;
  };

  const end = clock.monotonic() + withinMs;
  for (let isFirst = true; ; isFirst = false) {
    const intervalMs = Math.min(isFirst ? firstLookMs : snapshotEveryMs, end - clock.monotonic());
    const patience = { withinMs: intervalMs, everyMs };
    const atRisk = await confirm(await until(context, patience, listAtRisk, ({ length }) => length === 0));
    if (atRisk.length === 0) return;
    if (clock.monotonic() >= end) throw jobsInFlightError(name, atRisk, reuse);
    if (!isFirst) continue;
    const status = `waiting up to ${withinMs / 1000} s for acknowledgements`;
    context.onEvent?.({ kind: "notice", stream: name, status, text: `${status} on ${formatConsumerNames(atRisk)}` });
  }
}

const jobsInFlightError = (stream: string, consumers: readonly ConsumerInfo[], reuse: SequenceReuse): RelightError =>
  new RelightError(
    "RESTORE_REFUSED",
    `workers of ${formatConsumerNames(consumers)} have unacknowledged messages. The restore reuses their sequence numbers, so a late acknowledgement would skip another message`,
    { context: { stream, hasJobsInFlight: true }, hint: reuse.hint(consumers) },
  );
