import type { Repository } from "../../repository/repository.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { lostAtRestart, type MemoryCase } from "../loss/lost-at-restart.ts";

export interface JudgedVanished {
  readonly vanished: readonly StreamEntry[];
  readonly warnings: readonly Unexpected[];
}

/**
 * Marks the streams that a restart has taken since the last run. If others have vanished too, more than a restart has
 * happened, and all are one loss. Throws the store's errors.
 */
export async function vanishedAtRestart(
  repository: Repository,
  vanished: readonly StreamEntry[],
  run: Omit<MemoryCase, "kind">,
): Promise<JudgedVanished> {
  const fresh = vanished.filter(({ vanishedAt }) => vanishedAt === null);
  const judge = async ({ account, stream, record: place }: StreamEntry) => {
    const record = await repository.readRecord(place).catch(unlessUnreadable);
    return record && lostAtRestart(record, { ...run, kind: "vanished" })?.map((one) => ({ account, stream, ...one }));
  };
  const warnings: Unexpected[] = [];
  for await (const own of readAhead(fresh, 8, judge)) {
    if (!own) return { vanished, warnings: [] };
    warnings.push(...own);
  }
  return { vanished: vanished.map((one) => (one.vanishedAt === null ? { ...one, isRestart: true } : one)), warnings };
}
