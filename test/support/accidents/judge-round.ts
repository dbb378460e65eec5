import { isDeepStrictEqual } from "node:util";
import type { LeaderContents, LeaderMessage } from "../ask-leader.ts";
import { versionAtLeast } from "../stream-info.ts";
import { messageBytes, type Round } from "./plan-round.ts";
import type { Sent } from "./publisher.ts";
import type { Worker } from "./worker.ts";

/** What the application has noted. Times are those of `performance.now()`. */
export interface Evidence {
  readonly hadNoRoom?: boolean;
  readonly round: Round;
  readonly sent: readonly Sent[];
  readonly workers: readonly Worker[];
  /** The stream before the accident, and before the undo if there was one. */
  readonly seen: readonly LeaderContents[];
  /** After a filtered purge: the floors of the consumers before the undo. */
  readonly floors?: ReadonlyMap<string, number> | undefined;
  readonly backupBegan: number;
  readonly accidentBegan: number;
  readonly accidentEnded: number;
  readonly undoEnded: number;
  /** Times whose acknowledgements no result can count. */
  readonly uncounted: readonly (readonly [from: number, to: number, why: Excuse])[];
  /** The judge adds to it. */
  readonly excused?: Set<Excuse>;
}

/** What the judge lets pass, and why. A round says which of them it has needed. */
export const excuseReasons = {
  "not backed up": "the accident hit messages that came after the backup",
  "own rules": "the stream's limits removed a message, or its consumers have taken it",
  "new times": "a memory stream is restored by publishing before 2.12, and with a push consumer before 2.14",
  "new sequences": "the stream began again, by the accident or by a controller",
  "floor moved": "a filtered purge made the server pass a message that stays",
  "announced repeats": "the plan said that a consumer gets so many messages twice",
  "last acknowledgements": "they came between the last look at a consumer and the deletion of its stream",
  "killed run": "a consumer acknowledged messages while a run was at work that was then killed",
  "controller first": "a controller made a consumer before the restore did, and the result said so",
  "empty election": "a consumer began again after a kill, before 2.15, and the result named it",
  "needed --at": "the purge of a queue looked like work that was done",
  "no room": "publishers took the room of an append, which said so with the exit code 3",
  "named bystander": "the result named what was wrong with a bystander, and had the exit code 3",
} as const;
export type Excuse = keyof typeof excuseReasons;

export const textOf = ({ data = "" }: LeaderMessage): string => Buffer.from(data, "base64").toString();

/** Where an appended message was before, as its headers say. Undefined for the others. */
function originOf({ hdrs = "" }: LeaderMessage): Pick<LeaderMessage, "seq" | "time"> | undefined {
  const field = (name: string): string | undefined =>
    new RegExp(`^Relight-Original-${name}: (.*)`, "m").exec(atob(hdrs))?.[1];
  const time = field("Time");
  // The server leaves out the zeros at the end.
  return time === undefined ? undefined : { seq: Number(field("Sequence")), time: time.replace(/\.?0*Z$/, "Z") };
}

/** The messages that keep their order. */
const inPlace = (messages: readonly LeaderMessage[]): LeaderMessage[] => messages.filter((one) => !originOf(one));

/** One fault for all texts, or none if there are no texts. */
const fault = (texts: readonly string[], what: string): string[] =>
  texts.length === 0 ? [] : [`${texts.length} ${what}: ${texts.slice(0, 6).join(", ")}`];

/** Notes the excuse if it applies. */
function isExcused({ excused }: Evidence, why: Excuse, applies: boolean): boolean {
  if (applies) excused?.add(why);
  return applies;
}

const wants = ({ plan: { filter } }: Worker, subject: string): boolean => !filter || subject.endsWith(`.${filter}`);

/** A filtered purge can make the server move a floor over a message that stays, which then counts as acknowledged. */
const wasPassed = ({ floors }: Evidence, { plan }: Worker, { seq, subject }: Sent): boolean =>
  plan.filter === "b" && subject.endsWith(".b") && seq <= (floors?.get(plan.name) ?? 0);

/** Such a stream gets new times. */
function isPublishedAgain({ config, setting, workers }: Round): boolean {
  const firstKeepingTimes = workers.some(({ isPush }) => isPush) ? "2.14.0" : "2.12.0";
  return config.storage === "memory" && !versionAtLeast(`${setting.version}.0`, firstKeepingTimes);
}

/** The acknowledged messages, without those that came after the backup and that the accident may have hit. */
function owed({ round, sent, backupBegan, accidentEnded }: Evidence): Sent[] {
  const isSpared = ({ subject }: Sent): boolean =>
    round.accident === "overwritten keys" || (round.accident === "filtered purge" && !subject.endsWith(".a"));
  return sent.filter((one) => one.seq > 0 && (one.ended < backupBegan || one.began > accidentEnded || isSpared(one)));
}

