import type { Repository } from "../../repository/repository.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, type Unexpected, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { lostAtRestart } from "../loss/lost-at-restart.ts";
import type { AccountServers } from "./account-servers.ts";

export interface VanishedStreams {
  readonly vanished: readonly StreamEntry[];
  readonly warnings: readonly Unexpected[];
}

/**
 * Marks newly missing memory streams that a server restart explains, so that they are not reported as data loss. This
 * is all or nothing: if any other stream has vanished too, more than a restart has happened. Throws the store's
 * errors.
 */
export async function markRestarts(
  repository: Repository,
  vanished: readonly StreamEntry[],
  { findServer, now }: { readonly findServer: AccountServers["find"]; readonly now: string },
): Promise<VanishedStreams> {
  const newlyMissing = vanished.filter(wasPresent);
  const explainByRestart = async ({ account, stream, record: place }: StreamEntry) => {
    const record = await repository.readRecord(place).catch(unlessUnreadable);
    const notes = record && lostAtRestart(record, { kind: "vanished", serverId: findServer(account)?.id, now });
    return notes?.map((note) => ({ account, stream, ...note }));
  };
  const warnings: Unexpected[] = [];
  for await (const explanation of readAhead(newlyMissing, 8, explainByRestart)) {
    if (!explanation) return { vanished, warnings: [] };
    warnings.push(...explanation);
  }
  return {
    vanished: vanished.map((entry) => (wasPresent(entry) ? { ...entry, isRestart: true } : entry)),
    warnings,
  };
}
