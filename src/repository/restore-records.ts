import type { Catalogue } from "./catalogue.ts";
import { readAll } from "./differences.ts";
import { keyOf } from "./latest-entries.ts";
import { writeReport } from "./reports.ts";
import type { StreamEntry } from "./snapshot.ts";

/** What a restore or an undo did to one stream. It is written when the stream is complete. */
export interface RestoreRecord {
  readonly account: string;
  readonly stream: string;
  /** When it ended; RFC 3339. */
  readonly at: string;
  /** `keys`: values of a bucket or an object store were written again. */
  readonly action: "create" | "replace" | "merge" | "keys";
  /** The `takenAt` of each backup that it took messages from. */
  readonly backups: readonly string[];
  /** How many messages, keys or objects came back. */
  readonly returned: number;
  /** The held snapshot with the stream as it was before. */
  readonly safety?: string | undefined;
  /** The stream as the restore left it. */
  readonly after: {
    readonly created: string;
    readonly messages: number;
    readonly lastSequence: number;
    readonly lastTime: string;
  };
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote" | "timeline">;

const kind = "restore";

/** Throws the store's errors. */
export async function recordRestore(repository: Reports, record: Omit<RestoreRecord, "at">): Promise<void> {
  await writeReport(repository, kind, { ...record, at: (await repository.store.now()).toISOString() });
}

/** Oldest first. Throws the store's errors. */
export const readRestores = (repository: Reports): Promise<readonly RestoreRecord[]> =>
  readAll<RestoreRecord>(repository, kind);

/** Whether a restore has brought back what a loss took. `before`: the last backup before that loss. Pure. */
export const isUndone = (
  restores: readonly RestoreRecord[],
  before: Pick<StreamEntry, "account" | "stream" | "takenAt">,
): boolean => restores.some((one) => keyOf(one) === keyOf(before) && one.backups.includes(before.takenAt));
