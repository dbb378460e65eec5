import { ignoring } from "../../errors.ts";
import type { ReadContext } from "./live-messages.ts";
import type { ReadStream } from "./read-trailing-writes.ts";

/** A client's request times out before that. */
const maxRenameMs = 30_000;

/**
 * Finds the `renamedAfter` of a record. A client renames an object in two steps: it describes the chunks under the new
 * name, and purges the old one. A state from between the two lists both names, and the old one may be in a segment of an
 * earlier backup, which a write-only key cannot read. So the backup only notes where a rename may have been open.
 *
 * Undefined if the stream has lost no message since that state: both names are then what the store really has.
 */
export async function findOpenRenames(
  { session }: ReadContext,
  { sink, info: { config, state } }: ReadStream,
): Promise<number | undefined> {
  const first = sink.writes.objects?.firstRedescription(Date.parse(state.last_ts) - maxRenameMs);
  if (first === undefined || config.mirror) return undefined;
  const later = (await session.api.findStream(config.name).catch(ignoring()))?.state;
  const hasOnlyGrown = later && later.messages - state.messages === later.last_seq - state.last_seq;
  return hasOnlyGrown ? undefined : first - 1;
}
