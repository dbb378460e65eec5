import type { ArchivedMessage, MessageSource } from "../archive/read/message-source.ts";
import { copiedMessages } from "../archive/read/message-source.ts";
import { type StoredValue, valueOfEntry } from "../archive/read/read-value.ts";
import { isDeletion, selectionForValue } from "../archive/read/stored-value.ts";
import { ignoring, RelightError } from "../errors.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import { formatMessageId, hasMessageId, type MessageId } from "../formats/message-id.ts";
import { Flag } from "../hints/flag.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import type { Repository } from "../repository/repository.ts";
import { isUnreadable, keyOf } from "../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import type { Context } from "../system/context.ts";
import { earlierStreams } from "./backups-at.ts";
import { backupsWithSequence } from "./backups-with-sequence.ts";
import { statesAt } from "./choose-state.ts";
import { toMessageSource } from "./repository-source.ts";
import { StreamReader } from "./stream-reader.ts";
import { plainState, type StreamState } from "./stream-state.ts";

export interface WantedMessage {
  readonly id: MessageId;
  /** In a bucket: the key or object that the message must belong to. */
  readonly name?: string | undefined;
}

/** A message, and a backup that contains it. */
export interface FoundMessage {
  readonly message: ArchivedMessage;
  readonly state: StreamState;
  readonly source: MessageSource;
}

/**
 * Searches all backups of a stream. `last` is its latest backup. An ID without a time can match several messages, if the
 * stream was recreated. Throws USAGE for a name in a stream that is no bucket, and the repository's read errors. Damage
 * is ignored only if an ID with a time is found elsewhere, because the damaged backup may hold another match.
 */
export function findMessages(
  context: Context,
  repository: Repository,
  last: StreamEntry,
  wanted: WantedMessage,
): Promise<FoundMessage[]> {
  return searchStates(context, repository, candidateStates(repository, last, wanted.id), wanted);
}

/**
 * A revision of a key or object, from `state`, or with `searchesAll` from any backup. Throws what {@link findMessages}
 * and {@link requireOneRevision} throw, and MESSAGE_NOT_FOUND for a delete marker.
 */
export async function readRevision(
  context: Context,
  repository: Repository,
  state: StreamState,
  wanted: WantedMessage & { readonly name: string; readonly searchesAll: boolean },
): Promise<StoredValue> {
  const states = wanted.searchesAll ? candidateStates(repository, state.entry, wanted.id) : [state];
  const matches = await searchStates(context, repository, states, wanted);
  const { source, message } = requireOneRevision(matches, state.entry.stream, wanted);
  if (!isDeletion(message)) return valueOfEntry(context, source, message);
  throw new RelightError("MESSAGE_NOT_FOUND", `revision ${message.sequence} of "${wanted.name}" is a delete marker`);
}

async function searchStates(
  { signal }: Context,
  repository: Repository,
  states: Iterable<StreamState> | AsyncIterable<StreamState>,
  { id, name }: WantedMessage,
): Promise<FoundMessage[]> {
  const matches = new Map<bigint, FoundMessage>();
  // Many backups share the segment that has the sequence.
  const matchedSegments = new Set<string>();
  const search = async (state: StreamState): Promise<void> => {
    const reader = await StreamReader.openToRestore(repository, state);
    const source = toMessageSource(reader);
    const subjects = name === undefined ? {} : selectionForValue(source, { name });
    const segment = reader.segments.find(({ first, last }) => first <= id.sequence && id.sequence <= last);
    const segmentId = `${segment?.pack} ${segment?.offset}`;
    if (!segment || matchedSegments.has(segmentId)) return;
    const select = { ...subjects, firstSequence: id.sequence, lastSequence: id.sequence };
    for await (const messages of copiedMessages(source.read, { select, signal })) {
      for (const message of messages) {
        matchedSegments.add(segmentId);
        if (hasMessageId(message, id)) matches.getOrInsert(message.time, { message, state, source });
      }
    }
  };
  let damage: unknown;
  for await (const state of states) {
    signal?.throwIfAborted();
    await search(state).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
      damage ??= error;
    });
    if (id.time !== undefined && matches.size > 0) return [...matches.values()];
  }
  if (damage) throw damage;
  return [...matches.values()];
}

/** The likeliest states come first. Those from the log include the messages that were removed again. */
async function* candidateStates(
  repository: Repository,
  last: StreamEntry,
  { sequence, time }: MessageId,
): AsyncGenerator<StreamState> {
  const withRemoved = (entry: StreamEntry): StreamState => ({ ...plainState(entry), withRemoved: true });
  yield withRemoved(last);
  if (time !== undefined) {
    const states = await statesAt(repository, messageDate(time)).catch(ignoring("SNAPSHOT_NOT_FOUND"));
    const state = states?.get(keyOf(last));
    if (state?.next) yield withRemoved(state.next);
    if (state) yield withRemoved(state.entry);
  }
  for await (const entry of backupsWithSequence(repository, last, sequence)) yield plainState(entry);
  // The backups before losses outlive their snapshots.
  yield* (await earlierStreams(repository, last)).map(plainState);
}

/** The first whole millisecond at which a message existed. */
export const messageDate = (time: bigint): Date => new Date(Number((time + 999_999n) / 1_000_000n));

/** The only match for a revision. Throws MESSAGE_NOT_FOUND, and USAGE if several messages have the number. */
export function requireOneRevision<Match extends { readonly message: Pick<ArchivedMessage, "time"> }>(
  matches: readonly Match[],
  stream: string,
  { id, name }: WantedMessage & { readonly name: string },
): Match {
  const [match, ...others] = matches;
  if (!match) {
    const written = id.time === undefined ? "" : ` (written ${isoTime(id.time)})`;
    throw new RelightError(
      "MESSAGE_NOT_FOUND",
      `revision ${id.sequence}${written} of "${name}" not found in ${stream}`,
      {
        hint: hintWith`List the available revisions: ${suggested`relight undo ${stream} --key ${name} --dry-run`}`,
      },
    );
  }
  if (others.length === 0) return match;
  const ids = matches.map(({ message }) => formatMessageId(id.sequence, isoTime(message.time))).sort();
  throw new RelightError(
    "USAGE",
    `revision ${id.sequence} of "${name}" is ambiguous, because ${stream} was recreated or rolled back`,
    { hint: `Add the time of the write:\n${ids.map((text) => `  ${Flag.revision} ${text}`).join("\n")}` },
  );
}
