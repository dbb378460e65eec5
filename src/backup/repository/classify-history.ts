import { findStreamServer } from "../../jetstream/stream-server.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { LastBackup } from "./check-backup.ts";
import { checkRestores } from "./check-restores.ts";
import { decideHistory, type History, type HistoryFacts, type JudgedStream, needsRefresh } from "./decide-history.ts";
import { findLossOfMessages } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";

type Context = Pick<StoreContext, "session" | "signal" | "expectPurges" | "now" | "restores" | "deletions">;

/**
 * Tells losses from restores. Returns undefined if a restore is working on the stream, so that nothing can be said yet.
 * Throws what reading the stream and the repository throw.
 */
export async function classifyHistory(
  context: Context,
  last: LastBackup,
  current: JudgedStream,
): Promise<History | undefined> {
  const { session, restores, deletions } = context;
  const { entry, record } = last;
  const facts: HistoryFacts = {
    ...current,
    lost: current.checked?.kind === "diverged" ? undefined : await findLossOfMessages(context, record, current),
    restores: restores.since(entry),
    tails: restores.tails.get(keyOf(entry)),
    serverId: session.api.connection.info?.server_id,
    now: context.now(),
  };
  if (needsRefresh(last, facts)) {
    await restores.refresh();
    if (restores.postpones(entry)) return undefined;
  }
  const history = decideHistory(last, facts, await checkRestores(context, last, current));
  const isRecreated = history.notes.some(({ code }) => code === "created-anew");
  if (!isRecreated) return history;
  // No witnesses: a wiped server of a cluster can also recreate a stream with a new creation time.
  if (await deletions.confirm(entry, { server: findStreamServer(session.api) }))
    return { notes: [], beforeLosses: [], isExpectedDeletion: true };
  return { ...history, notes: history.notes.map((note) => deletions.explain(entry, note)) };
}
