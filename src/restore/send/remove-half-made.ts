import { isRelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { isUnusedName } from "../../jetstream/unused-name.ts";
import { type Context, clockOf, uncancelled } from "../../system/context.ts";
import { type Patience, until } from "../../system/until.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { isOwnStream, needsCleanUp } from "./decide-clean-up.ts";

/** If the server has refused the restore, any leftover exists at once. */
const afterRefusal: Patience = { withinMs: 1_500, everyMs: 500 };

/**
 * Deletes the stream that a failed restore left, but not one that somebody else has created with this name meanwhile.
 * Returns a sentence about what is still left, or undefined.
 */
export async function removeHalfMade(
  context: Context,
  session: Session,
  prepared: PreparedRestore,
  error: unknown,
  startedMs: number,
): Promise<string | undefined> {
  const { plan } = prepared;
  if (!needsCleanUp(prepared, error, mayBeClustered(session.api))) return undefined;
  const mayStillAppear = isRelightError(error, "CONNECTION_LOST", "TIMEOUT", "CANCELLED");
  let hasResponded = false;
  let failure = "";
  const remove = async (): Promise<"other" | "none" | undefined> => {
    try {
      const stream = await session.api.findStream(plan.stream);
      hasResponded = true;
      if (stream && !isOwnStream(stream, prepared, { startedMs, nowMs: clockOf(context).now() })) return "other";
      if (stream || (await isStub(session, plan.stream))) await session.api.deleteStream(plan.stream);
      else if (!mayStillAppear) return "none";
    } catch (cleanUpError) {
      failure = cleanUpError instanceof Error ? cleanUpError.message : String(cleanUpError);
    }
    return undefined;
  };
  const outcome = await until(uncancelled(context), mayStillAppear ? timings.cutOffRestore : afterRefusal, remove);
  if (outcome === "other")
    return `the existing stream "${plan.stream}" was not created by this restore and was left unchanged`;
  if (outcome === "none") return undefined;
  try {
    if (!(await session.api.findStream(plan.stream)) && !(await isStub(session, plan.stream))) return undefined;
  } catch (probeError) {
    failure ||= probeError instanceof Error ? probeError.message : String(probeError);
  }
  if (hasResponded) return `failed to remove the partially restored stream "${plan.stream}" (${failure})`;
  const unclear = `a partially restored stream "${plan.stream}" may remain (${failure}). Check with ${shellCommand`relight stream info ${plan.stream}`}`;
  // Up to 2.14 a cluster takes up to three minutes to call a crashed server offline, and places streams on it until
  // then.
  const clustered = mayBeClustered(session.api);
  return clustered ? `${unclear}. If a server in the cluster has just crashed, wait three minutes and retry` : unclear;
}

/**
 * A restore that is cut off can leave a name without a stream in a cluster up to 2.14: the name is assigned, but the
 * server answers "stream not found". The name was free when this run started, so this run caused it.
 */
export async function isStub({ api }: Session, stream: string): Promise<boolean> {
  if (!mayBeClustered(api)) return false;
  return (await api.streamNames()).includes(stream) && (await isUnusedName(api, stream));
}
