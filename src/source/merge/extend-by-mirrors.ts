import { consumerFacts, factsOfSequences, isoTime } from "../../formats/directory/archive-facts.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { BackupDescription, BackupSource } from "../backup-source.ts";
import { type AlignOptions, align } from "./align.ts";
import { firstFrom, type History } from "./history.ts";
import { selected } from "./merge-histories.ts";
import { type Part, readParts } from "./read-parts.ts";

/** Another stream with the same messages under the same sequences: a mirror, or the origin of a mirror. */
export interface MirrorInput {
  readonly stream: string;
  /** It has nothing of use after this sequence. */
  readonly lastSequence: number;
  /** Its messages among these. Undefined if it cannot be read. */
  readonly open: (wanted: SequenceRanges) => Promise<History | undefined>;
}

export interface MirrorOptions extends AlignOptions {
  /** Take nothing after the last sequence of a newer history that continues the older one. */
  readonly staysWithin: boolean;
  /**
   * When `newer` was backed up, if it is a backup; nanoseconds since 1970. It cannot have lost a later message. After a
   * rollback, it may have no new message that dates the loss, and a mirror's later messages would extend the old history.
   */
  readonly backedUpAt?: bigint | undefined;
  /** Take nothing that was stored later; nanoseconds since 1970. */
  readonly until?: bigint | undefined;
}

export interface Extended {
  readonly history: History;
  /** The sequences that each mirror has given. */
  readonly taken: readonly { readonly stream: string; readonly sequences: SequenceRanges }[];
}

/**
 * Extends a backup by the messages that came between it and the loss, as far as mirrors have them. A mirror is cut by
 * time, because it may also hold the messages of a stream that took the name later. Like every input, it then gives only
 * messages that no other input has. Throws what the sources throw.
 */
export async function extendByMirrors(
  older: History,
  newer: History,
  mirrors: readonly MirrorInput[],
  options: MirrorOptions,
): Promise<Extended> {
  const { signal, mayHaveNewTimes } = options;
  const further = mirrors.filter(({ lastSequence }) => lastSequence > older.lastSequence);
  const alignment = further.length > 0 ? await align(older, newer, options) : undefined;
  // An earlier merge has moved the messages, and the mirrors still have the old sequences.
  if (!alignment || alignment.older.last > 0 || alignment.newer.firstMoved < alignment.fork)
    return { history: older, taken: [] };
  const isContinued = alignment.relation === "continued";
  const since = (await firstFrom(older, older.sequences.last))?.time ?? timeOf(older.description.created) ?? 0n;
  const parting = isContinued ? undefined : await partingTime(newer, alignment.fork, since);
  const ends = [parting, options.backedUpAt, options.until === undefined ? undefined : options.until + 1n];
  const [before] = BigInt64Array.from(ends.filter((end) => end !== undefined)).sort();
  let history = older;
  const taken: Extended["taken"][number][] = [];
  for (const { stream, lastSequence, open } of further) {
    const last = isContinued && options.staysWithin ? Math.min(lastSequence, newer.lastSequence) : lastSequence;
    if (last <= older.lastSequence) continue;
    const free = SequenceRanges.from([[older.lastSequence + 1, last]]).difference(history.sequences);
    const unused = isContinued ? free.difference(newer.sequences) : free;
    const mirror = unused.count > 0 ? await open(free) : undefined;
    if (!mirror) continue;
    let sequences = await selected(mirror, mirror.sequences.intersection(free), { after: since, before }, signal);
    for (const input of [newer, history]) {
      // A mirror has a message twice after its origin was renumbered, and one pass finds only one of the copies.
      for (let isFound = true; isFound && sequences.count > 0;) {
        const { present } = await align({ ...mirror, sequences }, input, { signal, mayHaveNewTimes });
        isFound = sequences.intersection(present).count > 0;
        sequences = sequences.difference(present);
      }
    }
    if (sequences.count === 0) continue;
    history = await withPart(history, { ...mirror, sequences });
    taken.push({ stream, sequences });
  }
  return { history, taken };
}

const timeOf = (text: string | undefined): bigint | undefined => parseRfc3339(text ?? "") ?? undefined;

/**
 * When `newer` began to give the sequences to other messages. Undefined: it has no message, and is not younger. A merged
 * stream can have messages from before its creation.
 */
async function partingTime(newer: History, fork: number, since: bigint): Promise<bigint | undefined> {
  const created = timeOf(newer.description.created);
  const isNewStream = created !== undefined && created > since && fork <= (newer.sequences.first || fork);
  const forkTime = (await firstFrom(newer, fork))?.time;
  if (!isNewStream) return forkTime;
  return forkTime !== undefined && since < forkTime && forkTime < created ? forkTime : created;
}

async function withPart(older: History, added: History): Promise<History> {
  const { consumers, description: before } = older;
  const sequences = older.sequences.union(added.sequences);
  const last = await firstFrom(sequences.last === added.sequences.last ? added : older, sequences.last);
  const end = { lastSequence: sequences.last, lastTime: last?.time ?? 0n };
  const { facts } = added.description;
  const addedBytes =
    added.sequences.count * Math.round((facts.bytes ?? facts.decodedBytes) / Math.max(1, facts.messages));
  const said = {
    last_seq: end.lastSequence,
    first_ts: before.facts.firstTime,
    last_ts: isoTime(end.lastTime),
    bytes: (before.facts.bytes ?? before.facts.decodedBytes) + addedBytes,
  };
  const description: BackupDescription = {
    ...before,
    archive: undefined,
    storedBy: undefined,
    live: sequences,
    storedBytes: before.storedBytes + addedBytes,
    facts: factsOfSequences(sequences, said, consumers.map(consumerFacts)),
  };
  const parts = [older, added].map((one): Part => ({ source: one.source, sequences: one.sequences, shift: 0 }));
  const source: BackupSource = {
    stream: older.source.stream,
    location: older.source.location,
    describe: async () => description,
    consumers: async () => consumers,
    async *read(take, options) {
      yield* readParts(parts, take, options);
      return end;
    },
    close: async () => void (await Promise.all(parts.map((part) => part.source.close()))),
  };
  return { ...older, source, description, sequences, lastSequence: end.lastSequence };
}
