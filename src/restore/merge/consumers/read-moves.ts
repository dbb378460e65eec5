import { stillValid } from "../../../backup/loss/former-consumers.ts";
import type { ServerVersion } from "../../../jetstream/server-version.ts";
import type { ConsumerMoves } from "../../../repository/restores/consumer-move.ts";
import { readRestores, restoresSince } from "../../../repository/restores/restore-records.ts";
import { keyOf, unlessDamaged } from "../../../repository/snapshots/latest-entries.ts";
import type { FormerConsumer } from "../../../repository/snapshots/stream-record.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { applyMerge, type Merge } from "../../../source/merge/merge-histories.ts";
import { RepositorySource } from "../../../source/repository-source.ts";
import { type Context, currentDate } from "../../../system/context.ts";
import type { Choices, ConsumerUndo } from "../../plan/choices.ts";
import { mayLoseMemoryStorage } from "../../plan/consumer-positions.ts";
import type { LiveHistory } from "../live-history.ts";
import { type MoveContext, type PlannedMove, planMove } from "./plan-move.ts";
import { type SeenRecord, skippingConsumers } from "./skipping-consumers.ts";
import { type ConsumerNote, findUnverifiedConsumers, unmovableNote, unverifiedNote } from "./unverified-consumers.ts";

export interface PlannedMoves extends ConsumerMoves {
  /** `none`: the consumer that the operator has named needs no move. */
  readonly way: PlannedMove["way"];
}

interface MovesInput {
  readonly merge: Merge;
  readonly live: LiveHistory;
  readonly backups: readonly BackupSource[];
  readonly version: ServerVersion;
}

type MoveOptions = Context & Pick<Choices, "consumer" | "keepOrder" | "append">;

/**
 * Plans which consumers a merge moves to another position: those that the operator has named, or else those that skip
 * messages because the stream was rolled back under them. Throws the errors of the sources.
 */
export function readMoves(input: MovesInput, options: MoveOptions): Promise<PlannedMoves | undefined> {
  return options.consumer
    ? planNamedConsumers(options.consumer, input, options)
    : planSkippingConsumers(input, options);
}

/** The result has `isAlone` set: such an undo only moves consumers, and restores no messages. */
async function planNamedConsumers(
  consumer: ConsumerUndo,
  input: MovesInput,
  options: MoveOptions,
): Promise<PlannedMoves> {
  if (consumer.former.length === 0) return { way: "none", moves: [], isAlone: true };
  const undos = [consumer, ...(consumer.others ?? [])];
  // Several consumers are moved together in one swap.
  const mayReset = undos.length === 1 && options.append !== false;
  const context = { ...swapContext(input, input.live, options), version: mayReset ? input.version : undefined };
  const planned = await Array.fromAsync(undos, (undo) => planMove(undo, context));
  const needed = planned.filter(({ way }) => way !== "none");
  // Even if no consumer moves, the plans tell the operator which of their messages are gone.
  const reported = needed.length > 0 ? needed : planned;
  return { way: needed[0]?.way ?? "none", moves: reported.map(({ move }) => move), isAlone: true };
}

async function planSkippingConsumers(input: MovesInput, options: MoveOptions): Promise<PlannedMoves | undefined> {
  const undos = await findSkipping(input, currentDate(options));
  if (undos.length === 0) return undefined;
  const context = swapContext(input, applyMerge(input.merge, input.live), options);
  const planned = await Array.fromAsync(undos, (undo) => planMove(undo, context));
  const needed = planned.filter(({ way }) => way !== "none");
  if (!needed[0]) return undefined;
  return { way: needed[0].way, moves: needed.map(({ move }) => move), isAlone: false };
}

/** A context without a server version, which rules out a reset. */
function swapContext({ merge, live }: MovesInput, stream: MoveContext["stream"], options: MoveOptions): MoveContext {
  return {
    stream,
    shifts: merge.alignment.newer,
    consumers: live.reported,
    version: undefined,
    keepOrder: options.keepOrder === true,
    noRedeliveries: findRedeliveryObstacle(merge),
    signal: options.signal,
  };
}

/**
 * Why the swap cannot mark single messages as pending. `restore`: it can only create consumers at their ack floors.
 * `late-acks`: after renumbering, a late ack of a live message would hit the restored one with that sequence.
 */
function findRedeliveryObstacle({ startsAtFloors, alignment }: Merge): MoveContext["noRedeliveries"] {
  if (startsAtFloors) return "restore";
  const renumbersLiveMessages = alignment.newer.last > 0;
  return renumbersLiveMessages ? "late-acks" : undefined;
}

async function findSkipping({ live, backups }: MovesInput, now: Date): Promise<readonly ConsumerUndo[]> {
  if (live.reported.length === 0) return [];
  const sources = backups.filter((backup) => backup instanceof RepositorySource);
  const source = sources.findLast(({ state }) => state.relation !== "after");
  return skippingConsumers({
    consumers: live.reported,
    lastSequence: live.lastSequence,
    known: source ? await readUnresolvedPositions(source) : [],
    backup: source && (await readBackupRecord(source)),
    now: now.toISOString(),
  });
}

/** Notes about the consumers that keep their positions, but may have skipped messages. Throws the errors of the repository. */
export async function readUnverifiedNotes(
  { merge, live, backups, version }: MovesInput,
  moves: ConsumerMoves["moves"],
): Promise<readonly ConsumerNote[]> {
  const { last: shift, firstMoved } = merge.alignment.newer;
  const consumers = live.reported.filter(({ name }) => !moves.some((move) => move.name === name));
  // The backups of another site or stream describe other consumers.
  const sources = backups
    .filter((backup) => backup instanceof RepositorySource)
    .filter(
      ({ repository, state }) => repository.target === repository && state.entry.stream === live.info.config.name,
    );
  const entry = sources.at(-1)?.state.entry;
  if (shift === 0 || consumers.length === 0 || !entry) return [];
  const firstReused = Math.max(1, firstMoved);
  const unverified = findUnverifiedConsumers({
    consumers,
    sequences: live.sequences,
    firstReused,
    backups: await Array.fromAsync(sources, async (source) => ({
      ...(await readBackupRecord(source)),
      isAfterLoss: source.state.relation === "after",
    })),
  });
  const firstNewSequence = firstReused + shift;
  return unverified.map((doubted) => {
    const consumer = consumers.find(({ name }) => name === doubted.name);
    const text =
      consumer && mayLoseMemoryStorage(consumer.config, live.info.config, version)
        ? unmovableNote(entry.stream, consumer, firstNewSequence)
        : unverifiedNote(keyOf(entry), doubted, firstNewSequence);
    return { consumer: doubted.name, text };
  });
}

const readBackupRecord = async ({ repository, state: { entry } }: RepositorySource): Promise<SeenRecord> => ({
  record: await repository.readRecord(entry.record),
  takenAt: entry.takenAt,
});

/** The lost consumer positions that the newest backup has recorded, and that no later restore has resolved. */
async function readUnresolvedPositions(source: RepositorySource): Promise<readonly FormerConsumer[]> {
  const { repository } = source;
  const entry = await source.newestEntry();
  // An earlier backup is merged precisely because the newest one is damaged.
  const record = await repository.readRecord(entry.record).catch(unlessDamaged);
  // The backups of another site describe other consumers.
  if (repository.target !== repository || !record?.former?.some(({ cause }) => cause === "ahead")) return [];
  const restores = restoresSince(await readRestores(repository))(entry);
  return stillValid({ record, takenAt: entry.takenAt, restores }, { isContinued: true, at: entry.takenAt });
}
