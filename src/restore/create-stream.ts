import { isRelightError } from "../errors.ts";
import type { Session } from "../jetstream/session.ts";
import { setCopyStarts, wakeCopies } from "./copies/continue-copies.ts";
import { type ExecutedRestore, type ExecuteOptions, executeRestore, replicaNotes } from "./execute-restore.ts";
import type { OpenNote, PendingRestores } from "./pending/pending-restores.ts";
import { restoredInstead } from "./pending/restored-instead.ts";
import { withCopiesNow } from "./plan/observe-live.ts";
import { type PreparedRestore, refusal } from "./plan/prepare-restore.ts";
import type { WaitBudget } from "./plan/replicas-behind.ts";

export interface CreateOptions extends ExecuteOptions {
  /** Gets a note if a kill could leave the stream half-made. */
  readonly pending: PendingRestores;
  /** How long to wait for replicas, for all streams of a job together. */
  readonly wait: WaitBudget;
}

/**
 * Restores a stream whose name is free, and makes its copies go on. It deletes nothing of anybody else, so it needs no
 * swap. Throws RESTORE_REFUSED, and what {@link executeRestore} throws.
 */
export async function createStream(
  session: Session,
  given: PreparedRestore,
  options: CreateOptions,
): Promise<ExecutedRestore> {
  const { api } = session;
  const { pending, signal } = options;
  const note = await noteHalfMade(session, given, pending);
  try {
    const prepared = await withCopiesNow(api, given, undefined, signal);
    const { stream, refusals, copies = [] } = prepared.plan;
    if (refusals.length > 0) throw refusal(prepared);
    const notes = await setCopyStarts(api, copies, prepared.live.copies);
    const done = await executeRestore(session, prepared, options);
    await note?.remove();
    await pending.settle(stream);
    notes.push(...(await replicaNotes(session, done.info, options)));
    notes.push(...(await wakeCopies(api, copies, prepared.live.copies)));
    return { ...done, outcome: { ...done.outcome, notes: [...done.outcome.notes, ...notes] } };
  } catch (error) {
    if (isRelightError(error) && error.context.left !== undefined) note?.told();
    else await note?.remove();
    throw error;
  }
}

/** Notes that a stream may be half-made, unless this server leaves nothing behind when a restore is killed. */
async function noteHalfMade(
  { api }: Session,
  prepared: PreparedRestore,
  pending: PendingRestores,
): Promise<OpenNote | undefined> {
  const { route, format, stream } = prepared.plan;
  const atOnce = route === "as-v1" || (route === "as-is" && format === "v1");
  if (atOnce && !api.connection.info?.cluster) return undefined;
  return await pending.note(stream, null, restoredInstead(prepared));
}
