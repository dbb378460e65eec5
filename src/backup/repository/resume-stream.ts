import { unlessTooLarge } from "../../jetstream/link-limit.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { compareEnd, hasSameCreation } from "./continue-stream.ts";
import type { SeenStream } from "./live-messages.ts";
import type { StoreContext } from "./store-context.ts";
import { type NewMessages, type StoredMessages, storeNewMessages } from "./store-messages.ts";
import { mayStay } from "./stream-sink.ts";

/**
 * Continues the part that an earlier run has stored after the last backup. Returns undefined if there is none that the
 * server confirms. Throws what reading the stream and writing to the repository throw.
 */
export async function resumeAfter(
  context: StoreContext,
  first: SeenStream,
  known: StreamRecord,
): Promise<NewMessages | undefined> {
  const part = partOf(context, first);
  if (part === undefined || part.through <= known.through) return undefined;
  // That run may have started a new branch without reporting it.
  const end = await unlessTooLarge(compareEnd(context, known, first.info));
  if (end === undefined) return undefined;
  if (end.other !== undefined) return { kind: "diverged", reason: end.other };
  const resumed = await storeNewMessages(context, first, part);
  return resumed.kind === "stored" ? resumed : undefined;
}

/** The same for a stream that has no backup, or only a `former` one with other messages. */
export async function resumeAnew(
  context: StoreContext,
  first: SeenStream,
  former: StreamRecord | undefined,
): Promise<StoredMessages | undefined> {
  const part = partOf(context, first);
  const formerEnd = former?.segments.at(-1)?.name;
  if (part === undefined || part.segments.some(({ name }) => name === formerEnd)) return undefined;
  const resumed = await storeNewMessages(context, first, part, former?.segments);
  return resumed.kind === "stored" ? resumed.stored : undefined;
}

/** A restored stream can end like the part and differ before, so the creation time has to fit too. */
function partOf(context: StoreContext, { info }: SeenStream): StreamRecord | undefined {
  const part = context.run.findPart(context.account, info.config.name);
  const fits = part && hasSameCreation(part, info) && part.segments.every((one) => mayStay(context, one));
  return fits ? part : undefined;
}
