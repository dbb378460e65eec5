import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isNewerThanKnown } from "../../jetstream/known-servers.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";

/**
 * After a failed snapshot: why the stream has to be read message by message, as the end of a sentence. Undefined if the
 * error is no reason for that. Pure.
 */
export function whyNoSnapshots(
  version: ServerVersion,
  { config }: Pick<StreamInfo, "config">,
  error: unknown,
): string | undefined {
  if (!isRelightError(error)) return undefined;
  if (error.context.desyncsQueue) return `because ${error.message}`;
  // During an upgrade, the known servers may support snapshots of streams in memory, but the stream's leader may not.
  if (config.storage === "memory" && error.code === "SNAPSHOT_UNSUPPORTED" && !error.context.maxPayload) {
    return `because the stream leader is older than nats-server ${version.text} and cannot snapshot in-memory streams`;
  }
  if (error.code === "ARCHIVE_UNSUPPORTED")
    return "because this version of Relight does not support the server's snapshot format";
  // A format can change in ways that look like damage.
  return isNewerThanKnown(version) && isRelightError(error.cause, "ARCHIVE_DAMAGED")
    ? `because this version of Relight cannot read snapshots from the newer nats-server ${version.text}`
    : undefined;
}
