import type { Repository } from "../repository/repository.ts";
import { isOtherBranch, type StreamRecord } from "../repository/snapshots/stream-record.ts";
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

/** A release or an expected deletion leaves no pin, but the sequences still show that they began again. Pure. */
function hasOtherMessages(earlier: StreamRecord, later: StreamRecord): boolean {
  if (isOtherBranch(earlier, later) || later.previous === null || later.through < earlier.through) return true;
  const { messages, first_seq, first_ts } = later.state;
  return messages > 0 && first_seq <= earlier.state.last_seq && Date.parse(first_ts) > Date.parse(seenAt(earlier));
}

const seenAt = ({ takenAt, serverTime = takenAt }: StreamRecord): string => serverTime;
