import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";

/**
 * Makes the server rewrite the stream's configuration file. The one from a v1 archive may have fields that this server
 * does not know: after a restart it cannot load the stream (2.11.17, 2.12 and later: error 10194).
 * This takes two updates, because the server ignores an update without changes.
 */
export async function settleConfig(session: Session, config: StreamConfig): Promise<void> {
  await session.api.updateStream({ ...config, description: `${config.description ?? ""} ` });
  await session.api.updateStream(config);
}
