import { consumerFacts, factsOfSequences, isoTime } from "../../formats/directory/archive-facts.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { BackupDescription, BackupSource } from "../backup-source.ts";
import { type AlignOptions, align } from "./align.ts";
import { firstFrom, firstSince, type History } from "./history.ts";
import { type Part, readParts } from "./read-parts.ts";

/** Another stream with the same messages under the same sequences: a mirror, or the origin of a mirror. */
export interface Twin {
  readonly stream: string;
  /** It has nothing of use after this sequence. */
  readonly lastSequence: number;
  /** Its messages among these. Undefined if it cannot be read. */
  readonly open: (wanted: SequenceRanges) => Promise<History | undefined>;
}

export interface TwinOptions extends AlignOptions {
  /** Take nothing after the last sequence of a newer history that continues the older one. */
  readonly staysWithin: boolean;
  /**
   * When `newer` was backed up, if it is a backup; nanoseconds since 1970. It cannot have lost a later message. After a
   * rollback, it may have no new message that dates the loss, and a twin's later messages would extend the old history.
   */
  readonly backedUpAt?: bigint | undefined;
  /** Take nothing that was stored later; nanoseconds since 1970. */
  readonly until?: bigint | undefined;
}

export interface Extended {
  readonly history: History;
  /** The sequences that each twin has given. */
  readonly taken: readonly { readonly stream: string; readonly sequences: SequenceRanges }[];
}

/**
 * Extends a backup by the messages that came after it and that `newer` has lost, as far as twins have them. Only
 * messages of the backup's own history count: a twin may also hold those of a stream that took the name later. Throws
 * what the sources throw.
 */
export async function extendByTwins(
  older: History,
  newer: History,
  twins: readonly Twin[],
  options: TwinOptions,
): Promise<Extended> {
  const further = twins.filter(({ lastSequence }) => lastSequence > older.lastSequence);
  const alignment = further.length > 0 ? await align(older, newer, options) : undefined;
  // An earlier merge has moved the messages, and the twins still have the old sequences.
  if (!alignment || alignment.older.last > 0 || alignment.newer.firstMoved < alignment.fork)
    return { history: older, taken: [] };
  const isContinued = alignment.relation === "continued";
  const since = (await firstFrom(older, older.sequences.last))?.time ?? timeOf(older.description.created) ?? 0n;
  const parting = isContinued ? undefined : await partingTime(newer, alignment.fork, since);
  const layers: (Part & { readonly stream: string; readonly history: History })[] = [];
  let found = new SequenceRanges();
  for (const { stream, lastSequence, open } of further) {
    const last = isContinued && options.staysWithin ? Math.min(lastSequence, newer.lastSequence) : lastSequence;
    if (last <= older.lastSequence) continue;
    const after = SequenceRanges.from([[older.lastSequence + 1, last]]).difference(found);
    const lacking = isContinued ? after.difference(newer.sequences) : after;
    const history = lacking.count > 0 ? await open(after) : undefined;
    if (!history) continue;
    const twin = { ...history, sequences: history.sequences.intersection(after) };
    const diverges = isContinued ? await divergingTime(twin, newer) : undefined;
    const wanted = diverges === undefined ? twin.sequences.intersection(lacking) : twin.sequences;
    const ends = [parting, diverges, options.backedUpAt, options.until === undefined ? undefined : options.until + 1n];
    const sequences = await storedBetween({ ...twin, sequences: wanted }, since, ends);
    if (sequences.count > 0) layers.push({ stream, history, source: history.source, sequences, shift: 0 });
    found = found.union(sequences);
  }
  const newest = layers.find(({ sequences }) => sequences.last === found.last);
  if (!newest) return { history: older, taken: [] };
  const lastTime = (await firstFrom(newest.history, found.last))?.time ?? since;
  const bytes = layers.reduce((sum, { history, sequences }) => sum + sequences.count * averageBytes(history), 0);
  return { history: withParts(older, layers, { sequences: found, lastTime, bytes }), taken: layers };
}

const timeOf = (text: string | undefined): bigint | undefined => parseRfc3339(text ?? "") ?? undefined;

/**
 * When `newer` began to give the sequences to other messages. Undefined: it has no message, and is not younger.
 *
 * A merged stream can have messages from before its creation. If a twin's copies of those extended the backup, `newer`
 * would seem to continue it, and the backup's own messages would seem to be there already.
 */
async function partingTime(newer: History, fork: number, since: bigint): Promise<bigint | undefined> {
  const created = timeOf(newer.description.created);
  const isNewStream = created !== undefined && created > since && fork <= (newer.sequences.first || fork);
  const forkTime = (await firstFrom(newer, fork))?.time;
  if (!isNewStream) return forkTime;
  return forkTime !== undefined && since < forkTime && forkTime < created ? forkTime : created;
}

/** A stream that was set back goes on from the backup too, but with later messages than the twin has there. */
async function divergingTime(twin: History, newer: History): Promise<bigint | undefined> {
  const { first, count } = twin.sequences.intersection(newer.sequences);
  if (count === 0) return undefined;
  const own = await firstFrom(twin, first);
  const other = await firstFrom(newer, first);
  return own && other && own.time < other.time ? other.time : undefined;
}

async function storedBetween(
  history: History,
  since: bigint,
  ends: readonly (bigint | undefined)[],
): Promise<SequenceRanges> {
  if (history.sequences.count === 0) return history.sequences;
  // Older messages after the backup's end are its own, which a merge has renumbered since. So is the one at `since`.
  const oldest = await firstFrom(history, history.sequences.first);
  const repeatsBackup = oldest !== undefined && oldest.time < since;
  // A search in an archive finds messages outside of `sequences` too, which does no harm here.
  const first = await firstSince(history, repeatsBackup ? since + 1n : since);
  let sequences = first ? history.sequences.above(first.sequence - 1) : new SequenceRanges();
  for (const end of ends) {
    const late = end === undefined ? undefined : await firstSince({ ...history, sequences }, end);
    if (late) sequences = sequences.upTo(late.sequence - 1);
  }
  return sequences;
}

const averageBytes = ({ description: { facts } }: History): number =>
  Math.round((facts.bytes ?? facts.decodedBytes) / Math.max(1, facts.messages));

function withParts(
  older: History,
  parts: readonly Part[],
  added: { readonly sequences: SequenceRanges; readonly lastTime: bigint; readonly bytes: number },
): History {
  const { consumers, description: before } = older;
  const sequences = older.sequences.union(added.sequences);
  const end = { lastSequence: sequences.last, lastTime: added.lastTime };
  const said = {
    last_seq: end.lastSequence,
    first_ts: before.facts.firstTime,
    last_ts: isoTime(end.lastTime),
    bytes: (before.facts.bytes ?? before.facts.decodedBytes) + added.bytes,
  };
  const description: BackupDescription = {
    ...before,
    archive: undefined,
    live: sequences,
    storedBytes: before.storedBytes + added.bytes,
    facts: factsOfSequences(sequences, said, consumers.map(consumerFacts)),
  };
  const all = [{ source: older.source, sequences: older.sequences, shift: 0 }, ...parts];
  const source: BackupSource = {
    stream: older.source.stream,
    location: older.source.location,
    describe: async () => description,
    consumers: async () => consumers,
    async *read(take, options) {
      yield* readParts(all, take, options);
      return end;
    },
    close: async () => void (await Promise.all(all.map((part) => part.source.close()))),
  };
  return { ...older, source, description, sequences, lastSequence: end.lastSequence };
}
