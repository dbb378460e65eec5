import { bucketKind, objectDescription } from "../../archive/read/bucket-content.ts";
import { ignoring } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { captureHeaders } from "../../jetstream/capture/capture-stream.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";

const atOnce = 64;

/**
 * Just before the first of some deletions, and before a tenth of them, as the first may be an ordinary one; RFC 3339.
 * A follower's log has the bucket as it was then. Pure.
 */
export function momentsBefore(timesMs: readonly number[]): readonly string[] {
  const times = timesMs.toSorted((a, b) => a - b);
  const firsts = [...new Set([times[0], times[Math.floor(times.length / 10)]])];
  return firsts.flatMap((timeMs) => (timeMs ? new Date(timeMs - 1).toISOString() : []));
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
    await inParallel(sequences, atOnce, async (seq) => {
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
