import { stillValid } from "../../../backup/loss/former-consumers.ts";
import type { ServerVersion } from "../../../jetstream/server-version.ts";
import type { ConsumerMoves } from "../../../repository/restores/consumer-move.ts";
import { readRestores, restoresSince } from "../../../repository/restores/restore-records.ts";
import type { FormerConsumer } from "../../../repository/snapshots/stream-record.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { applyMerge, type Merge } from "../../../source/merge/merge-histories.ts";
import { RepositorySource } from "../../../source/repository-source.ts";
import { type Context, currentDate } from "../../../system/context.ts";
import type { Choices, ConsumerUndo } from "../../plan/choices.ts";
import type { LiveHistory } from "../live-history.ts";
import { type PlannedMove, planMove } from "./plan-move.ts";
import { type SeenRecord, skippingConsumers } from "./skipping-consumers.ts";

export interface PlannedMoves extends ConsumerMoves {
  /** `none`: the consumer that a person has named stays where it is. */
  readonly way: PlannedMove["way"];
}

interface MovesCase {
  readonly found: Merge;
  readonly live: LiveHistory;
  readonly backups: readonly BackupSource[];
  readonly version: ServerVersion;
}

/** Plans the consumer that a person has named, or else those that skip messages. Throws what the sources throw. */
export async function readMoves(
  { found, live, backups, version }: MovesCase,
  options: Context & Pick<Choices, "consumer" | "keepOrder" | "append">,
): Promise<PlannedMoves | undefined> {
  const { consumer, signal } = options;
  const others = consumer?.others ?? [];
  const isSingle = consumer !== undefined && others.length === 0;
  const undos = consumer ? [consumer, ...others] : await findSkipping({ found, live, backups }, currentDate(options));
  if (consumer?.former.length === 0) return { way: "none", moves: [], isAlone: true };
  if (undos.length === 0) return undefined;
  const shifts = found.alignment.newer;
  const ground = {
    stream: consumer ? live : applyMerge(found, live),
    shifts,
    consumers: live.reported,
    version: isSingle && options.append !== false ? version : undefined,
    keepOrder: options.keepOrder === true,
    noRedeliveries: found.startsAtFloors ? "restore" : shifts.last > 0 ? "late-acks" : undefined,
    signal,
  } as const;
  const planned = await Array.fromAsync(undos, (undo) => planMove(undo, ground));
  const needed = planned.filter(({ way }) => way !== "none");
  const way = needed[0]?.way ?? "none";
  // The plan of a named consumer that stays still says which of its messages are gone.
  if (consumer)
    return { way, moves: (isSingle || way === "none" ? planned : needed).map(({ move }) => move), isAlone: true };
  return way === "none" ? undefined : { way, moves: needed.map(({ move }) => move), isAlone: false };
}

async function findSkipping(
  { found, live, backups }: Omit<MovesCase, "version">,
  now: Date,
): Promise<readonly ConsumerUndo[]> {
  if (live.reported.length === 0) return [];
  const sources = backups.filter((one) => one instanceof RepositorySource);
  const source = sources.findLast(({ state }) => state.isBeforeLoss) ?? sources.at(-1);
  const { last: shift, firstMoved } = found.alignment.newer;
  return skippingConsumers({
    consumers: live.reported,
    lastSequence: live.lastSequence,
    known: source ? await openFormer(source) : [],
    backup: source && (await seenRecord(source)),
    firstReused: shift > 0 ? Math.max(1, firstMoved) : undefined,
    now: now.toISOString(),
  });
}

const seenRecord = async ({ repository, state: { entry } }: RepositorySource): Promise<SeenRecord> => ({
  record: await repository.readRecord(entry.record),
  takenAt: entry.takenAt,
});

/** What the stream's newest backup has found, unless a restore has followed that one. */
async function openFormer(source: RepositorySource): Promise<readonly FormerConsumer[]> {
  const { repository } = source;
  const entry = await source.newestEntry();
  const record = await repository.readRecord(entry.record);
  // The consumers of another site are not these.
  if (repository.target !== repository || !record.former?.some(({ cause }) => cause === "ahead")) return [];
  const restores = restoresSince(await readRestores(repository))(entry);
  return stillValid({ record, takenAt: entry.takenAt, restores }, { isContinued: true, at: entry.takenAt });
}
