import { findStreamServer } from "../../jetstream/stream-server.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { LastBackup } from "./check-backup.ts";
import { checkRestores } from "./check-restores.ts";
import { decideHistory, type History, type HistoryFacts, needsRefresh, type ObservedStream } from "./decide-history.ts";
import { findLossOfMessages } from "./find-loss.ts";
import type { StoreContext } from "./store-context.ts";

type Context = Pick<
  StoreContext,
  "repository" | "session" | "signal" | "expectPurges" | "now" | "restores" | "deletions"
>;

/**
 * Gathers the inputs of `decideHistory`, which distinguishes data loss from restores, and then applies expected
 * deletions to a recreated stream. Returns undefined if a running restore postpones the stream. Throws what reading
 * the stream and the repository throw. `untruncated`: the record of a damaged backup with all its messages.
 */
export async function classifyHistory(
  context: Context,
  last: LastBackup,
  current: ObservedStream,
  untruncated = last.record,
): Promise<History | undefined> {
  const { session, restores, deletions } = context;
  const { entry } = last;
  const facts: HistoryFacts = {
    ...current,
    lost: current.checked?.kind === "diverged" ? undefined : await findLossOfMessages(context, untruncated, current),
    untruncated,
    restores: restores.since(entry),
    tails: restores.tails.get(keyOf(entry)),
    serverId: findStreamServer(session.api)?.id,
    now: context.now(),
  };
  if (needsRefresh(last, facts)) {
    await restores.refresh();
    if (restores.postpones(entry)) return undefined;
  }
  const history = decideHistory(last, facts, await checkRestores(context, last, current));
  const isRecreated = history.notes.some(({ code }) => code === "created-anew");
  if (!isRecreated) return history;

  // Surviving streams prove nothing here, because a wiped cluster node can also recreate a stream.
  if (await deletions.confirm(entry, { server: findStreamServer(session.api) }))
    return { notes: [], beforeLosses: [], isExpectedDeletion: true };
  return { ...history, notes: history.notes.map((note) => deletions.explain(entry, note)) };
}
