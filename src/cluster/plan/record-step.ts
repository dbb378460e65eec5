import { isAmong } from "../../jetstream/server-times.ts";
import {
  acceptStream,
  type Ledger,
  type LedgerStream,
  type PendingConsumer,
  streamKey,
  updateLedgerStream,
  withEntry,
  withoutBaseline,
} from "../state/ledger.ts";
import { mergeBegan, notePendingRestores } from "../state/pending-restores.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { isDiscard } from "./discard-stream.ts";

type NotedStep = Pick<PlanStep, "kind" | "target" | "arguments"> & Partial<Pick<PlanStep, "givesUp">>;

/** Forgets what released streams without a backup held. A backup that turns up later still shows their loss. */
function releasedFor(ledger: Ledger, { givesUp = [] }: NotedStep): Ledger {
  const released = givesUp.filter(({ backup }) => backup === null);
  return released.reduce((known, { account, stream }) => acceptStream(known, streamKey(account, stream)), ledger);
}

/**
 * Notes facts about a finished step that no probe shows: that a leader stepped down, how many replicas a stream had,
 * that Relight itself deleted a stream to restore it, and which server was removed.
 */
export function noteDone(ledger: Ledger, step: NotedStep, at: string): Ledger {
  const { server, account, stream, consumer } = step.target;
  const key = account !== null && stream !== null ? streamKey(account, stream) : null;
  switch (step.kind) {
    case "peer-remove":
      if (key !== null || server === null) return ledger;
      return {
        ...releasedFor(ledger, step),
        servers: ledger.servers.map((one) => (one.name === server ? { ...one, removedAt: at } : one)),
      };
    case "step-down":
      if (key === null) return ledger;
      if (consumer === null) return updateLedgerStream(ledger, key, (one) => ({ ...one, stepDownAt: at }));
      return updateLedgerStream(ledger, key, (one) => ({
        ...one,
        consumers: one.consumers.map((known) => (known.name === consumer ? { ...known, stepDownAt: at } : known)),
      }));
    case "scale-down":
      // If this takes several steps, the first number counts.
      return key === null
        ? ledger
        : updateLedgerStream(ledger, key, (one) => ({
            ...one,
            scaledFrom: one.scaledFrom ?? one.replicas,
            stepDownAt: null,
          }));
    case "scale-up":
      return key === null ? ledger : updateLedgerStream(ledger, key, (one) => ({ ...one, scaledFrom: null }));
    case "delete-stub":
      if (key === null) return ledger;
      // The entry stays for a while, so that the same command can be run again with the stream's name.
      if (isDiscard(step))
        return updateLedgerStream(ledger, key, (one) => ({
          ...withoutBaseline(one),
          scaledFrom: null,
          goneOnRequestAt: at,
        }));
      // From now on it is known why the stream is missing: it will be restored.
      return updateLedgerStream(ledger, key, (one) => ({ ...one, deletedAt: at, restoringAt: null }));
    case "restore":
      return key === null
        ? ledger
        : updateLedgerStream(step.arguments.newer === null ? ledger : withMerged(ledger, key, at), key, (one) => ({
            ...withoutBaseline(one),
            restoredFrom: originsOf(one, step.arguments.created),
            scaledFrom: pendingReplicas(one, step),
            owedConsumers: owedConsumers(one),
          }));
    case "restore-consumers":
      // The undo may have rebuilt the stream, which gives it and its consumers new creation times.
      return key === null
        ? ledger
        : updateLedgerStream(withMerged(ledger, key, at), key, (one) => ({
            ...withoutBaseline(one),
            restoredFrom: originsOf(one, step.arguments.created),
            owedConsumers: owedConsumers(one),
          }));
    default:
      return ledger;
  }
}

/** A merge may leave a stream with less than its backups, as its limits or the keys of a bucket decide. That is no loss. */
export const withMerged = (ledger: Ledger, key: string, at: string): Ledger => ({
  ...ledger,
  accepted: { ...ledger.accepted, [key]: at },
});

/** If a stream is restored with fewer replicas than it had, it gets them back later. */
function pendingReplicas({ replicas, scaledFrom }: LedgerStream, step: NotedStep): number | null {
  const had = Math.max(replicas ?? 1, scaledFrom ?? 1);
  return step.arguments.replicas !== null && had > step.arguments.replicas ? had : null;
}

/** The durable consumers that a restored stream must have again. The next probe clears those that are there. */
function owedConsumers({ consumers, owedConsumers: before = [] }: LedgerStream): readonly PendingConsumer[] {
  const all = [...before, ...consumers.filter(({ durable }) => durable)];
  return [...new Map(all.map(({ name, ackFloor }) => [name, { name, ackFloor }])).values()];
}

/** Creation times of the streams that a restored one continues. The restore gives it a new creation time. */
function originsOf({ created, restoredFrom = [] }: LedgerStream, of: string | null): readonly string[] {
  if (of === null) return [];
  return isAmong(of, created === null ? restoredFrom : [...restoredFrom, created])
    ? [...new Set([...restoredFrom, of])]
    : [of];
}

/**
 * Notes facts about a step before its request is sent. If no answer comes or Relight is killed, the step may still have
 * been done, and only the ledger tells that Relight did it. If it was not done, the note does no harm.
 */
export function noteBegun(ledger: Ledger, step: NotedStep, at: string): Ledger {
  const { server, account, stream } = step.target;
  const { givesUp = [] } = step;
  switch (step.kind) {
    case "peer-remove":
      // Released streams are forgotten only after the removal was verified.
      return notePendingRestores(noteDone(ledger, { ...step, givesUp: [] }, at), givesUp, `${server} was removed`, at);
    case "scale-down":
      return noteDone(ledger, step, at);
    case "delete-stub": {
      if (account === null || stream === null) return ledger;
      const withPending = notePendingRestores(ledger, givesUp, "the leftover stream was deleted", at);
      const key = streamKey(account, stream);
      // A person chose between two streams of this name. The backups of the other one show no loss any more.
      const accepted = step.arguments.newer === "keep" ? { ...ledger.accepted, [key]: at } : ledger.accepted;
      return updateLedgerStream({ ...withPending, accepted }, key, (one) => ({ ...one, deletedAt: at }));
    }
    case "restore":
      return account === null || stream === null
        ? ledger
        : updateLedgerStream(
            withEntry(
              notePendingRestores(ledger, givesUp, mergeBegan, at),
              { account, name: stream, created: step.arguments.created },
              at,
            ),
            streamKey(account, stream),
            (one) => ({
              ...one,
              restoringAt: at,
              scaledFrom: pendingReplicas(one, step),
            }),
          );
    default:
      return ledger;
  }
}
