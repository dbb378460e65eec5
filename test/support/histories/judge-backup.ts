import type { LeaderMessage } from "../ask-leader.ts";
import type { Kind } from "./history.ts";
import { chunkSubject, digestOf, type ObjectInfo, objectInfoPrefix, type Written } from "./writer.ts";

/** A stream, as its leader gave it. */
export interface Seen {
  readonly lastSeq: number;
  readonly messages: readonly LeaderMessage[];
}

/** What is known of a stream around one backup. Nothing of it comes from Relight. */
export interface Evidence {
  readonly kind: Kind;
  /** Read before the writer began. */
  readonly before: Seen;
  /** Read after the backup and the writer had ended. */
  readonly after: Seen;
  readonly written: readonly Written[];
  readonly batches: readonly (readonly Written[])[];
  /** The last sequence that the writer knew to be stored when the backup began; 0 without a writer. */
  readonly acknowledged: number;
}

/**
 * Says what is wrong with the stream that a backup restores to. If the stream held still, only an exact copy passes.
 * Otherwise each key and object must have a value that it had during the backup. Pure.
 */
export function judgeBackup(evidence: Evidence, restored: Seen): readonly string[] {
  const { before, after, acknowledged } = evidence;
  const lowest = Math.min(Math.max(before.lastSeq, acknowledged), after.lastSeq);
  const highest = Math.max(before.lastSeq, after.lastSeq);
  const isEndRight = restored.lastSeq >= lowest && restored.lastSeq <= highest;
  const end = lowest === highest ? `at ${lowest}` : `between ${lowest} and ${highest}`;
  return [
    ...some("messages are missing", missingMessages(evidence, restored)),
    ...some("messages were not in the stream", foreignMessages(evidence, restored)),
    ...some("subjects lack their value, or have an older one", staleSubjects(evidence, restored)),
    ...some("objects are not whole", brokenObjects(restored, before)),
    ...some("atomic batches are cut", cutBatches(evidence, restored)),
    ...(isEndRight ? [] : [`it ends at sequence ${restored.lastSeq}, but the stream ended ${end}`]),
  ];
}

function some(what: string, which: readonly (string | number)[]): readonly string[] {
  if (which.length === 0) return [];
  return [`${what} (${which.length}): ${which.slice(0, 8).join(" ")}${which.length > 8 ? " ..." : ""}`];
}

/** Returns a test of whether a stream has exactly this message. */
function within({ messages }: Seen): (message: LeaderMessage) => boolean {
  const bySequence = new Map(messages.map((one) => [one.seq, one]));
  const fields = ["seq", "time", "subject", "hdrs", "data"] as const;
  return (one) => fields.every((field) => one[field] === bySequence.get(one.seq)?.[field]);
}

const content = ({ subject, data = "" }: Pick<LeaderMessage, "subject" | "data">): string => `${subject} ${data}`;

/** Messages that the stream had all through the backup. */
function missingMessages({ kind, before, after, acknowledged }: Evidence, restored: Seen): readonly number[] {
  const wasThere = within(before);
  const isRestored = within(restored);
  // Keys and objects do not depend on each other. A log must have no hole up to its end.
  const upTo = kind === "bucket" || kind === "objects" ? acknowledged : Math.max(acknowledged, restored.lastSeq);
  return after.messages
    .filter((one) => (one.seq <= before.lastSeq ? wasThere(one) : one.seq <= upTo) && !isRestored(one))
    .map(({ seq }) => seq);
}

/** Messages that were deleted before the backup, or that differ from what the stream had under their sequence. */
function foreignMessages({ before, after, written }: Evidence, restored: Seen): readonly number[] {
  const wasThere = within(before);
  const isThere = within(after);
  const left = new Set(after.messages.map(({ seq }) => seq));
  const sent = new Map(written.map((one) => [content(one), one]));
  const wasOverwritten = (one: LeaderMessage): boolean => {
    const write = sent.get(content(one));
    return write !== undefined && (write.seq ?? one.seq) === one.seq && !left.has(one.seq);
  };
  return restored.messages
    .filter((one) => !wasThere(one) && !isThere(one) && !wasOverwritten(one))
    .map(({ seq }) => seq);
}

/** Keys and objects that existed all through the backup, but lack the value of its beginning and any later one. */
function staleSubjects({ kind, before, after, written, acknowledged }: Evidence, restored: Seen): readonly string[] {
  if (kind !== "bucket" && kind !== "objects") return [];
  const newest = (messages: readonly { subject: string; seq?: number }[]): ReadonlyMap<string, number> =>
    new Map(messages.map(({ subject, seq = 0 }) => [subject, seq]));
  const early = written.filter(({ seq }) => seq !== undefined && seq <= acknowledged);
  const atEnd = newest(after.messages);
  const has = newest(restored.messages);
  return [...newest([...before.messages, ...early])]
    .filter(([subject]) => kind === "bucket" || subject.startsWith(objectInfoPrefix))
    .filter(([subject, seq]) => (atEnd.get(subject) ?? 0) >= seq && (has.get(subject) ?? 0) < seq)
    .map(([subject]) => subject);
}

/** Objects that cannot be read, unless the history itself had deleted their chunks. */
function brokenObjects(restored: Seen, before: Seen): readonly string[] {
  const excused = new Set(unreadable(before).map(({ nuid }) => nuid));
  return unreadable(restored).flatMap(({ name, nuid }) => (excused.has(nuid) ? [] : [name]));
}

function unreadable({ messages }: Seen): readonly ObjectInfo[] {
  const bytes = ({ data = "" }: LeaderMessage): Buffer => Buffer.from(data, "base64");
  const bySubject = Map.groupBy(messages, ({ subject }) => subject);
  return [...bySubject]
    .filter(([subject]) => subject.startsWith(objectInfoPrefix))
    .map(([, infos]) => JSON.parse(bytes(infos.at(-1) as LeaderMessage).toString()) as ObjectInfo)
    .filter(
      (info) => !info.deleted && digestOf((bySubject.get(chunkSubject(info.nuid)) ?? []).map(bytes)) !== info.digest,
    );
}

function cutBatches({ batches }: Evidence, restored: Seen): readonly string[] {
  if (batches.length === 0) return [];
  const has = new Set(restored.messages.map(content));
  return batches.flatMap((batch) => {
    const count = batch.filter((one) => has.has(content(one))).length;
    return count === 0 || count === batch.length ? [] : [`${count}/${batch.length} from ${batch[0]?.seq}`];
  });
}
