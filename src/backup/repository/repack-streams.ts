// Carries out a repack: copies the live messages out of packs that also hold deleted ones, so that a prune can erase
// those packs. A write-only key cannot read the repository's messages, and reads them from the server instead.

import { isRelightError } from "../../errors.ts";
import type { PieceWriter } from "../../repository/snapshots/catalogue.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { storeSegment } from "../../repository/snapshots/metadata-piece.ts";
import { storeRecord } from "../../repository/snapshots/record-index.ts";
import { SegmentSieve } from "../../repository/snapshots/segment-sieve.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { seeStream } from "../reader/live-messages.ts";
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
  /** The reason, as shown to the user. */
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
  const { packs, moves, unread, late, kept } = await planRepack(options, entries, options.turn);
  const mover = new StreamMover(options, packs);
  for (const entry of unread) mover.failures.set(entry, "the last backup cannot be read");
  for (const entry of late) mover.failures.set(entry, "the repack limit for a single backup was reached");
  if (moves.length > 0) await mover.moveAll(moves);

  const repack = {
    packs: packs.size,
    bytes: mover.storedBytes,
    left: [...mover.failures].map(([{ account, stream }, text]) => ({ account, stream, text })),
    kept: kept.map(({ account, stream }) => ({ account, stream })),
  };
  return { repack, packs, moved: mover.moved };
}

/** Moves streams out of a set of packs, one stream at a time. */
class StreamMover {
  readonly #options: RepackOptions;
  readonly #packs: ReadonlySet<string>;
  readonly #writers: PieceWriter[] = [];
  /** For the streams that are too small for packs of their own. */
  #sharedWriter: PieceWriter | undefined;
  readonly moved = new Map<string, Moved>();
  /** The streams that still need the old packs, each with the reason. */
  readonly failures = new Map<StreamEntry, string>();

  constructor(options: RepackOptions, packs: ReadonlySet<string>) {
    this.#options = options;
    this.#packs = packs;
  }

  get storedBytes(): number {
    return this.#writers.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  }

  async moveAll(moves: readonly StreamMove[]): Promise<void> {
    const { repository, run } = this.#options;
    if (repository.readsMessages) await this.#moveFromRepository(moves);
    else await this.#moveFromServer(moves);
    await this.#sharedWriter?.finish();
    await run.flush();

    for (const { entry } of moves) {
      if (this.failures.has(entry) || (await this.#hasLeftOldPacks(entry))) continue;
      this.failures.set(
        entry,
        "the repository key is write-only, and this backup did not read the messages from the server",
      );
    }
  }

  async #moveFromRepository(moves: readonly StreamMove[]): Promise<void> {
    const sieve = new SegmentSieve(this.#options.repository.hash);
    const packs = this.#packs;
    for (const move of moves)
      await this.#move(move, (writer) => fromRepository(this.#options, move.entry, { packs, writer, sieve }));
  }

  async #moveFromServer(moves: readonly StreamMove[]): Promise<void> {
    const reachable = moves.filter(({ entry }) => this.#options.isStored(entry));
    const byAccount = Map.groupBy(reachable, ({ entry }) => entry.account);
    const packs = this.#packs;
    await this.#options.revisit([...byAccount.keys()], async (context) => {
      for (const move of byAccount.get(context.account) ?? [])
        await this.#move(move, (writer) => fromServer({ ...context, leaving: { packs, writer } }, move.entry));
    });
  }

  async #move(move: StreamMove, copy: (writer: PieceWriter) => Promise<Moved | undefined>): Promise<void> {
    this.#sharedWriter ??= this.#newWriter();
    const writer = needsOwnPacks(move) ? this.#newWriter() : this.#sharedWriter;
    try {
      const result = await copy(writer);
      if (result) this.moved.set(keyOf(move.entry), result);
    } catch (error) {
      this.#options.signal?.throwIfAborted();
      // The backup is complete without the move. If a pack could not be written, the commit fails.
      if (!isRelightError(error)) throw error;
      this.failures.set(move.entry, error.message);
    }
    if (writer !== this.#sharedWriter) await writer.finish();
  }

  #newWriter(): PieceWriter {
    const writer = this.#options.run.newWriter();
    this.#writers.push(writer);
    return writer;
  }

  async #hasLeftOldPacks(entry: StreamEntry): Promise<boolean> {
    const newEntry = this.moved.get(keyOf(entry))?.entry;
    if (!newEntry) return false;
    return this.#options.repository.readsMessages || !(await hasSegmentsIn(this.#options, newEntry, this.#packs));
  }
}

/** The entry keeps its point in time, so this also works for a busy stream, and for one that the run has not read. */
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
    const kept = sieve.keep(segment, stored, record.live);
    replaced.set(segment, kept.messages > 0 ? [await storeSegment(writer, kept)] : []);
    progress.read(segment.bytes);
    await progress.room();
  }
  const segments = record.segments.flatMap((segment) => replaced.get(segment) ?? segment);
  // A record that lists its segments inline stays that way, because the first release cannot read index pages.
  const inlineAllowance = record.pages ? 0 : Number.POSITIVE_INFINITY;
  const written = await storeRecord(run, { ...record, segments }, inlineAllowance);
  return { entry: { ...entry, record: written.record, packs: written.packs }, unexpected: [] };
}

/** The stream may have lost messages since it was stored, so this is a further backup of it. */
async function fromServer(context: StoreContext, entry: StreamEntry): Promise<Moved | undefined> {
  const state = await seeStream(context.session, entry.stream, context.now, context);
  // `context.leaving` makes the backup rewrite the old packs' segments. The infinite period defers routine comparisons.
  return await storeStream({ ...context, compareWithinMs: Number.POSITIVE_INFINITY }, state, { entry });
}

async function hasSegmentsIn(
  { repository }: RepackContext,
  entry: StreamEntry,
  packs: ReadonlySet<string>,
): Promise<boolean> {
  // The entry also names the packs of the backups before a loss.
  if (!entry.packs.some((pack) => packs.has(pack))) return false;
  return (await repository.readRecord(entry.record)).segments.some(({ pack }) => packs.has(pack));
}
