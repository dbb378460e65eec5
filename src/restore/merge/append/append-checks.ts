import type { Message } from "../../../formats/message-batches.ts";
import { SubjectPattern } from "../../../formats/subjects/subject-pattern.ts";
import { isText } from "../../../formats/subjects/subject-text.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { limitOf, overwritesMessages } from "../../../jetstream/limit-of.ts";
import { holderOf } from "../../../jetstream/name-holder.ts";
import { republishOf } from "../../../jetstream/republish-of.ts";
import { countText, formatBytes, shortNameList } from "../../../text/text.ts";
import type { Fault } from "../../plan/fault.ts";
import { copyName, type LiveCopy } from "../../plan/live-copies.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import { fieldOf } from "../../send/publish/acted-upon-headers.ts";
import type { Eviction } from "./receivers.ts";

const refusal = (text: string, hint = `Pass ${Flag.noAppend} to rebuild the stream instead.`): Refusal => ({
  code: "append",
  text: `cannot append the lost messages: ${text}`,
  hint,
});

/** Why no message can be appended to this stream. Pure. */
export function streamRefusal({ config }: StreamInfo, isBeingSwapped: boolean): Refusal | undefined {
  if (isBeingSwapped || holderOf({ config }).stage)
    return refusal("a rebuild of the stream has already started", `Omit ${Flag.append} to finish the rebuild.`);
  if (config.mirror) return refusal("a mirror only accepts messages from its origin stream");
  if (config.sealed) return refusal("the stream is sealed");
  if (!config.subjects?.length) return refusal("the stream has no subjects");
  if (config.no_ack === true) return refusal("the stream has no_ack set, so publishes cannot be confirmed");
  if (config.allow_msg_counter === true) return refusal("counters in the stream would be incremented twice");
  return undefined;
}

/** Returns a function that says why one message cannot be appended. `bytes`: of its payload and its new headers. Pure. */
export function messageChecker(
  config: StreamConfig,
  maxPayload: number,
): (message: Message, bytes: number) => Refusal | undefined {
  const subjects = (config.subjects ?? []).map((text) => new SubjectPattern(text));
  const { src, dest } = (config.subject_transform ?? {}) as { readonly src?: string; readonly dest?: string };
  const transformed = dest ? new SubjectPattern(src || ">") : undefined;
  const most = Math.min(maxPayload, limitOf(config.max_msg_size));
  const reasonAgainst = ({ subject, headers }: Message, bytes: number): string | undefined => {
    if (!isText(subject)) return "has a subject that is not valid UTF-8";
    if (!subjects.some((one) => one.covers(subject)))
      return `has subject ${subject}, which does not match the stream's subjects`;
    if (transformed?.covers(subject)) return `has subject ${subject}, which subject_transform would rewrite`;
    if (fieldOf(headers, "Nats-Schedule") !== undefined)
      return "is a message schedule and would replace a newer schedule";
    return bytes > most ? `would exceed ${formatBytes(most)} with the added headers` : undefined;
  };
  return (message, bytes) => {
    const reason = reasonAgainst(message, bytes);
    return reason === undefined ? undefined : refusal(`message ${message.sequence} ${reason}`);
  };
}

export const receiverRefusal = ({ sequence }: Message, name: string): Refusal =>
  refusal(
    `with the added headers, message ${sequence} would be too large for downstream stream "${name}"`,
    `Raise max_msg_size of "${name}" by 500 bytes, or pass ${Flag.noAppend} to rebuild the stream instead.`,
  );

export const lastValueRefusal = (name: string): Refusal =>
  refusal(`downstream stream "${name}" keeps one value per subject, so old values would overwrite current values`);

export const fullReceiverRefusal = (name: string): Refusal =>
  refusal(
    `downstream stream "${name}" would exceed its limits and then reject or discard current messages`,
    `Raise the limits of "${name}", or pass ${Flag.noAppend} to rebuild the stream instead.`,
  );

export const evictionRefusal = ({ name, limit }: Eviction): Refusal =>
  refusal(
    `downstream stream "${name}" could exceed ${limit} and evict messages`,
    `Raise ${limit} of "${name}", or pass ${Flag.noAppend} to rebuild the stream instead.`,
  );

/** An interest stream acknowledges such messages, and keeps none. */
export const unwantedRefusal = (count: number): Refusal =>
  refusal(
    `the interest stream would discard ${countText(count, "message")} with no matching consumer`,
    "Create the stream's consumers, then retry.",
  );

interface SetOff {
  readonly config: StreamConfig;
  /** The streams that copy from it. */
  readonly copies: readonly string[];
  /** Some of the messages have `Nats-Rollup`. */
  readonly hasRollups: boolean;
}

/** What else a publish sets off. Pure. */
export function appendWarnings({ config, copies, hasRollups }: SetOff): string[] {
  const { dest } = republishOf(config);
  const names = shortNameList(copies.map((name) => `"${name}"`));
  return [
    ...(dest
      ? [
          `subscribers of "${dest}" will receive the appended messages again, because the stream republishes to that subject`,
        ]
      : []),
    ...(copies.length > 0
      ? [`the appended messages will also be copied to ${names}, even if the originals are already there`]
      : []),
    ...(overwritesMessages(config) ? ["clients that read the last message on a subject may get an old value"] : []),
    ...(hasRollups
      ? ["Nats-Rollup headers are removed from appended messages so that newer messages are not deleted"]
      : []),
    ...(config.max_age ? ["max_age will count from the time of the append, not from the original timestamps"] : []),
  ];
}

/**
 * A copy goes on after the last sequence that it has seen, and an append leaves the stream's sequences as they are.
 * `sourcesBeginAgain`: the server makes a source forget that when its origin is created again. Pure.
 */
export function copiesAhead(
  copies: readonly LiveCopy[],
  { state, created }: StreamInfo,
  { wasCreatedAnew, sourcesBeginAgain }: { readonly wasCreatedAnew: boolean; readonly sourcesBeginAgain: boolean },
): Fault[] {
  const hint = `Pass ${Flag.noAppend} to avoid skipped messages. After an append, recreate the downstream stream if it needs them.`;
  return copies.flatMap((copy): Fault[] => {
    const { kind, seen, info } = copy;
    if (kind === "source" && wasCreatedAnew && sourcesBeginAgain) return [];
    const downstream = `downstream stream "${copyName(copy)}"`;
    if (seen > state.last_seq)
      return [
        {
          text: `${downstream} has already reached sequence ${seen} and will skip all messages up to that sequence`,
          hint,
        },
      ];
    const hasOneOrigin = kind === "mirror" || (info.config.sources?.length === 1 && !info.config.subjects?.length);
    const isOlder = info.state.messages > 0 && Date.parse(info.state.first_ts) < Date.parse(created);
    if (!wasCreatedAnew || !hasOneOrigin || !isOlder) return [];
    return [
      {
        text: `${downstream} contains messages from before the stream was recreated, and skipped new messages with the same sequence numbers`,
        hint,
      },
    ];
  });
}
