import { setTimeout as sleep } from "node:timers/promises";
import { isRelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { removeHalfMade } from "./remove-half-made.ts";

const pauseMs = 1_000;

/**
 * A cluster confirms a deletion before all its servers have carried it out. One that lags then refuses the name, or ends
 * the transfer. So a replacement sends its archive once more, unless somebody else has created the stream meanwhile.
 */
export async function sendDespiteDeletion(
  session: Session,
  prepared: PreparedRestore,
  send: () => Promise<void>,
): Promise<void> {
  const { action, stream } = prepared.plan;
  const started = Date.now();
  try {
    await send();
  } catch (error) {
    const mayLag = action === "replace" && session.api.connection.info?.cluster !== undefined;
    const isLag = isRelightError(error) && (error.code === "STREAM_EXISTS" || error.context.noReceiver === true);
    if (!mayLag || !isLag || (await removeHalfMade(session, prepared, error, started)) !== undefined) throw error;
    await sleep(pauseMs);
    if (await session.api.findStream(stream)) throw error;
    await send();
  }
}
