import { ignoring } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { LiveReader } from "../../formats/archive/live-reader.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { requestSnapshot } from "../../jetstream/request-snapshot.ts";
import type { Session } from "../../jetstream/session.ts";
import { snapshotDisturbsDeletes } from "../../jetstream/snapshot-hazards.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { type Context, clockOf } from "../../system/context.ts";
import type { MessageSink } from "./read-messages.ts";

/** For a smaller stream, the server saves less than a tenth of a second. */
const minStreamBytes = 64 * 1024 * 1024;
/** A delivery costs the server by the message, and a snapshot by the byte. They cost the same at about this size. */
const maxMessageBytes = 1024;
/** A slower snapshot is given up, because it can block deletions and other snapshots. */
const minPace = { bytesPerMs: 20_000, afterMs: 5_000 };

/** Whether a whole stream should be read by {@link readBlocks}. Pure. */
export function suitsBlocks(
  { hostVersion, topology }: Pick<JetStreamApi, "hostVersion" | "topology">,
  { config, state }: StreamInfo,
): boolean {
  const { writes, endStatus: hasFlowControl } = versionRules(hostVersion);
  // Behind a leaf connection, the transfer is too slow to be worth it.
  if (writes !== "v1" || !hasFlowControl || topology === "unknown" || config.storage === "memory") return false;
  const isCheaper = state.bytes >= minStreamBytes && state.bytes / state.messages <= maxMessageBytes;
  return isCheaper && !snapshotDisturbsDeletes(config, hostVersion);
}

/** After these errors the caller reads by sequence, which either works or fails with a better message. */
const ignoreSnapshotFailure = ignoring(
  "SNAPSHOT_FAILED",
  "SNAPSHOT_STALLED",
  "SNAPSHOT_INCOMPLETE",
  "SNAPSHOT_UNSUPPORTED",
  "ARCHIVE_DAMAGED",
  "ARCHIVE_UNSUPPORTED",
  "PERMISSION_DENIED",
  "CONNECTION_LOST",
  "STREAM_OFFLINE",
  "JETSTREAM_UNAVAILABLE",
);

/**
 * Reads the `live` messages from a snapshot while it arrives. Before 2.15 a server copies its blocks for that, which is
 * cheaper than delivering many small messages. The sink gets verified messages in order, with none left out.
 *
 * Returns the sequence from which the caller reads on. That is early if the snapshot lacks a message, fails or is slow.
 * Throws STREAM_NOT_FOUND, CANCELLED, and what the sink throws.
 */
export async function readBlocks(
  context: Context,
  session: Session,
  { info, live }: { readonly info: StreamInfo; readonly live: SequenceRanges },
  sink: MessageSink,
): Promise<number> {
  const clock = clockOf(context);
  const taken = { count: 0, last: 0 };
  let hasGap = false;
  const messages = (batch: EntryBatch): void => {
    const last = batch.rows.sequence[batch.count - 1] as number;
    hasGap ||= live.countUpTo(last) !== taken.count + batch.count;
    if (hasGap) return;
    taken.count += batch.count;
    taken.last = last;
    sink.messages(batch);
  };
  // The last message is left to the caller, whose reading ends with the check that this is still the same stream.
  const reader = new LiveReader({ live: live.upTo(live.last - 1) }, { messages });
  // An account may have no connection left.
  const connection = await session.dedicate().catch(ignoring());
  if (!connection) return 0;
  try {
    const options = { ...context, consumers: false, reuseMemory: true };
    const began = clock.monotonic();
    for await (const chunk of (await requestSnapshot(session, connection, info, options)).chunks) {
      for (const _step of reader.pushInSteps(chunk)) await sink.room();
      const allowedMs = minPace.afterMs + reader.decodedBytes / minPace.bytesPerMs;
      if (hasGap || clock.monotonic() - began > allowedMs) break;
    }
  } catch (error) {
    ignoreSnapshotFailure(error);
  } finally {
    await connection.close();
  }
  return taken.last + 1;
}
