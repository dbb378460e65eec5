/**
 * Records the steps of a recovery in the ledger. `noteBegun` is the write-ahead record, and `noteDone` follows once
 * the step's effect is verified.
 *
 * A step's `givesUp` lists the streams that lose their last replica. The ledger's `accepted` has the time at which a
 * stream's state was declared correct: older backups that contain more no longer indicate a loss.
 */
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

/** Forgets the content of streams that were given up without a backup. A backup found later still shows their loss. */
function forgetDiscardedStreams(ledger: Ledger, { givesUp = [] }: NotedStep): Ledger {
  const released = givesUp.filter(({ backup }) => backup === null);
  return released.reduce((updated, { account, stream }) => acceptStream(updated, streamKey(account, stream)), ledger);
}

/**
 * Notes facts about a finished step that no probe shows: that a leader stepped down, how many replicas a stream had,
 * that Relight itself deleted a stream to restore it, and which server was removed.
 */
export function noteDone(ledger: Ledger, step: NotedStep, at: string): Ledger {
  const { server, account, stream } = step.target;
  if (account === null || stream === null) {
    if (step.kind !== "peer-remove" || server === null) return ledger;
    const servers = ledger.servers.map((entry) => (entry.name === server ? { ...entry, removedAt: at } : entry));
    return { ...forgetDiscardedStreams(ledger, step), servers };
  }
  const key = streamKey(account, stream);
  const updated = updateLedgerStream(ledger, key, (entry) => entryAfterStep(entry, step, at));
  // A restore sets `newer` only if it merges into a live stream.
  const isMerge = step.kind === "restore-consumers" || (step.kind === "restore" && step.arguments.newer !== null);
  return isMerge ? withMerged(updated, key, at) : updated;
}

function entryAfterStep(entry: LedgerStream, step: NotedStep, at: string): LedgerStream {
  switch (step.kind) {
    case "step-down":
      return withStepDown(entry, step.target.consumer, at);
    case "scale-down":
      // Idempotent: a repeated scale-down keeps the original replica count.
      return { ...entry, scaledFrom: entry.scaledFrom ?? entry.replicas, stepDownAt: null };
    case "scale-up":
      return { ...entry, scaledFrom: null };
    case "delete-stub":
      // A discarded stream keeps its entry for a while, so that a rerun of the command still accepts its name.
      if (isDiscard(step)) return { ...withoutBaseline(entry), scaledFrom: null, goneOnRequestAt: at };
      return { ...entry, deletedAt: at, restoringAt: null };
    case "restore":
      return { ...asRebuilt(entry, step), scaledFrom: pendingReplicas(entry, step) };
    case "restore-consumers":
      // The undo may have rebuilt the stream.
      return asRebuilt(entry, step);
    default:
      return entry;
  }
}

function withStepDown(entry: LedgerStream, consumerName: string | null, stepDownAt: string): LedgerStream {
  if (consumerName === null) return { ...entry, stepDownAt };
  const consumers = entry.consumers.map((consumer) =>
    consumer.name === consumerName ? { ...consumer, stepDownAt } : consumer,
  );
  return { ...entry, consumers };
}

/** A rebuilt stream and its consumers have new creation times, so the next probe must set a new baseline. */
const asRebuilt = (entry: LedgerStream, step: NotedStep): LedgerStream => ({
  ...withoutBaseline(entry),
  restoredFrom: lineageAfterRestore(entry, step.arguments.created),
  owedConsumers: owedConsumers(entry),
});

/** A merge may leave a stream with less than its backups, as its limits or the keys of a bucket decide. That is no loss. */
export const withMerged = (ledger: Ledger, key: string, at: string): Ledger => ({
  ...ledger,
  accepted: { ...ledger.accepted, [key]: at },
});

/** If a stream is restored with fewer replicas than it had, it gets them back later. */
function pendingReplicas({ replicas, scaledFrom }: LedgerStream, step: NotedStep): number | null {
  const formerReplicas = Math.max(replicas ?? 1, scaledFrom ?? 1);
  return step.arguments.replicas !== null && formerReplicas > step.arguments.replicas ? formerReplicas : null;
}

/** The durable consumers that a restored stream must have again. The next probe clears those that are there. */
function owedConsumers({ consumers, owedConsumers: before = [] }: LedgerStream): readonly PendingConsumer[] {
  const all = [...before, ...consumers.filter(({ durable }) => durable)];
  return [...new Map(all.map(({ name, ackFloor }) => [name, { name, ackFloor }])).values()];
}

/** Creation times of the streams that a restored one continues. The restore gives it a new creation time. */
function lineageAfterRestore(
  { created, restoredFrom = [] }: LedgerStream,
  backupCreated: string | null,
): readonly string[] {
  if (backupCreated === null) return [];
  const lineage = created === null ? restoredFrom : [...restoredFrom, created];
  return isAmong(backupCreated, lineage) ? [...new Set([...restoredFrom, backupCreated])] : [backupCreated];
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
      // Record the removal in advance. `givesUp` is emptied so that `noteDone` does not forget discarded streams before
      // the removal is verified.
      return notePendingRestores(noteDone(ledger, { ...step, givesUp: [] }, at), givesUp, `${server} was removed`, at);
    case "scale-down":
      return noteDone(ledger, step, at);
    case "delete-stub": {
      if (account === null || stream === null) return ledger;
      const withPending = notePendingRestores(ledger, givesUp, "the leftover stream was deleted", at);
      const key = streamKey(account, stream);
      // "keep" means that a recreated mirror is replaced, and its messages stay only in a safety backup. Accept the
      // state, so that backups of the replaced mirror do not indicate a loss.
      const accepted = step.arguments.newer === "keep" ? { ...ledger.accepted, [key]: at } : ledger.accepted;
      return updateLedgerStream({ ...withPending, accepted }, key, (entry) => ({ ...entry, deletedAt: at }));
    }
    case "restore": {
      if (account === null || stream === null) return ledger;
      const withPending = notePendingRestores(ledger, givesUp, mergeBegan, at);
      const withStream = withEntry(withPending, { account, name: stream, created: step.arguments.created }, at);
      return updateLedgerStream(withStream, streamKey(account, stream), (entry) => ({
        ...entry,
        restoringAt: at,
        scaledFrom: pendingReplicas(entry, step),
      }));
    }
    default:
      return ledger;
  }
}
