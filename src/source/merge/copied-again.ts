import { createHash } from "node:crypto";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { headerFields } from "../../formats/header-block.ts";
import { type Message, messagesOf } from "../../formats/message-batches.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type SourceHeader, sourceHeaderOf } from "../../formats/source-header.ts";
import { drain } from "../read-edited.ts";
import { firstFrom, type History, readOnly } from "./history.ts";

/** The messages that a stream has of one source. Sequences are the origin's. */
interface Copied {
  readonly origin: string;
  readonly sequences: SequenceRanges;
  /** The one that was copied last, and when. */
  last: number;
  lastTime: bigint;
  /** The first one, to compare two copies by. `place`: its sequence in the copy. */
  readonly first: { readonly sequence: number; readonly content: string; readonly place: number };
}

export interface CopiedAgain {
  /** Messages of the older history that the newer one has copied again, or is about to. */
  readonly sequences: SequenceRanges;
  /** False: a source has not reached the position of the older history, so the answer may change. */
  readonly isSettled: boolean;
  /** How many messages of an origin lie between the two histories. Filters may have left them out. */
  readonly between: ReadonlyMap<string, number>;
}

export interface CopiedAgainOptions {
  /** The messages of the older history that are meant to come back. */
  readonly returning: SequenceRanges;
  /** Undefined: it is gone, or in another account. */
  readonly openOrigin: (name: string) => Promise<History | undefined>;
  readonly signal?: AbortSignal | undefined;
}

/**
 * A stream with sources that is created again copies what its origins still have, with new sequences and times. Only the
 * headers show which messages of its backup those are. Throws what the sources throw.
 */
export async function copiedAgain(older: History, newer: History, options: CopiedAgainOptions): Promise<CopiedAgain> {
  const { returning, openOrigin, signal } = options;
  const now = await copiedBySource(newer, newer.sequences, signal);
  const differing = new Set<string>();
  const then = await copiedBySource(older, returning, signal, (key, { sequence }, message) => {
    const first = now.get(key)?.first;
    if (first?.sequence === sequence && first.content !== contentOf(message)) differing.add(key);
  });
  const doubled = new Map<string, SequenceRanges>();
  const between = new Map<string, number>();
  for (const [key, before] of then) {
    const after = now.get(key);
    const origin = after && !differing.has(key) ? await openOrigin(before.origin) : undefined;
    if (!after || differing.has(key) || (origin && (await isCreatedSince(origin, before.lastTime)))) continue;
    const coming = origin?.sequences ?? before.sequences;
    doubled.set(key, before.sequences.intersection(after.sequences.union(coming.above(after.last))));
    const missed = origin?.sequences.above(before.last).upTo(after.last).difference(after.sequences);
    const count = missed?.upTo(after.sequences.above(before.last).first).count ?? 0;
    if (count > 0) between.set(before.origin, count);
  }
  const sequences = new SequenceRanges();
  if ([...doubled.values()].some(({ count }) => count > 0)) {
    await eachSourced(older, returning, signal, (key, header, { sequence }) => {
      const isCounted = sequence >= (then.get(key)?.first.place ?? 0);
      if (isCounted && doubled.get(key)?.has(header.sequence)) sequences.append(sequence);
    });
  }
  const isSettled = [...then].every(([key, { last }]) => (now.get(key)?.last ?? 0) >= last);
  return { sequences, isSettled, between };
}

/** A restore in a cluster also gives a new creation time, but keeps the times of the messages. */
export async function isCreatedSince(origin: History, time: bigint): Promise<boolean> {
  const first = await firstFrom(origin, 1);
  return (parseRfc3339(origin.description.created ?? "") ?? 0n) > time && (first === undefined || first.time > time);
}

/** A backup is ahead of its origin's only by what was copied between the two, which is near its end. */
const nearEnd = 65_536;

/** The highest sequence of an origin that the last messages of a history name. Throws what the source throws. */
export async function highestCopied(history: History, origin: string, signal?: AbortSignal): Promise<number> {
  return (await highestCopiedOfEach(history, signal)).get(origin) ?? 0;
}

/** The same for all its origins, by the names in the headers. */
export async function highestCopiedOfEach(history: History, signal?: AbortSignal): Promise<Map<string, number>> {
  const highest = new Map<string, number>();
  await eachSourced(
    history,
    history.sequences.above(Math.max(0, history.sequences.last - nearEnd)),
    signal,
    (_key, { origin, sequence }) => void highest.set(origin, Math.max(highest.get(origin) ?? 0, sequence)),
  );
  return highest;
}

/** The origin's sequence in the last message of each source, by `sourceKey`. Throws what the source throws. */
export async function lastCopied(history: History, signal?: AbortSignal): Promise<Map<string, number>> {
  const last = new Map<string, number>();
  await eachSourced(history, history.sequences, signal, (key, { sequence }) => void last.set(key, sequence));
  return last;
}

type Visit = (key: string, header: SourceHeader, message: Message) => void;

async function copiedBySource(
  history: History,
  only: SequenceRanges,
  signal: AbortSignal | undefined,
  visit?: Visit,
): Promise<Map<string, Copied>> {
  const all = new Map<string, Copied>();
  await eachSourced(history, only, signal, (key, header, message) => {
    const { origin, sequence } = header;
    visit?.(key, header, message);
    const known = all.get(key);
    // A source that goes back has met an origin that was created again. What came before cannot be copied again.
    const copied: Copied =
      known && sequence > known.last
        ? known
        : {
            origin,
            sequences: new SequenceRanges(),
            last: 0,
            lastTime: 0n,
            first: { sequence, content: contentOf(message), place: message.sequence },
          };
    copied.sequences.append(sequence);
    [copied.last, copied.lastTime] = [sequence, message.time];
    all.set(key, copied);
  });
  return all;
}

async function eachSourced(
  { source }: History,
  only: SequenceRanges,
  signal: AbortSignal | undefined,
  visit: Visit,
): Promise<void> {
  const take = (batch: EntryBatch): void => {
    for (const message of messagesOf(batch)) {
      const header = sourceHeaderOf(headerFields(message.headers));
      if (header) visit(header.key ?? header.origin, header, message);
    }
  };
  await drain(readOnly(source, only, take, { signal }));
}

const contentOf = ({ payload }: Message): string => createHash("sha256").update(payload).digest("base64");
