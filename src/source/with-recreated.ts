import type { Repository } from "../repository/repository.ts";
import { hasOtherMessages, seenAt } from "../repository/snapshots/same-sequences.ts";
import { inParallel } from "../system/in-parallel.ts";
import { ignoreUnreadableBase } from "./bases-at.ts";
import { plainState, type StreamState } from "./stream-state.ts";

type States = ReadonlyMap<string, StreamState>;

const concurrency = 16;

/**
 * If a stream was created again between its backup and the moment, the later backup alone shows that moment. Throws the
 * repository's read errors.
 */
export async function withRecreated(repository: Repository, states: States): Promise<States> {
  const corrected = new Map(states);
  await inParallel([...states], concurrency, async ([key, { entry, next, until, warnings }]) => {
    // A state from the continuous backup log (`followed`) continues a backup, so it cannot be of a recreated stream.
    if (!next || !until || next.record.followed) return;
    try {
      const later = await repository.readRecord(next.record);
      const createdMs = Date.parse(later.created);
      if (createdMs > until.getTime()) return;
      const earlier = await repository.readRecord(entry.record);
      // Older servers change the time of creation at a restart, so the messages must differ too.
      if (createdMs <= Date.parse(seenAt(earlier)) || !hasOtherMessages(earlier, later)) return;
      corrected.set(key, { ...plainState(next), until, seenUntil: new Date(seenAt(later)).toISOString(), warnings });
    } catch (error) {
      ignoreUnreadableBase(error);
    }
  });
  return corrected;
}
