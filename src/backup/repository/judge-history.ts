import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { LastBackup } from "./check-backup.ts";
import { checkRestores } from "./check-restores.ts";
import { decideHistory, type History, type HistoryFacts, type JudgedStream, needsRefresh } from "./decide-history.ts";
import { findLossOfMessages } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";

type Context = Pick<StoreContext, "session" | "signal" | "expectPurges" | "now" | "restores">;

/**
 * Tells losses from restores. Returns undefined if a restore is working on the stream, so that nothing can be said yet.
 * Throws what reading the stream and the repository throw.
 */
export async function judgeHistory(
  context: Context,
  last: LastBackup,
  current: JudgedStream,
): Promise<History | undefined> {
  const { session, restores } = context;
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
  return decideHistory(last, facts, await checkRestores(context, last, current));
}
