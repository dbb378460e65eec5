import { rolledBackNotes } from "../../archive/captured-state.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { withPosition } from "../../restore/send/compare/compare-consumers.ts";
import { compareStream } from "../../restore/send/compare/compare-stream.ts";
import { judgeDeviations } from "../../restore/send/compare/deviation.ts";
import type { Context } from "../../system/context.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { notCompared, readStream, unreadable } from "../read-stream.ts";
import { asRestored } from "./as-restored.ts";
import { outlinerFor } from "./drill-route.ts";
import type { RestoredStream } from "./drilled-backup.ts";
import { isCopy } from "./planned-stream.ts";

/** Compares a restored stream with the repository. Throws CANCELLED. */
export async function compareRestored(
  context: Context,
  session: Session,
  restored: RestoredStream,
): Promise<StreamComparison> {
  const { record, firstSequence = 1 } = restored.planned;
  const { stream } = record;
  if (restored.error) return notCompared(stream, `it was not restored: ${restored.error.message}`);
  const notes = [...restored.notes];
  try {
    const outliner = outlinerFor(restored.route);
    // A mirror or source goes on with what the backup of its origin has beyond its own.
    const upTo =
      isCopy(restored.planned) || takesServerEvents(record.config) ? restored.outline.sequences.last : undefined;
    const found = await readStream(context, session, stream, outliner, upTo);
    const { outline: after, info } = found;
    const hasGoneOn = upTo !== undefined && info.state.last_seq > Math.max(upTo, record.through);
    if (hasGoneOn)
      notes.push(
        `it went on ${isCopy(restored.planned) ? "copying" : "taking events"}, up to sequence ${info.state.last_seq}`,
      );
    const lasting = record.consumers.filter(outlivesRestart).map((one) => asRestored(one, record));
    const passing = record.consumers.length - lasting.length;
    if (passing > 0) notes.push(`consumers that end with their client or with the server, not compared: ${passing}`);
    const behind = lasting.filter((one) => isBeforePart(one, firstSequence));
    if (behind.length > 0) {
      const names = shortNameList(behind.map(({ name }) => name));
      notes.push(`consumers that are before the restored part exist, but their positions were not compared: ${names}`);
    }
    const isExplained = isAcknowledged(restored, after, notes) || (hasGoneOn && hasMadeRoom(restored, after, notes));
    const deviations = compareStream(
      {
        outline: isExplained ? undefined : restored.outline,
        // Consumers that are created again count from 1. The restore has compared their positions.
        consumers: lasting.map((one) =>
          restored.route || behind.includes(one) ? { name: one.name } : withPosition(one),
        ),
      },
      { ...found, consumers: found.consumers.filter(outlivesRestart).map(withPosition) },
    );
    // A cluster's snapshot has no list of unacknowledged messages.
    const judged = judgeDeviations(deviations, {
      "consumer-at-floor": "note",
      "consumer-added": restored.route && "ignore",
    });
    const differences = [...(restored.differences ?? []), ...judged.differences];
    notes.push(...judged.notes);
    if (restored.route) notes.push(...rolledBackNotes(lasting));
    return { stream, messages: after.sequences.count, consumers: lasting.length, differences, notes };
  } catch (error) {
    return unreadable(stream, error);
  }
}

/** A server moves such a consumer to the first message that it has, which says nothing about a whole restore. */
const isBeforePart = ({ ack_floor }: ConsumerInfo, firstSequence: number): boolean =>
  ack_floor.stream_seq < firstSequence - 1;

/** The drill's own server publishes those too. */
const takesServerEvents = ({ subjects = [] }: StreamConfig): boolean =>
  subjects.some((subject) => ["$JS.EVENT.>", "$SYS.>"].some((events) => subjectsOverlap(subject, events)));

/** An ephemeral consumer ends with its client, and one in memory with the server. */
const outlivesRestart = ({ config }: ConsumerInfo): boolean => Boolean(config.durable_name) && !config.mem_storage;

/**
 * Whether the server only dropped messages that every consumer had acknowledged, as it does with the retention
 * "interest" and "workqueue".
 */
function isAcknowledged({ outline, mayDrop }: RestoredStream, after: Outline, notes: string[]): boolean {
  const dropped = outline.sequences.difference(after.sequences).count;
  if (dropped === 0 || dropped > mayDrop || after.sequences.difference(outline.sequences).count > 0) return false;
  notes.push(`${countText(dropped, "message")} had been acknowledged by every consumer, and the server removed them`);
  return true;
}

/** Whether the limits of a stream explain that only some of its messages are left after it got newer ones. */
function hasMadeRoom({ outline, planned }: RestoredStream, after: Outline, notes: string[]): boolean {
  const { max_msgs, max_bytes, max_msgs_per_subject, allow_rollup_hdrs } = planned.record.config;
  const isLimited = allow_rollup_hdrs || [max_msgs, max_bytes, max_msgs_per_subject].some((most = 0) => most > 0);
  const dropped = outline.sequences.difference(after.sequences).count;
  if (!isLimited || dropped === 0 || after.sequences.difference(outline.sequences).count > 0) return false;
  notes.push(
    `${countText(dropped, "message")} made room for newer ones, so only the sequences of the rest were compared`,
  );
  return true;
}
