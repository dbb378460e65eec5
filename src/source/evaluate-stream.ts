import { isRelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import { findMessage } from "../jetstream/capture/find-message.ts";
import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import { isAmong } from "../jetstream/server-times.ts";
import type { Context } from "../system/context.ts";
import type { BackupSource } from "./backup-source.ts";
import { firstFrom, openHistory } from "./merge/history.ts";

/**
 * `back`: it is the restored stream, perhaps with newer messages. `partial`: it has only the beginning of it.
 * `unproven`: it is long enough, but it has no message that could tell. `other`: it is another stream of that name.
 */
export type Verdict = "back" | "partial" | "unproven" | "other";

/** A stream on the server. Times are in milliseconds since 1970. */
export interface JudgedStream {
  readonly info: Pick<StreamInfo, "created" | "state">;
  /** When a message was stored. Undefined: the stream does not have it. */
  timeOf(sequence: number): Promise<number | undefined>;
}

/** What is known of the stream that a restore has made, or was to make. */
export interface ExpectedStream {
  /** The stream's last sequence, whose message may be gone. */
  readonly lastSequence: number;
  /** It had no messages, so none can be missing. */
  readonly isEmpty: boolean;
  /** Creation times that prove it where no message can; RFC 3339. */
  readonly created: readonly string[];
  /** The sequence of its last message up to this one, as far as that is known, or 0. */
  lastKnown(upTo: number): number;
  /** Whether it is worth asking the server for this message. */
  canTell(sequence: number): boolean;
  /** Whether it had a message of this sequence and time. Undefined: that is not known. */
  has(sequence: number, timeMs: number): Promise<boolean | undefined> | boolean | undefined;
}

/**
 * Says whether a live stream is the one that was restored. A restore keeps the sequences and times of messages, and
 * writes them in order. So the last message that both have decides. Servers do not always keep the time of a stream's
 * creation, so that counts only where no message does. Throws what the two arguments throw.
 */
export async function evaluateStream(live: JudgedStream, expected: ExpectedStream): Promise<Verdict> {
  const { state, created } = live.info;
  /** Whether both streams have the same message at this sequence. Undefined: it cannot be compared. */
  const isSame = async (sequence: number): Promise<boolean | undefined> => {
    const isShared = sequence >= Math.max(1, state.first_seq) && sequence <= expected.lastSequence;
    if (state.messages === 0 || !isShared || !expected.canTell(sequence)) return undefined;
    const timeMs = await live.timeOf(sequence);
    return timeMs === undefined ? undefined : await expected.has(sequence, timeMs);
  };
  const reachesEnd = state.last_seq >= expected.lastSequence;
  const lastMatches = await isSame(expected.lastKnown(state.last_seq));
  if (lastMatches) return reachesEnd ? "back" : "partial";

  // The last message differs or cannot be compared. The first one shows whether the stream began as the restored one.
  const lastDiffers = lastMatches === false;
  const firstMatches = await isSame(state.first_seq);
  if (firstMatches) return reachesEnd && !lastDiffers ? "back" : "partial";
  if (firstMatches === false || lastDiffers || !reachesEnd) return "other";

  // No message could be compared.
  return expected.isEmpty || isAmong(created, expected.created) ? "back" : "unproven";
}

/** Asks the stream's leader for its messages. `timeOf` throws what `findMessage` throws. */
export function askedOn(api: JetStreamApi, info: StreamInfo): JudgedStream {
  const { state } = info;
  const timeOf = async (seq: number): Promise<number | undefined> => {
    try {
      return (await findMessage(api, info, { seq }))?.timeMs;
    } catch (error) {
      // The message cannot be read from here, but the state has the times of both ends.
      if (!isRelightError(error, "SNAPSHOT_UNSUPPORTED")) throw error;
      if (seq === state.first_seq) return Date.parse(state.first_ts);
      if (seq === state.last_seq) return Date.parse(state.last_ts);
      throw error;
    }
  };
  return { info, timeOf };
}

/** What a backup does not say about its restored stream. */
export interface RestoredBackup extends Pick<ExpectedStream, "lastSequence" | "created"> {
  /** Messages that had to be published again have new times. */
  readonly mayHaveNewTimes: boolean;
}

/** Expects every message of a backup. Throws what the source throws. */
export async function expectBackup(
  { signal }: Context,
  source: BackupSource,
  { lastSequence, created, mayHaveNewTimes }: RestoredBackup,
): Promise<ExpectedStream> {
  const history = await openHistory(source, signal);
  const { sequences, description } = history;
  return {
    lastSequence,
    isEmpty: sequences.count === 0,
    created: description.created === undefined ? created : [description.created, ...created],
    lastKnown: (upTo) => sequences.upTo(upTo).last,
    canTell: () => true,
    has: async (sequence, timeMs) => {
      const stored = await firstFrom(history, sequence);
      const isEqual = stored?.sequence === sequence && Number(stored.time / 1_000_000n) === timeMs;
      if (isEqual) return true;
      return mayHaveNewTimes ? undefined : false;
    },
  };
}

/** A message by its sequence, and its time in RFC 3339 if that is known. */
interface End {
  readonly sequence: number;
  readonly time: string | null | undefined;
}

/** What a note or a record keeps of a stream. */
export interface StreamEnds extends Partial<Pick<ExpectedStream, "isEmpty" | "created">> {
  readonly lastSequence: number;
  readonly first?: End | undefined;
  readonly last?: End | undefined;
  /** Any message up to this time can only have come by the restore, and no later one did; RFC 3339. */
  readonly storedBy?: string | undefined;
}

/** Expects a stream of which only the ends were noted. Pure. */
export function expectEnds(ends: StreamEnds): ExpectedStream {
  const { lastSequence, isEmpty = false, created = [], first, last, storedBy } = ends;
  const notedTime = (sequence: number): string | undefined =>
    [last, first].find((end) => end?.sequence === sequence && end.time)?.time ?? undefined;
  return {
    lastSequence,
    isEmpty,
    created,
    lastKnown: (upTo) => (last && last.sequence <= upTo ? last.sequence : 0),
    canTell: (sequence) => (notedTime(sequence) ?? storedBy) !== undefined,
    has: (sequence, timeMs) => {
      const time = notedTime(sequence);
      return time ? timeMs === Date.parse(time) : timeMs <= Date.parse(storedBy ?? "");
    },
  };
}
