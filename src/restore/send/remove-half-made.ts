import { setTimeout as sleep } from "node:timers/promises";
import { isRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { isUnusedName } from "../../jetstream/unused-name.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";

/** A server gives up a restore after 5 s without data. Only then is it clear what is left. */
const settleMs = 7_000;

/**
 * Deletes the stream that a failed restore left, but not one that somebody else has created with this name meanwhile.
 * Returns a sentence about what is still left, or undefined.
 */
export async function removeHalfMade(
  session: Session,
  prepared: PreparedRestore,
  error: unknown,
  startedMs: number,
): Promise<string | undefined> {
  const { plan } = prepared;
  // A merge tells its own stream from others by the subjects, and removes it itself.
  if (plan.action === "merge" || isRelightError(error, "STREAM_EXISTS")) return undefined;
  // The end of an unverified backup was held back. So a stream is somebody else's, and only a cluster has a leftover.
  const isHeldBack = prepared.content.basis !== "verified";
  if (isHeldBack && !session.api.connection.info?.cluster) return undefined;
  const unknown = ["CONNECTION_LOST", "TIMEOUT", "CANCELLED"].some(
    (code) => isRelightError(error) && error.code === code,
  );
  const until = Date.now() + (unknown ? settleMs : 1_500);
  let looked = false;
  let failure = "";
  for (;;) {
    try {
      const found = await session.api.findStream(plan.stream);
      looked = true;
      if (found && (isHeldBack || !isOurs(found, prepared, startedMs))) {
        return `a stream "${plan.stream}" exists that this run did not create; it was not touched`;
      }
      const stub = found === undefined && (await isStub(session, plan.stream));
      if (found || stub) await session.api.deleteStream(plan.stream);
      // If the server refused the restore, any leftover exists at once.
      else if (!unknown) return undefined;
    } catch (cleanUpError) {
      failure = cleanUpError instanceof Error ? cleanUpError.message : String(cleanUpError);
    }
    if (Date.now() >= until) break;
    await sleep(500);
  }
  try {
    if (!(await session.api.findStream(plan.stream)) && !(await isStub(session, plan.stream))) return undefined;
  } catch (probeError) {
    failure ||= probeError instanceof Error ? probeError.message : String(probeError);
  }
  if (looked) return `the stream "${plan.stream}" was left half-made and could not be removed (${failure})`;
  const unclear = `a half-made stream "${plan.stream}" may be left (${failure}): check with ${shellCommand`relight stream info ${plan.stream}`}`;
  // Up to 2.14 a cluster takes up to three minutes to call a crashed server offline, and places streams on it until
  // then.
  const clustered = session.api.connection.info?.cluster !== undefined;
  return clustered
    ? `${unclear}. If a server of the cluster has just died, wait three minutes and run this again`
    : unclear;
}

/**
 * A restore that is cut off can leave a name without a stream in a cluster up to 2.14: the name is assigned, but the
 * server answers "stream not found". The name was free when this run started, so this run caused it.
 */
export async function isStub({ api }: Session, stream: string): Promise<boolean> {
  if (!api.connection.info?.cluster) return false;
  return (await api.streamNames()).includes(stream) && (await isUnusedName(api, stream));
}

/**
 * True for the stream that this run created: it has the creation time from the archive (v1 on a standalone server), or
 * it was created after this run started and has nothing that is not in the archive.
 */
function isOurs(found: StreamInfo, { plan, facts, backup }: PreparedRestore, startedMs: number): boolean {
  if (Date.parse(found.created) === Date.parse(backup.created ?? "")) return true;
  const skewMs = found.ts ? Date.parse(found.ts) - Date.now() : 0;
  const since = Date.parse(found.created) >= startedMs + skewMs - 2_000;
  // With this route, gaps are temporarily filled with messages.
  const most = plan.route === "by-message" ? facts.streamLastSequence : facts.messages;
  return since && found.state.messages <= most && found.state.last_seq <= facts.streamLastSequence;
}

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
