import { shellCommand } from "../../../hints/shell-command.ts";
import type { AccountInfo, StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { limitOf, removesAcknowledged } from "../../../jetstream/limit-of.ts";
import { readSubjectCounts } from "../../../jetstream/subject-counts.ts";
import { countText } from "../../../text/text.ts";
import { freeBytes } from "../../plan/account-limits.ts";
import type { Findings } from "../../plan/fault.ts";
import { fullLimit } from "../../plan/full-stream.ts";
import type { Received } from "../../plan/receiving-streams.ts";

/** A stream, and how many of its subjects are at `max_msgs_per_subject`. Undefined: that is unknown. */
export interface Room {
  readonly info: StreamInfo;
  readonly fullSubjects: number | undefined;
  /** Those subjects, if the server has listed them. */
  readonly full?: readonly string[] | undefined;
}

/** Never throws. */
export async function readCapacity(api: JetStreamApi, info: StreamInfo): Promise<Room> {
  const { config, state } = info;
  const most = limitOf(config.max_msgs_per_subject);
  const subjects = state.num_subjects ?? 0;
  if (!Number.isFinite(most) || state.messages - subjects < most - 1) return { info, fullSubjects: 0 };
  if (most === 1) return { info, fullSubjects: subjects };
  const counts = await readSubjectCounts(api, info);
  const full = counts && [...counts].flatMap(([subject, count]) => (count >= most ? subject : []));
  return { info, fullSubjects: full?.length, full };
}

/** Whether the stream still takes messages. What was full before is not this restore's doing. Pure. */
export function checkCapacity(before: Room, now: Room): Partial<Findings> {
  const { config, state } = now.info;
  const { name } = config;
  if (config.discard !== "new") return {};
  const fault = (limit: string, what: string): Partial<Findings> => {
    const hint = `Wait for consumers or max_age to free up space, or raise ${limit}: ${shellCommand`nats stream edit ${name}`}`;
    return { faults: [{ text: `"${name}" has reached ${limit} and rejects new messages${what}`, hint }] };
  };
  // A stream that has grown was not full, whatever its messages' usual size suggests.
  const wasFull = fullLimit(before.info.config, before.info.state) && state.bytes <= before.info.state.bytes;
  const limit = !wasFull && fullLimit(config, state);
  if (limit) return fault(limit, "");
  // With one message for each subject, to refuse a second one is what the stream is for.
  if (!config.discard_new_per_subject || config.max_msgs_per_subject === 1) return {};
  const filled = (now.fullSubjects ?? Number.NaN) - (before.fullSubjects ?? Number.NaN);
  if (Number.isNaN(filled)) return { notes: [`cannot check whether all subjects of "${name}" accept new messages`] };
  return filled > 0 ? fault("max_msgs_per_subject", ` on ${countText(filled, "subject")}`) : {};
}

/** For a stream that has got old messages behind its live ones. A queue then drops jobs that nobody has done. Pure. */
export function checkAppended(before: Room, { info: { config, state }, fullSubjects = 0 }: Room): Partial<Findings> {
  // With one message for each subject, a new one replaces the old one anyway.
  const hasFilledSubject =
    fullSubjects > (before.fullSubjects ?? 0) && config.max_msgs_per_subject !== 1 && !config.discard_new_per_subject;
  const limit = (config.discard !== "new" && fullLimit(config, state)) || (hasFilledSubject && "max_msgs_per_subject");
  if (!limit) return {};
  const text = `"${config.name}" has reached ${limit}, so new messages will evict existing messages first, although the restored messages are older`;
  const hint = `Raise ${limit}: ${shellCommand`nats stream edit ${config.name}`}`;
  return removesAcknowledged(config) ? { faults: [{ text, hint }] } : { notes: [text] };
}

/** Whether the account still has room for a message of this stream's usual size. Pure. */
export function checkAccount(
  before: AccountInfo | undefined,
  now: AccountInfo | undefined,
  { config, state }: StreamInfo,
): Partial<Findings> {
  if (!before || !now) return { notes: ["cannot check whether the account has enough storage for new messages"] };
  const usual = state.bytes / Math.max(1, state.messages);
  if (!(freeBytes(now, config) < Math.min(usual, freeBytes(before, config)))) return {};
  const text =
    "the account has reached its storage limit, so its streams reject new messages and its mirrors and sources stop copying";
  return {
    faults: [{ text, hint: "Free up storage or raise the account's limit. To check usage: nats account info" }],
  };
}

/** `areKeys`: a key's new value is meant to replace its old one. */
type Written = Partial<Received> & { readonly areKeys?: boolean };

/** For a stream that has got the old messages a second time. Pure. */
export function checkRemoved(
  before: Room,
  now: Room,
  { areKeys, subjects, messages }: Written = {},
): Partial<Findings> {
  const { state: was } = before.info;
  const { config, state } = now.info;
  const arrived = state.last_seq - was.last_seq;
  // Workers may have made room again, or one large message has gone. So it counts what the stream would have without a limit.
  const passedWith = (added: number): string | undefined => {
    if (was.messages + added > limitOf(config.max_msgs)) return "max_msgs";
    const bytes = was.bytes + (added * state.bytes) / Math.max(1, state.messages);
    return bytes > limitOf(config.max_bytes) ? "max_bytes" : fullLimit(config, state);
  };
  const passed = passedWith(arrived);
  const hasFullSubject = subjects && now.full ? now.full.some((one) => subjects.has(one)) : now.fullSubjects !== 0;
  const dropsOfSubject = !areKeys && hasFullSubject && !config.discard_new_per_subject;
  const limit = (config.discard !== "new" && passed) || (dropsOfSubject && "max_msgs_per_subject");
  // The sequences of a mirror with a filter grow faster than its messages.
  const hasAllSequences = !config.mirror?.filter_subject && !config.mirror?.subject_transforms;
  const hasRemoved =
    state.first_seq > was.first_seq || (hasAllSequences ? state.messages - was.messages < arrived : dropsOfSubject);
  if (!limit || arrived <= 0 || !hasRemoved) return {};
  const { name } = config;
  // The workers of a queue remove messages too, so the traffic of other publishers proves nothing.
  const isQueue = removesAcknowledged(config);
  if (isQueue && !dropsOfSubject && !passedWith(messages ?? arrived)) {
    return { notes: [`cannot tell whether "${name}" briefly reached ${limit} and dropped messages`] };
  }
  const text = isQueue
    ? `"${name}" may have reached ${limit} and evicted messages`
    : `"${name}" reached ${limit} and evicted messages`;
  const time = String(before.info.ts ?? was.last_ts);
  const hint = `If you need the evicted messages, raise ${limit} and restore any that were backed up: ${shellCommand`relight undo ${name} --at ${time}`}`;
  return { faults: [{ text, hint }] };
}
