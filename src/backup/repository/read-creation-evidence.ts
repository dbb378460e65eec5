import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { currentDate } from "../../system/context.ts";
import { mayHaveResetCreation, type StreamEvidence } from "../loss/creation-time.ts";
import { exactState } from "../reader/live-messages.ts";

/**
 * Reads the input of `hasResetCreation`. Sends no request unless restarts can explain the creation time. Throws if a
 * request fails.
 */
export async function readCreationEvidence(
  session: Session,
  record: StreamRecord,
  info: StreamInfo,
): Promise<StreamEvidence> {
  const now = (): string => currentDate().toISOString();
  const server = findStreamServer(session.api);
  if (!mayHaveResetCreation(record, info, server)) return { info, server, live: undefined, at: now() };
  const { consumers } = await session.api.consumers(info.config.name);
  const exact = await exactState(session, { info, takenAt: now() }, { known: record, now });
  return { info: exact?.info ?? info, server, live: exact?.live, consumers, at: now() };
}
