import type { ConsumerConfig, StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import { removesAcknowledged } from "../jetstream/limit-of.ts";
import { isAtLeast, type ServerVersion } from "../jetstream/server-version.ts";
import { countText, groupDigits } from "../text/text.ts";
import { uncovered } from "./consumer-conflicts.ts";
import type { MeasuredLosses } from "./measure-losses.ts";
import type { LiveStream, UpdateLoss, WantedStream } from "./update-plan.ts";

const waitsForAll = ({ deliver_policy: from = "all", filter_subject, filter_subjects }: ConsumerConfig): boolean =>
  from === "all" && !filter_subject && !(filter_subjects as readonly unknown[] | undefined)?.length;

/**
 * What a stream would lose with the new configuration, at once or later. `created`: consumers that are created first.
 * Pure.
 */
export function planStreamLosses(
  { info, consumers }: LiveStream,
  { config, consumers: created }: WantedStream,
  measured: MeasuredLosses,
  version: ServerVersion,
): UpdateLoss[] {
  const { config: before, state } = info;
  const losses: UpdateLoss[] = [];
  const all = state.messages;
  const deletes = (by: string, messages: number, what: string, exact = true): void => {
    if (messages <= 0) return;
    losses.push({
      by,
      messages,
      text: `${what} deletes ${exact ? "" : "about "}${groupDigits(messages)} of ${countText(all, "message")}`,
    });
  };
  // From 2.10 on, a stream with discard "new" keeps its messages.
  const trims = config.discard !== "new" || !isAtLeast(version, 2, 10);
  const { max_msgs: most = -1, max_bytes: bytes = -1, max_msgs_per_subject: each = -1, max_age: age = 0 } = config;
  if (trims && most > 0) deletes("max_msgs", all - most, `setting max_msgs to ${most}`);
  if (!trims) losses.push(...refusesMore(info, config));
  if (trims && bytes > 0 && state.bytes > bytes) {
    const stay = Math.floor((bytes * all) / state.bytes);
    deletes("max_bytes", all - stay, `setting max_bytes to ${bytes}`, false);
  }
  deletes("max_msgs_per_subject", measured.overEach ?? 0, `setting max_msgs_per_subject to ${each}`);
  if (measured.overEach === null) {
    const text = `setting max_msgs_per_subject to ${each} may delete messages (count unknown: too many subjects)`;
    losses.push({ by: "max_msgs_per_subject", messages: null, text });
  }
  deletes("max_age", measured.tooOld ?? 0, `setting max_age to ${age / 1e9} s`);
  if (measured.tooOld === null) {
    const text = `setting max_age to ${age / 1e9} s deletes older messages (count unknown: this user cannot read the messages over this connection)`;
    losses.push({ by: "max_age", messages: null, text });
  }
  if (measured.outlived !== undefined) {
    const { messages, whole } = measured.outlived;
    const text = `allow_msg_ttl deletes ${whole ? "" : "at least "}${groupDigits(messages)} of ${countText(all, "message")} whose TTL has expired`;
    if (messages > 0 || !whole) losses.push({ by: "allow_msg_ttl", messages, text });
  }
  if (config.retention === "interest" && !removesAcknowledged(before) && all > 0) {
    // Messages that a consumer waits for stay. Several consumers may wait for the same ones.
    const waiting = Math.max(
      0,
      ...consumers.map((one) => one.num_pending + one.num_ack_pending),
      ...created.map((one) => (waitsForAll(one.config) ? all : 0)),
    );
    const gone = Math.max(0, all - waiting);
    const text = `interest retention deletes up to ${groupDigits(gone)} of ${countText(all, "message")} that no consumer needs`;
    if (gone > 0) losses.push({ by: "retention", messages: gone, text });
  }
  losses.push(...lostSubjects(before, config));
  const left = copiedFrom(before).filter((origin) => !copiedFrom(config).includes(origin));
  if (left.length > 0) {
    const by = before.mirror ? "mirror" : "sources";
    losses.push({ by, messages: null, text: `${by}: the stream will stop copying from ${left.join(", ")}` });
  }
  if (config.sealed === true && before.sealed !== true) {
    losses.push({
      by: "sealed",
      messages: null,
      text: "sealed: the stream will permanently reject new messages",
    });
  }
  return losses;
}

/** A stream with discard "new" keeps its messages, but refuses new ones if it exceeds the new limits. */
function refusesMore({ config: before, state }: StreamInfo, config: StreamConfig): UpdateLoss[] {
  const held = { max_msgs: state.messages, max_bytes: state.bytes } as const;
  const isFull = (of: StreamConfig, field: keyof typeof held): boolean =>
    of.discard === "new" && (of[field] ?? -1) > 0 && held[field] >= Number(of[field]);
  return (["max_msgs", "max_bytes"] as const)
    .filter((field) => isFull(config, field) && !isFull(before, field))
    .map((field) => ({
      by: field,
      messages: null,
      text: `${field} ${config[field]}: the stream will be full and will reject new messages (discard "new")`,
    }));
}

const copiedFrom = ({ mirror, sources }: StreamConfig): readonly string[] =>
  [...(mirror ? [mirror] : []), ...(sources ?? [])].map(({ name }) => name);

function lostSubjects(before: StreamConfig, after: StreamConfig): UpdateLoss[] {
  const gone = uncovered(before.subjects ?? [], after.subjects ?? [after.name]);
  if (gone.length === 0) return [];
  const text = `subjects: the stream will no longer fully cover ${gone.join(", ")} (existing messages are kept)`;
  return [{ by: "subjects", messages: null, text }];
}
