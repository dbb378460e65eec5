import { needsOwnPacks, planRepack } from "../../backup/repository/plan-repack.ts";
import type { RepackTurn } from "../../backup/repository/repack-turn.ts";
import { readRepacks } from "../../repository/reports/repacks.ts";
import type { Repository } from "../../repository/repository.ts";
import type { PieceWriter, SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { overlaps, shardKey } from "../../repository/snapshots/shard-cover.ts";
import { type Snapshot, type StreamEntry, timeOf } from "../../repository/snapshots/snapshot.ts";
import { type CopiedStreams, copyPieces, planSnapshotCopy, type SnapshotCopyContext } from "./snapshot-copy.ts";

/**
 * Chooses the snapshots with which a copy leaves its packs with deleted messages: the newest one of each shard leaves
 * those that are due, and the first one since a `backup --repack` all. `missing`: oldest first. Throws the stores' errors.
 */
export async function repackTurns(
  { source, inTarget }: { readonly source: Repository; readonly inTarget: readonly SnapshotName[] },
  missing: readonly SnapshotName[],
  { now, withinMs }: Omit<RepackTurn, "since">,
): Promise<ReadonlyMap<string, RepackTurn>> {
  const turns = new Map<string, RepackTurn>();
  if (missing.length === 0) return turns;
  const { corrections } = source.timeline;
  const repacks = (await readRepacks(source)).map(({ snapshot: id }) => Number(corrections.ofId(id) ?? timeOf(id)));
  for (const own of Map.groupBy(missing, shardKey).values()) {
    const since = inTarget.findLast(({ shard }) => overlaps(shard, own[0]?.shard))?.time.getTime() ?? 0;
    const later = own.filter(({ time }) => time.getTime() > since);
    for (const { id } of later.slice(-1)) turns.set(id, { since, now, withinMs });
    for (const repack of repacks.filter((time) => time > since)) {
      const first = later.find(({ time }) => time.getTime() >= repack);
      if (first) turns.set(first.id, { since, now, withinMs: 0 });
    }
  }
  return turns;
}

/**
 * A copy has packs of its own, in which other segments lie together than in the source. So it copies again what shares
 * them with deleted messages. `entries`: the snapshot's in the target. Throws what {@link copyPieces} throws.
 */
export async function repackCopy(
  context: SnapshotCopyContext,
  { snapshot, entries, damaged: known }: CopiedStreams & { readonly snapshot: Snapshot },
  turn: RepackTurn,
): Promise<CopiedStreams> {
  const { source, target, run, copied, signal } = context;
  const { packs, moves } = await planRepack({ repository: target, run, signal }, entries, turn);
  const originals = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry]));
  const moved = new Map<string, StreamEntry>();
  const damaged = new Map(known);
  let shared: PieceWriter | undefined;
  copied.leave(
    packs,
    moves.map(({ entry }) => (originals.get(keyOf(entry)) as StreamEntry).record),
  );
  for (const move of moves) {
    const streams = [originals.get(keyOf(move.entry)) as StreamEntry];
    shared ??= run.newWriter();
    const writer = needsOwnPacks(move) ? run.newWriter() : shared;
    const plan = await planSnapshotCopy(source, { ...snapshot, streams }, copied);
    const result = await copyPieces({ ...context, writer, onBytes: undefined }, plan);
    for (const entry of result.entries) moved.set(keyOf(entry), entry);
    for (const [stream, error] of result.damaged) damaged.set(stream, error);
    if (writer !== shared) await writer.finish();
  }
  const intact = entries.filter((entry) => !damaged.has(keyOf(entry)));
  return { entries: intact.map((entry) => moved.get(keyOf(entry)) ?? entry), damaged };
}
