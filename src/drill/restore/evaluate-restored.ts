import { rolledBackNotes } from "../../archive/captured-state.ts";
import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { isCopy } from "../../jetstream/copies/is-copy.ts";
import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { toComparedConsumer } from "../../restore/send/compare/compare-consumers.ts";
import { compareStream } from "../../restore/send/compare/compare-stream.ts";
import { judgeDeviations } from "../../restore/send/compare/deviation.ts";
import { countText, shortNameList } from "../../text/text.ts";
import type { StreamContent } from "../read-stream.ts";
import { asRestored } from "./as-restored.ts";
import type { RestoredStream } from "./drilled-backup.ts";

/** The last sequence to read of a stream that may get new messages in a drill. Undefined: all of it is read. Pure. */
export function comparedUpTo({ planned, outline }: RestoredStream): number | undefined {
  // A mirror or source goes on with what the backup of its origin has beyond its own.
  const mayGoOn = isCopy(planned.record.config) || takesServerEvents(planned.record.config);
  return mayGoOn ? outline.sequences.last : undefined;
}

/** Says how a restored stream differs from its backup. `found`: what was read up to {@link comparedUpTo}. Pure. */
export function evaluateRestored(restored: RestoredStream, found: StreamContent): StreamComparison {
  const { planned, route } = restored;
  const { record, firstSequence = 1 } = planned;
  const notes = [...restored.notes];
  if (hasGoneOn(restored, found)) {
    const how = isCopy(planned.record.config) ? "messages from its origin" : "server events";
    notes.push(`the stream received new ${how} during the drill (up to sequence ${found.info.state.last_seq})`);
  }
  const lasting = record.consumers.filter(outlivesRestart).map((one) => asRestored(one, record));
  const passing = record.consumers.length - lasting.length;
  if (passing > 0) notes.push(`skipped ${countText(passing, "ephemeral or in-memory consumer")}`);
  const behind = lasting.filter((one) => isBeforePart(one, firstSequence));
  if (behind.length > 0) {
    const names = shortNameList(behind.map(({ name }) => name));
    notes.push(`consumer positions before the restored range were not compared: ${names}`);
  }
  const explanation = explainMissing(restored, found);
  if (explanation) notes.push(explanation);
  const deviations = compareStream(
    {
      outline: explanation ? undefined : restored.outline,
      // Consumers that are created again count from 1. The restore has compared their positions.
      consumers: lasting.map((one) => (route || behind.includes(one) ? { name: one.name } : toComparedConsumer(one))),
    },
    { ...found, consumers: found.consumers.filter(outlivesRestart).map(toComparedConsumer) },
  );
  // A cluster's snapshot has no list of unacknowledged messages.
  const judged = judgeDeviations(deviations, { "consumer-at-floor": "note", "consumer-added": route && "ignore" });
  notes.push(...judged.notes);
  if (route) notes.push(...rolledBackNotes(lasting));
  return {
    stream: record.stream,
    messages: found.outline.sequences.count,
    consumers: lasting.length,
    differences: [...(restored.differences ?? []), ...judged.differences],
    notes,
  };
}

/** Why the server was right to remove messages. Undefined if it has removed none, or nothing explains it. */
function explainMissing(restored: RestoredStream, found: StreamContent): string | undefined {
  const backedUp = restored.outline.sequences;
  const kept = found.outline.sequences;
  const missing = backedUp.difference(kept).count;
  const hasUnexpected = kept.difference(backedUp).count > 0;
  if (missing === 0 || hasUnexpected) return undefined;
  const messages = countText(missing, "message");
  // With the retention "interest" or "workqueue".
  const wereAcknowledged = missing <= restored.mayDrop;
  if (wereAcknowledged) return `the server removed ${messages} that all consumers had acknowledged`;
  const haveMadeRoom = hasGoneOn(restored, found) && dropsOldMessages(restored.planned.record.config);
  if (haveMadeRoom) return `stream limits removed ${messages}, so the rest were compared by sequence number only`;
  return undefined;
}

/** Whether a stream that may get new messages in a drill has got some. */
function hasGoneOn(restored: RestoredStream, { info }: StreamContent): boolean {
  const upTo = comparedUpTo(restored);
  return upTo !== undefined && info.state.last_seq > Math.max(upTo, restored.planned.record.through);
}

const dropsOldMessages = ({ max_msgs, max_bytes, max_msgs_per_subject, allow_rollup_hdrs }: StreamConfig): boolean =>
  Boolean(allow_rollup_hdrs) || [max_msgs, max_bytes, max_msgs_per_subject].some((most = 0) => most > 0);

/** A server moves such a consumer to the first message that it has, which says nothing about a whole restore. */
const isBeforePart = ({ ack_floor }: ConsumerInfo, firstSequence: number): boolean =>
  ack_floor.stream_seq < firstSequence - 1;

/** The drill's own server publishes those too. */
const takesServerEvents = ({ subjects = [] }: StreamConfig): boolean =>
  subjects.some((subject) => ["$JS.EVENT.>", "$SYS.>"].some((events) => subjectsOverlap(subject, events)));

/** An ephemeral consumer ends with its client, and one in memory with the server. */
const outlivesRestart = ({ config }: ConsumerInfo): boolean => Boolean(config.durable_name) && !config.mem_storage;
