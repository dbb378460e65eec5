// Decides whether a failure has ended well. It is pure, and imports nothing, so it cannot repeat a mistake of Relight.

export type StreamKind = "log" | "queue" | "bucket";

export interface Stored {
  readonly subject: string;
  /** Ids grow with each message that is sent. */
  readonly id: number;
}

/** Times are in milliseconds since 1970. */
export interface Acknowledged extends Stored {
  readonly stream: string;
  readonly sequence: number;
  readonly sentAt: number;
  readonly at: number;
}

/** A loss that Relight has reported. */
export type Gap =
  | { readonly stream: string; readonly firstSequence: number; readonly lastSequence: number }
  | { readonly stream: string; readonly from: number; readonly until: number };

export interface StreamEvidence {
  readonly name: string;
  readonly kind: StreamKind;
  readonly acknowledged: readonly Acknowledged[];
  readonly stored: readonly Stored[];
  /** Whether Relight has said that the stream's consumer skips messages. */
  readonly isSkipReported: boolean;
}

export interface AlarmPeriod {
  readonly id: string;
  readonly beganAt: number;
  readonly endedAt?: number;
}

export interface Evidence {
  readonly streams: readonly StreamEvidence[];
  /** The ids of the messages that workers have got. */
  readonly done: ReadonlySet<number>;
  readonly gaps: readonly Gap[];
  /** A backup began after this. No gap excuses an earlier message, which must come back. */
  readonly backedUpAt: number;
  /** No gap excuses a message that was sent after this. */
  readonly failedAt: number;
  /** When the operator had finished. */
  readonly recoveredAt: number;
  readonly alarms: readonly AlarmPeriod[];
  readonly alarm: "required" | "allowed" | "forbidden";
  /** By command. */
  readonly exitCodes: Readonly<Record<string, number | null>>;
}

export interface Verdict {
  /** Empty: the failure has ended well. */
  readonly faults: readonly string[];
  /** How many acknowledged messages are lost inside reported gaps. */
  readonly inGaps: number;
  readonly maxOpen: number;
}

/** A receiver gets a new alarm before the end of the one that it replaces. */
const handOverMs = 3_000;

export function judge(evidence: Evidence): Verdict {
  const { streams, alarms, alarm, exitCodes } = evidence;
  const maxOpen = maxOpenOf(alarms);
  const faults = [
    ...streams.flatMap((stream) => streamFaults(stream, evidence)),
    ...Object.entries(exitCodes).flatMap(([command, code]) => (code === 0 ? [] : [`${command} ends with ${code}`])),
    ...alarms.flatMap(({ id, endedAt }) => (endedAt === undefined ? [`the alarm "${id}" stays open`] : [])),
    ...(maxOpen > 1 ? [`${maxOpen} alarms were open at the same time`] : []),
    ...(alarm === "required" && alarms.length === 0 ? ["no alarm was raised"] : []),
    ...(alarm === "forbidden" ? alarms.map(({ id }) => `the alarm "${id}" is false`) : []),
  ];
  const excused = streams.flatMap((stream) =>
    missingOf(stream, evidence.done).filter((message) => isExcused(message, stream, evidence)),
  );
  return { faults, maxOpen, inGaps: excused.length };
}

function streamFaults(stream: StreamEvidence, evidence: Evidence): readonly string[] {
  const { name, acknowledged } = stream;
  const { done, recoveredAt } = evidence;
  const lost = missingOf(stream, done).filter((message) => !isExcused(message, stream, evidence));
  const isNew = ({ sentAt }: Acknowledged): boolean => sentAt > recoveredAt;
  const skipped = waitingOf(stream, done).filter((message) => !isReportedSkip(message, stream, evidence));
  return [
    ...(lost.length > 0 ? [`${name} has lost ${describe(lost)} outside of any reported gap`] : []),
    ...(skipped.length > 0 ? [`the worker of ${name} never got ${describe(skipped)}`] : []),
    ...(acknowledged.some(isNew) ? [] : [`${name} acknowledges no new messages`]),
  ];
}

function missingOf({ kind, acknowledged, stored }: StreamEvidence, done: ReadonlySet<number>): readonly Acknowledged[] {
  const ids = new Set(stored.map(({ id }) => id));
  const values = new Map(stored.map(({ subject, id }) => [subject, id]));
  const isObsolete = ({ subject, id }: Acknowledged): boolean =>
    kind === "queue" ? done.has(id) : kind === "bucket" && (values.get(subject) ?? 0) > id;
  return acknowledged.filter((message) => !ids.has(message.id) && !isObsolete(message));
}

/** The messages that are in the stream, and that its worker has not got. */
export function waitingOf(
  { kind, acknowledged, stored }: Pick<StreamEvidence, "kind" | "acknowledged" | "stored">,
  done: ReadonlySet<number>,
): readonly Acknowledged[] {
  const ids = new Set(stored.map(({ id }) => id));
  return kind === "bucket" ? [] : acknowledged.filter(({ id }) => ids.has(id) && !done.has(id));
}

/** A queue deletes the jobs that its consumer skips. */
const isExcused = (message: Acknowledged, stream: StreamEvidence, evidence: Evidence): boolean =>
  isInGap(message, evidence) || (stream.kind === "queue" && isReportedSkip(message, stream, evidence));

/** A consumer that is ahead of its stream can skip only new messages under sequences that were used before. */
function isReportedSkip({ sequence, sentAt }: Acknowledged, stream: StreamEvidence, { failedAt }: Evidence): boolean {
  const wasUsed = stream.acknowledged.some((earlier) => earlier.sentAt <= failedAt && earlier.sequence >= sequence);
  return stream.isSkipReported && sentAt > failedAt && wasUsed;
}

function isInGap({ stream, sequence, sentAt, at }: Acknowledged, { gaps, backedUpAt, failedAt }: Evidence): boolean {
  const covers = (gap: Gap): boolean =>
    "from" in gap
      ? at >= gap.from && sentAt <= gap.until
      : sequence >= gap.firstSequence && sequence <= gap.lastSequence;
  return at >= backedUpAt && sentAt <= failedAt && gaps.some((gap) => gap.stream === stream && covers(gap));
}

function maxOpenOf(alarms: readonly AlarmPeriod[]): number {
  const openAt = (time: number): number =>
    alarms.filter(({ beganAt, endedAt = Number.POSITIVE_INFINITY }) => beganAt <= time && endedAt > time + handOverMs)
      .length;
  return Math.max(Math.min(alarms.length, 1), ...alarms.map(({ beganAt }) => openAt(beganAt)));
}

/** "3 messages (sequences 7 to 9, acknowledged from 10:00:01 to 10:00:02)" */
function describe(messages: readonly Acknowledged[]): string {
  const ends = [messages[0], messages.at(-1)];
  const sequences = ends.map((message) => message?.sequence).join(" to ");
  const times = ends.map((message) => new Date(message?.at ?? 0).toISOString().slice(11, 19)).join(" to ");
  return `${messages.length} messages (sequences ${sequences}, acknowledged from ${times})`;
}
