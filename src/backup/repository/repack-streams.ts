import { isRelightError } from "../../errors.ts";
import type { PieceWriter } from "../../repository/snapshots/catalogue.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { SegmentSieve } from "../../repository/snapshots/segment-sieve.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { seeStream } from "./live-messages.ts";
import { needsOwnPacks, planRepack, type RepackContext, type StreamMove } from "./plan-repack.ts";
import type { RepackTurn } from "./repack-turn.ts";
import type { StoreContext } from "./store-context.ts";
import { type StoredInRun, storeStream } from "./store-stream.ts";

/** What a run has written again, so that its snapshot needs no pack with deleted messages. */
export interface Repack {
  /** How many packs were due. */
  readonly packs: number;
  /** The size of what was written again. */
  readonly bytes: number;
  /** The streams that still need such packs. */
  readonly left: readonly LeftStream[];
  /** If every pack was due: the streams whose earlier backups are kept until they are released. No repack changes those. */
  readonly kept: readonly Pick<StreamEntry, "account" | "stream">[];
}

export interface LeftStream extends Pick<StreamEntry, "account" | "stream"> {
  /** Why, for people. */
  readonly text: string;
}

export interface RepackedStreams {
  readonly repack: Repack;
  /** The packs that were due. */
  readonly packs: ReadonlySet<string>;
  /** The new entries by "ACCOUNT/STREAM", with what the server showed if it was read again. */
  readonly moved: ReadonlyMap<string, Moved>;
}

type Moved = Pick<StoredInRun, "entry" | "unexpected">;

export interface RepackOptions extends RepackContext, Pick<StoreContext, "progress"> {
  readonly turn: RepackTurn;
  /** Whether the run has backed up this stream. */
  readonly isStored: (entry: StreamEntry) => boolean;
  /** Opens these accounts once more, and maybe others. It leaves out those that fail. */
  readonly revisit: (accounts: readonly string[], work: (context: StoreContext) => Promise<void>) => Promise<void>;
}

/**
 * Writes the live messages of the packs that are due to new ones. No old object changes, so a run that is killed loses
 * nothing. A stream that fails keeps its entry. Throws CANCELLED, and the store's errors while it plans.
 */
export async function repackStreams(options: RepackOptions, entries: readonly StreamEntry[]): Promise<RepackedStreams> {
  const { repository, run, signal } = options;
  const { packs, moves, unread, late, kept } = await planRepack(options, entries, options.turn);
  const left = new Map<StreamEntry, string>([
    ...unread.map((entry) => [entry, "the last backup cannot be read"] as const),
    ...late.map((entry) => [entry, "the repack limit for a single backup was reached"] as const),
  ]);
  const moved = new Map<string, Moved>();
  const writers: PieceWriter[] = [];
  const newWriter = (): PieceWriter => writers[writers.push(run.newWriter()) - 1] as PieceWriter;
  let shared: PieceWriter | undefined;
  const move = async (one: StreamMove, work: (writer: PieceWriter) => Promise<Moved | undefined>): Promise<void> => {
    shared ??= newWriter();
    const writer = needsOwnPacks(one) ? newWriter() : shared;
    try {
      const result = await work(writer);
      if (result) moved.set(keyOf(one.entry), result);
    } catch (error) {
      signal?.throwIfAborted();
      // The backup is complete without it. If a pack could not be written, the commit fails.
      if (!isRelightError(error)) throw error;
      left.set(one.entry, error.message);
    }
    if (writer !== shared) await writer.finish();
  };
  if (moves.length > 0 && repository.readsMessages) {
    const sieve = new SegmentSieve(repository.hash);
    for (const one of moves) await move(one, (writer) => fromRepository(options, one.entry, { packs, writer, sieve }));
  } else if (moves.length > 0) {
    const stored = moves.filter(({ entry }) => options.isStored(entry));
    const byAccount = Map.groupBy(stored, ({ entry }) => entry.account);
    await options.revisit([...byAccount.keys()], async (context) => {
      for (const one of byAccount.get(context.account) ?? [])
        await move(one, (writer) => fromServer({ ...context, leaving: { packs, writer } }, one.entry));
    });
  }
  await shared?.finish();
  if (moves.length > 0) await run.flush();
  for (const { entry } of moves.filter((one) => !left.has(one.entry))) {
    const now = moved.get(keyOf(entry))?.entry;
    if (now && (repository.readsMessages || !(await needsOneOf(options, now, packs)))) continue;
    left.set(entry, "the repository key is write-only, and this backup did not read the messages from the server");
  }
  const bytes = writers.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  const named = [...left].map(([{ account, stream }, text]) => ({ account, stream, text }));
  const unreleased = kept.map(({ account, stream }) => ({ account, stream }));
  return { repack: { packs: packs.size, bytes, left: named, kept: unreleased }, packs, moved };
}

/** The entry keeps its moment, so this works however busy the stream is, and for one that the run has not seen. */
async function fromRepository(
  { repository, run, progress, signal }: RepackOptions,
  entry: StreamEntry,
  { packs, writer, sieve }: NonNullable<StoreContext["leaving"]> & { readonly sieve: SegmentSieve },
): Promise<Moved> {
  const record = await repository.readRecord(entry.record);
  const leaving = record.segments.filter(({ pack }) => packs.has(pack));
  const replaced = new Map<Segment, readonly Segment[]>();
  progress.expect(leaving.reduce((sum, { bytes }) => sum + bytes, 0));
  for await (const [segment, stored] of repository.readPieces(leaving, { isShared: true })) {
    signal?.throwIfAborted();
    const { content, ...about } = sieve.keep(segment, stored, record.live);
    replaced.set(segment, about.messages > 0 ? [{ ...about, ...(await writer.add(content)) }] : []);
    progress.read(segment.bytes);
    await progress.room();
  }
  const segments = record.segments.flatMap((segment) => replaced.get(segment) ?? segment);
  // A record without index pages gets none here, because the first release can read it.
  const written = await storeRecord(run, { ...record, segments }, record.pages ? 0 : Number.POSITIVE_INFINITY);
  return { entry: { ...entry, record: written.record, packs: written.packs }, unexpected: [] };
}

/** The stream may have lost messages since it was stored, so this is a further backup of it. */
async function fromServer(context: StoreContext, entry: StreamEntry): Promise<Moved | undefined> {
  const state = await seeStream(context.session, entry.stream, context.now, context);
  return await storeStream({ ...context, compareWithinMs: Number.POSITIVE_INFINITY }, state, { entry });
}

async function needsOneOf(
  { repository }: RepackContext,
  entry: StreamEntry,
  packs: ReadonlySet<string>,
): Promise<boolean> {
  // The entry also names the packs of the backups before a loss.
  if (!entry.packs.some((pack) => packs.has(pack))) return false;
  return (await repository.readRecord(entry.record)).segments.some(({ pack }) => packs.has(pack));
}
