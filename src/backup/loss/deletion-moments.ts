import { bucketKind, objectDescription } from "../../archive/read/bucket-content.ts";
import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { captureHeaders } from "../../jetstream/capture/capture-stream.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";

const concurrency = 64;

/**
 * The times at which an undo reads a follower's log; RFC 3339. Ordinary deletions may precede the accident, so there are
 * several: before the first deletion, after a tenth of them, and before the longest burst. Pure.
 */
export function momentsBefore(timesMs: readonly number[]): readonly string[] {
  const times = timesMs.toSorted((a, b) => a - b);
  // The average rate finds a slow accident after a pause, and twice that finds a fast one among steady deletions.
  const bursts = [1, 2].map((factor) => beginningOfBurst(times, factor));
  const firsts = [...new Set([times[0], times[Math.floor(times.length / 10)], ...bursts])];
  return firsts.flatMap((timeMs) => (timeMs ? new Date(timeMs - 1).toISOString() : []));
}

/** A burst is a run of deletions at `factor` times the average rate, or faster. `times`: ascending. */
function beginningOfBurst(times: readonly number[], factor: number): number | undefined {
  const stepMs = ((times.at(-1) ?? 0) - (times[0] ?? 0)) / times.length / factor;
  let start = 0;
  let most = 0;
  let found = times[0];
  for (const [at, time] of times.entries()) {
    if (time - (times[start] as number) > (at - start) * stepMs) start = at;
    else if (at - start > most) [most, found] = [at - start, times[start]];
  }
  return found;
}

/**
 * The moments before the objects that were deleted after a sequence. Only a description itself says that it marks a
 * deletion, so each is requested. Undefined for other streams, and if the server does not answer. Throws CANCELLED.
 */
export async function objectDeletionMoments(
  context: Context,
  { api }: Pick<Session, "api">,
  { config }: Pick<StreamInfo, "config">,
  since: number,
): Promise<readonly string[] | undefined> {
  if (bucketKind(config) !== "objects") return undefined;
  const read = async (): Promise<readonly string[]> => {
    const info = await api.streamInfo(config.name);
    const sequences: number[] = [];
    await captureHeaders(
      api,
      { ...info, state: { ...info.state, first_seq: Math.max(since + 1, info.state.first_seq) } },
      {
        sink: { take: (sequence) => void sequences.push(sequence), room: async () => {} },
        filter: `$O.${config.name.slice("OBJ_".length)}.M.>`,
        through: info.state.last_seq,
        inboxPrefix: api.inboxPrefix,
        signal: context.signal,
      },
    );
    const times: number[] = [];
    await inParallel(sequences, concurrency, async (seq) => {
      throwIfCancelled(context);
      const { data = "", time = "" } = (await getMessage(api, config.name, { seq })) ?? {};
      if (objectDescription({ payload: Buffer.from(data, "base64") })?.deleted) times.push(Date.parse(time));
    });
    return momentsBefore(times);
  };
  return await read().catch((error: unknown) => {
    throwIfCancelled(context);
    return ignoring()(error);
  });
}
