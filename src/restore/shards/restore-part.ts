import { isRelightError, type RelightError } from "../../errors.ts";
import type { StreamState } from "../../source/choose-state.ts";
import type { StreamRestoreResult } from "../restore-run.ts";
import type { PlannedPart } from "./plan-parts.ts";
import type { RestoreShard } from "./restore-shard.ts";

/** Restores some streams. `restored`: see `RunOptions.restored`. */
type Restore = (states: readonly StreamState[], restored: Map<string, number>) => Promise<StreamRestoreResult[]>;

/**
 * Restores a shard's streams of one account: first those that need no other shard, and then the copies whose origins
 * have become complete. `onFailure` gets the copies that have waited in vain. Throws what `restore` throws.
 */
export async function restorePart(
  { part, origins }: RestoreShard<unknown>,
  restore: Restore,
  onFailure: (result: StreamRestoreResult, error: RelightError) => void,
): Promise<StreamRestoreResult[]> {
  const restored = new Map<string, number>();
  const waiting = withCopies(
    part,
    part.filter(({ awaits }) => awaits.length > 0),
  );
  const free = part.filter((one) => !waiting.has(one));
  const results = free.length > 0 ? await restore(statesOf(free), restored) : [];
  for (const copy of waiting) {
    try {
      for (const origin of copy.awaits) {
        const { key, lastSequence } = await origins.wait(origin);
        if (lastSequence !== undefined) restored.set(key.slice(key.lastIndexOf("/") + 1), lastSequence);
      }
    } catch (error) {
      if (!isRelightError(error, "SHARD_SILENT", "ORIGIN_NOT_RESTORED")) throw error;
      for (const one of withCopies([...waiting], [copy])) {
        waiting.delete(one);
        const result = { stream: one.state.entry.stream, status: "failed", error } as const;
        results.push(result);
        onFailure(result, error);
      }
    }
  }
  return waiting.size > 0 ? [...results, ...(await restore(statesOf([...waiting]), restored))] : results;
}

const statesOf = (streams: readonly PlannedPart[]): StreamState[] => streams.map(({ state }) => state);

/** `first`, and all of `streams` that copy from them, directly or through others. */
function withCopies(streams: readonly PlannedPart[], first: readonly PlannedPart[]): Set<PlannedPart> {
  const links = streams.flatMap((copy) => copy.origins.map((origin) => ({ origin, copy })));
  const copies = Map.groupBy(links, ({ origin }) => origin);
  const found = new Set(first);
  for (const { key } of found) for (const { copy } of copies.get(key) ?? []) found.add(copy);
  return found;
}
