import type { Message } from "../../../formats/message-batches.ts";
import { SubjectPattern } from "../../../formats/subjects/subject-pattern.ts";
import { isText } from "../../../formats/subjects/subject-text.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { holderOf } from "../../../jetstream/holder.ts";
import { limitOf, overwritesMessages } from "../../../jetstream/limit-of.ts";
import { republishOf } from "../../../jetstream/republish-of.ts";
import { formatBytes, shortNameList } from "../../../text/text.ts";
import type { Fault } from "../../plan/fault.ts";
import { copyName, type LiveCopy } from "../../plan/live-copies.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import { fieldOf } from "../../send/publish/acted-upon-headers.ts";

const refusal = (text: string, hint = `A swap brings them back: pass ${Flag.noAppend}.`): Refusal => ({
  code: "append",
  text: `the messages cannot be appended: ${text}`,
  hint,
});

/** Why no message can be appended to this stream. Pure. */
export function streamRefusal({ config }: StreamInfo, isBeingSwapped: boolean): Refusal | undefined {
  if (isBeingSwapped || holderOf({ config }).stage)
    return refusal("a swap has begun", `Finish that: leave out ${Flag.append}.`);
  if (config.mirror) return refusal("a mirror takes messages only from its origin");
  if (config.sealed) return refusal("the stream is sealed");
  if (!config.subjects?.length) return refusal("the stream has no subjects");
  if (config.no_ack === true) return refusal("the stream acknowledges nothing, so nothing would show what it has got");
  if (config.allow_msg_counter === true) return refusal("a counter would count each of them again");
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
    if (!isText(subject)) return "has a subject that is not UTF-8";
    if (!subjects.some((one) => one.covers(subject)))
      return `has the subject ${subject}, which the stream does not take`;
    if (transformed?.covers(subject)) return `has the subject ${subject}, which subject_transform would change`;
    if (fieldOf(headers, "Nats-Schedule") !== undefined)
      return "is a schedule, which would take the place of a newer one";
    return bytes > most ? `would be larger than ${formatBytes(most)} with its new headers` : undefined;
  };
  return (message, bytes) => {
    const reason = reasonAgainst(message, bytes);
    return reason === undefined ? undefined : refusal(`message ${message.sequence} ${reason}`);
  };
}

export const receiverRefusal = ({ sequence }: Message, { name }: StreamConfig): Refusal =>
  refusal(
    `with its new headers, message ${sequence} would be too large for "${name}", which gets it too`,
    `Raise max_msg_size there by 500 bytes. Or a swap brings them back: pass ${Flag.noAppend}.`,
  );

export const lastValueRefusal = ({ name }: StreamConfig): Refusal =>
  refusal(
    `"${name}" gets them too, and keeps one value for each subject, so old ones would replace its live ones`,
    `A swap brings them back: pass ${Flag.noAppend}.`,
  );

export const fullReceiverRefusal = ({ name }: StreamConfig): Refusal =>
  refusal(
    `"${name}" gets them too, has no room for them all, and refuses or drops live messages when it is full`,
    `Raise its limits. Or a swap brings them back: pass ${Flag.noAppend}.`,
  );

/** An interest stream acknowledges such messages, and keeps none. */
export const unwantedRefusal = (count: number): Refusal =>
  refusal(
    `no consumer wants ${count} of them, so the interest stream would drop those`,
    "Create its consumers, and run this again.",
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
    ...(dest ? [`the stream republishes each of them to ${dest} again`] : []),
    ...(copies.length > 0 ? [`its copies get them as new messages, also if they have the old ones: ${names}`] : []),
    ...(dest || copies.length > 0
      ? ["a stream that gets them again needs room for them, or its limits remove older messages"]
      : []),
    ...(overwritesMessages(config) ? ["whoever reads the last message of a subject may get an old one"] : []),
    ...(hasRollups ? ["they lose their Nats-Rollup headers, which would delete newer messages"] : []),
    ...(config.max_age ? ["max_age starts again for them"] : []),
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
  const hint = `A swap (${Flag.noAppend}) avoids that. After an append, create the copy again if it needs those messages.`;
  return copies.flatMap((copy): Fault[] => {
    const { kind, seen, info } = copy;
    if (kind === "source" && wasCreatedAnew && sourcesBeginAgain) return [];
    const its = `its copy "${copyName(copy)}"`;
    if (seen > state.last_seq)
      return [{ text: `${its} has seen sequence ${seen} before, and so skips the messages up to that one`, hint }];
    const hasOneOrigin = kind === "mirror" || (info.config.sources?.length === 1 && !info.config.subjects?.length);
    const isOlder = info.state.messages > 0 && Date.parse(info.state.first_ts) < Date.parse(created);
    if (!wasCreatedAnew || !hasOneOrigin || !isOlder) return [];
    return [
      { text: `${its} has messages of the earlier stream, and has skipped the new ones with their sequences`, hint },
    ];
  });
}
