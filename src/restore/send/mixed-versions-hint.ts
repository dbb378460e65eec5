import { RelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { Session } from "../../jetstream/session.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";

/**
 * Adds a hint to an error that servers of different versions may have caused, as during an upgrade: the connected
 * server accepts v2 archives, but the stream may have been placed on an older one that does not.
 */
export function withMixedVersionsHint(error: unknown, { plan }: PreparedRestore, { api }: Session): unknown {
  const asV2 = plan.format === "v2" && plan.route === "as-is";
  if (!asV2 || !api.connection.info?.cluster || !(error instanceof RelightError)) return error;
  if (error.code !== "RESTORE_FAILED" && error.code !== "RESTORE_MISMATCH") return error;
  // This error has its own hint.
  if (error.context.errCode === ApiErrorCode.noPeers) return error;
  // The answer of a server before 2.15 to a v2 archive.
  const older = /invalid tar header/.test(error.message);
  const hint = older
    ? `The stream was placed on a server older than ${api.serverVersion.text}: run the command again with --server and one of the older servers.`
    : "If the servers of the cluster have different versions, run the command again with --server and one of the oldest.";
  return new RelightError(error.code, error.message, { cause: error, context: error.context, hint });
}