/** The faults of one replica, after publishers and consumers have stopped. */
export function judgeStream(evidence: Evidence, contents: LeaderContents): string[] {
  const { round, sent, seen, accidentBegan, undoEnded } = evidence;
  const copies = Map.groupBy(
    contents.messages.map((one) => ({ ...one, ...originOf(one) })),
    textOf,
  );
  const stored = (text: string): LeaderMessage | undefined => copies.get(text)?.[0];
  const texts = (some: readonly Sent[]): string[] => some.map(({ text, seq }) => `${text} (${seq})`);
  const present = sent.filter(({ text }) => copies.has(text));
  const acknowledged = present.filter(({ seq }) => seq > 0);
  // Only a stream that began again gives new sequences, and a controller may have made one during the undo.
  const keepsSequence = ({ began, ended }: Sent): boolean =>
    ended < accidentBegan || began > undoEnded || (round.accident !== "re-creation" && !round.controllerMs);
  const earlier = seen.flatMap(({ messages }) => messages.filter(textOf));
  const needed = new Set(owed(evidence));
  const isMissing = (one: Sent): boolean =>
    one.seq > 0 &&
    !copies.has(one.text) &&
    !isExcused(evidence, "own rules", mayBeGone(one)) &&
    !isExcused(evidence, "no room", evidence.hadNoRoom === true && one.began < evidence.accidentEnded) &&
    !isExcused(evidence, "not backed up", !needed.has(one));
  const hasMoved = (one: Sent): boolean =>
    stored(one.text)?.seq !== one.seq && !isExcused(evidence, "new sequences", !keepsSequence(one));
  const hasNewTime = (one: LeaderMessage): boolean =>
    (stored(textOf(one))?.time ?? one.time) !== one.time && !isExcused(evidence, "new times", isPublishedAgain(round));
  const mayBeGone = excuses(evidence, contents);
  return [
    ...fault(texts(sent.filter(isMissing)), "messages are missing"),
    ...fault(texts(present.filter(({ text }) => copies.get(text)?.length !== 1)), "messages are doubled"),
    ...fault(texts(present.filter(({ outcome }) => outcome === "refused")), "refused messages were stored"),
    ...fault(texts(present.filter((one) => stored(one.text)?.subject !== one.subject)), "subjects changed"),
    ...fault(texts(acknowledged.filter(hasMoved)), "sequences changed"),
    ...fault(earlier.filter(hasNewTime).map(textOf), "times changed"),
    ...fault(texts(overtaken(acknowledged, contents)), "messages follow one that was sent after them"),
    ...fault(changedSettings(seen[0]?.info.config ?? {}, contents.info.config), "settings changed"),
  ];
}

/** Messages that lie behind one that was sent after their acknowledgement. */
function overtaken(acknowledged: readonly Sent[], { messages }: LeaderContents): Sent[] {
  const byText = new Map(acknowledged.map((one) => [one.text, one]));
  const found: Sent[] = [];
  let latest = 0;
  for (const one of inPlace(messages).flatMap((message) => byText.get(textOf(message)) ?? [])) {
    if (one.ended < latest) found.push(one);
    latest = Math.max(latest, one.firstBegan);
  }
  return found;
}

/** Whether the stream's own rules explain that a message is gone. */
function excuses({ round, sent, workers }: Evidence, { info, messages }: LeaderContents): (one: Sent) => boolean {
  const { retention = "limits", max_msgs, max_bytes, max_msgs_per_subject } = round.config;
  if (retention !== "limits")
    return ({ text, subject }) => workers.every((worker) => !wants(worker, subject) || worker.answered.has(text));
  const byText = new Map(sent.map((one) => [one.text, one]));
  const bySubject = Map.groupBy(messages, ({ subject }) => subject);
  const isFull =
    messages.length === max_msgs || info.state.bytes + (round.appends ? 5 : 2) * messageBytes > Number(max_bytes);
  return (one) => {
    const own = bySubject.get(one.subject) ?? [];
    const ofFullSubject = own.length === max_msgs_per_subject ? own : [];
    const [oldest] = inPlace(isFull ? messages : ofFullSubject);
    return oldest !== undefined && one.firstBegan < (byText.get(textOf(oldest))?.ended ?? 0);
  };
}

function changedSettings(before: object, after: object): string[] {
  const was = new Map(Object.entries(before));
  const is = new Map(Object.entries(after));
  return [...new Set([...was.keys(), ...is.keys()])]
    .filter((key) => !isDeepStrictEqual(was.get(key), is.get(key)))
    .map((key) => `${key} from ${JSON.stringify(was.get(key))} to ${JSON.stringify(is.get(key))}`);
}

/** The faults of a consumer that has nothing left to deliver. `twice` and `mayBeReset`: what the command said of it. */
export function judgeWorker(
  evidence: Evidence,
  worker: Worker,
  { messages }: LeaderContents,
  twice: number,
  mayBeReset = false,
): string[] {
  const { name } = worker.plan;
  const isQueue = "retention" in evidence.round.config;
  const all = [...messages.map((one) => ({ ...one, text: textOf(one) })), ...(isQueue ? owed(evidence) : [])];
  const passed = new Set(evidence.sent.filter((one) => wasPassed(evidence, worker, one)).map(({ text }) => text));
  const missed = all.filter(
    ({ text, subject }) =>
      wants(worker, subject) && !worker.answered.has(text) && !isExcused(evidence, "floor moved", passed.has(text)),
  );
  const foreign = evidence.sent.filter(({ text, subject }) => !wants(worker, subject) && worker.got.has(text));
  const isCounted = ({ confirmed }: { readonly confirmed: number }): boolean =>
    worker.repeats.length <= twice ||
    !evidence.uncounted.some(([from, to, why]) => isExcused(evidence, why, from <= confirmed && confirmed <= to));
  const counted = worker.repeats.filter(isCounted).map(({ text }) => text);
  const [first = ""] = worker.got.keys();
  const hasBegunAgain = counted.length > twice && counted.includes(first);
  const repeats = isExcused(evidence, "empty election", hasBegunAgain && mayBeReset) ? [] : counted;
  isExcused(evidence, Number.isFinite(twice) ? "announced repeats" : "controller first", repeats.length > 0);
  return [
    ...fault([...new Set(missed.map(({ text }) => text))], `messages were never acknowledged by ${name}`),
    ...fault(
      foreign.map(({ text }) => text),
      `messages outside its filter reached ${name}`,
    ),
    ...fault(repeats.length > twice ? repeats : [], `messages, not ${twice}, reached ${name} twice`),
  ];
}
