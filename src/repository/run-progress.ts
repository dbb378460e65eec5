import { isRelightError } from "../errors.ts";
import type { Catalogue } from "./catalogue.ts";
import { pendingMs, pendingPrefix } from "./prune-notes.ts";
import type { StreamEntry } from "./snapshot.ts";
import { decodeRecord, encodeRecord, type StreamRecord } from "./stream-record.ts";

/** What a run has stored so far. If it is killed, the next run continues from there. */
export interface RunProgress {
  /** Streams that are finished. */
  readonly entries: readonly StreamEntry[];
  /** Large streams that are being stored, as if they ended with the last stored message. */
  readonly parts: readonly StreamRecord[];
}

interface StoredProgress {
  readonly since?: string;
  readonly entries?: readonly StreamEntry[];
  readonly parts?: readonly string[];
}

export const encodeProgress = ({ entries, parts }: RunProgress): StoredProgress => ({
  entries,
  parts: parts.map((part) => Buffer.from(encodeRecord(part)).toString("base64")),
});

/** A note of this age is abandoned: an active run writes notes more often. */
const abandonedMs = 24 * 3_600_000;

/** Reads the progress of all unfinished runs, both killed and active. */
export async function readProgress(
  catalogue: Catalogue,
  now: Date,
): Promise<RunProgress & { /** Notes of killed runs. */ readonly abandoned: readonly string[] }> {
  const entries: StreamEntry[] = [];
  const parts: StreamRecord[] = [];
  const abandoned: string[] = [];
  for (const { name, modified } of await catalogue.store.list(pendingPrefix)) {
    try {
      const stored = (await catalogue.readNote(name)) as StoredProgress;
      // A note without `since` belongs to a run that is about to write its snapshot, so it is kept longer.
      const lastsMs = stored.since ? abandonedMs : pendingMs;
      if (Math.abs(now.getTime() - modified.getTime()) > lastsMs) abandoned.push(name);
      for (const entry of stored.entries ?? []) entries.push(entry);
      parts.push(...(stored.parts ?? []).map((part) => decodeRecord(Buffer.from(part, "base64"))));
    } catch (error) {
      // That run has ended since.
      if (!isRelightError(error, "OBJECT_MISSING")) throw error;
    }
  }
  return { entries, parts, abandoned };
}
