// If a stream's last backup is unreadable, the run compares the stream with an earlier one. That cannot show a loss of
// only the messages in between. The unreadable backup's snapshot entry still has two counters, which can prove a
// loss, or that nothing is gone. Where they prove neither, the backup records that the comparison is missing.

import { limitOf, overwritesMessages } from "../../jetstream/limit-of.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Uncompared } from "../../repository/snapshots/finding.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { countText } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import { leavesNoTrace } from "../loss/lacks-messages.ts";
import { isLargeLoss } from "../loss/loss-threshold.ts";
import { countBetween } from "../loss/stream-change.ts";
import { endingAt, readFromSequence } from "../reader/read-messages.ts";
import type { History } from "./decide-history.ts";
import type { Loss } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";
import type { StoredMessages } from "./store-messages.ts";

type CurrentStream = Pick<StoredMessages, "info" | "live">;

interface Backups {
  readonly unreadable: StreamEntry;
  /** The backup that the run has compared the stream with. */
  readonly earlier: StreamRecord;
}

/** Whether the unreadable backup has messages that the earlier one lacks. Pure. */
const hasOwnMessages = ({ unreadable, earlier }: ComparedBackups): boolean =>
  wasPresent(unreadable) && unreadable.messages > 0 && unreadable.lastSequence > (earlier?.through ?? 0);

/**
 * Adds such a loss to a history without one. It pins the unreadable backup, because another repository may have it
 * intact. Throws what reading the stream throws.
 */
export async function withLossAfterUnreadable(
  context: StoreContext,
  history: History,
  backups: Backups,
  stream: CurrentStream,
): Promise<History> {
  if (history.pinned || history.isExpectedDeletion || !hasOwnMessages(backups)) return history;
  const isPurgeExpected = streamMatcher(context.expectPurges)(backups.earlier);
  // Only the record could tell a memory stream's loss from a restart.
  const rollback = stream.info.config.storage === "memory" ? undefined : await findRollback(context, backups, stream);
  const loss = rollback ?? (!isPurgeExpected && findRemoval(backups, stream));
  if (!loss) return history;
  const { record, packs, takenAt } = backups.unreadable;
  return {
    ...history,
    notes: [...history.notes, loss],
    pinned: { isContinued: false, reason: loss.text },
    start: { record, packs, takenAt, lastSeenAt: takenAt },
    beforeLosses: [takenAt, ...history.beforeLosses],
  };
}

/** `earlier`: undefined if no record of the stream can be read. */
type ComparedBackups = Pick<Backups, "unreadable"> & { readonly earlier: StreamRecord | undefined };

/**
 * For a stream in which the run has found no loss. Undefined if it provably has all messages that only the unreadable
 * backup had. Throws what reading the stream throws.
 */
export async function findUncompared(
  context: StoreContext,
  backups: ComparedBackups,
  stream: CurrentStream,
): Promise<Uncompared | undefined> {
  const { unreadable } = backups;
  if (!hasOwnMessages(backups) || streamMatcher(context.expectPurges)(unreadable)) return undefined;
  const { lastSequence, messages, takenAt } = unreadable;
  const comparedThrough = backups.earlier?.through ?? 0;
  const hasAllSequences =
    stream.live.countUpTo(lastSequence) >= messages ||
    countBetween(stream.live, comparedThrough + 1, lastSequence) === lastSequence - comparedThrough;
  const isIntact = hasAllSequences && !(await findRollback(context, backups, stream));
  return isIntact ? undefined : { kind: "uncompared", backupAt: takenAt, seenAt: context.started };
}

async function findRollback(
  context: StoreContext,
  { unreadable, earlier }: ComparedBackups,
  { info, live }: CurrentStream,
): Promise<Loss | undefined> {
  const loss = {
    code: "went-back",
    text: "the stream was rolled back since its last backup, which cannot be read",
  } as const;
  if (info.state.last_seq < unreadable.lastSequence) return loss;

  const sequence = live.upTo(unreadable.lastSequence).last;
  if (sequence <= (earlier?.through ?? 0)) return undefined;
  let publishedMs = 0;
  await readFromSequence(context.session, endingAt(info, sequence), sequence, {
    signal: context.signal,
    sink: {
      messages: ({ rows }) => {
        if (rows.sequence[0] === sequence) publishedMs = Number((rows.timestamp[0] as bigint) / 1_000_000n);
      },
      room: async () => {},
    },
  });
  // A backup can store messages until its run ends. The server dates them by its own clock.
  const endedAt = newestTime([unreadable.takenAt, ...context.run.predecessors.snapshots.map((run) => run.finished)]);
  const serverLeadMs = earlier?.serverTime ? Date.parse(earlier.serverTime) - Date.parse(earlier.takenAt) : 0;
  return publishedMs > Date.parse(endedAt) + Math.max(0, serverLeadMs) + clockMarginMs ? loss : undefined;
}

/** Some stores report whole seconds. */
const clockMarginMs = 1_000;

/** Counts only what is certain: the entry does not say which sequences the backup had. */
function findRemoval({ unreadable, earlier }: Backups, { info, live }: CurrentStream): Loss | undefined {
  const configs = [earlier.config, info.config];
  if (configs.some((config) => leavesNoTrace(config) || overwritesMessages(config))) return undefined;
  // After a restart, the sequences of a memory stream begin again.
  if (info.state.last_seq < unreadable.lastSequence) return undefined;
  const hasLimit = configs.some(({ max_age, max_msgs, max_bytes }) =>
    [max_age, max_msgs, max_bytes].some((limit) => Number.isFinite(limitOf(limit))),
  );
  const maxEvicted = hasLimit ? Math.max(0, info.state.first_seq - 1 - earlier.through) : 0;
  const minAdded = unreadable.messages - earlier.live.count;
  const lost = minAdded - maxEvicted - countBetween(live, earlier.through + 1, unreadable.lastSequence);
  if (!isLargeLoss(lost, unreadable.messages)) return undefined;
  const text = `the stream lost at least ${countText(lost, "message")} since its last backup, which cannot be read`;
  return { code: "messages-lost", text };
}
