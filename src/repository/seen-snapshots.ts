import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { stateDirectory } from "../system/state-directory.ts";
import { replaceStateFile } from "./trust-records.ts";

/** What this host remembers of one site of the repository at one location. */
export interface SeenSnapshots {
  /** The id of the newest snapshot that it has written or listed. */
  readonly newest?: string | undefined;
  /** The missing snapshots that it could not record in the repository, as with read-only access. */
  readonly unrecorded: readonly MissingSnapshot[];
}

export interface MissingSnapshot {
  readonly id: string;
  /** Its receipt is gone too, so the repository has no evidence of it. */
  readonly isRolledBack?: true | undefined;
}

/** Records that could not be saved. They last until the process exits. */
const unsaved = new Map<string, SeenSnapshots>();

const pathOf = (key: string): string =>
  join(stateDirectory(), "snapshots", `${createHash("sha256").update(key).digest("hex")}.json`);

/** Never throws: a host may have no home directory. */
export async function readSeenSnapshots(key: string): Promise<SeenSnapshots> {
  try {
    const { newest, unrecorded } =
      unsaved.get(key) ?? (JSON.parse(await readFile(pathOf(key), "utf8")) as SeenSnapshots);
    return {
      newest: typeof newest === "string" ? newest : undefined,
      unrecorded: unrecorded.filter(({ id }) => typeof id === "string"),
    };
  } catch {
    return { newest: undefined, unrecorded: [] };
  }
}

/** Never throws. */
export async function writeSeenSnapshots(key: string, seen: SeenSnapshots): Promise<void> {
  try {
    await replaceStateFile(pathOf(key), seen);
    unsaved.delete(key);
  } catch {
    unsaved.set(key, seen);
  }
}
