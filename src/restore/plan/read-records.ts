import { byPlace } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { isOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import { decodeRecord } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { inParallel } from "../../system/in-parallel.ts";

/**
 * Reads the records of many streams with few requests, and keeps what `pick` makes of each. Those that are damaged or
 * missing are left out. Throws the store's errors.
 */
export async function readRecords<Picked>(
  repository: Repository,
  states: readonly StreamState[],
  pick: (record: ReturnType<typeof decodeRecord>, state: StreamState) => Picked,
): Promise<ReadonlyMap<StreamState, Picked>> {
  const found = new Map<StreamState, Picked>();
  const take = (state: StreamState, content: Uint8Array): void => {
    found.set(state, pick(decodeRecord(content), state));
  };
  const passOver = (error: unknown): void => {
    if (!isOutOfReach(error)) throw error;
  };
  const places = states.map((state) => {
    const { pack, offset, length } = state.entry.record;
    return { pack, offset, length, state };
  });
  try {
    for await (const [{ state }, content] of repository.readPieces(places.sort(byPlace))) take(state, content);
  } catch (error) {
    passOver(error);
    const unread = places.filter(({ state }) => !found.has(state));
    await inParallel(unread, 16, (one) => repository.readPiece(one).then((bytes) => take(one.state, bytes), passOver));
  }
  return found;
}
