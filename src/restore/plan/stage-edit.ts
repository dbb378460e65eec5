import { rm } from "node:fs/promises";
import { join } from "node:path";
import { editArchive } from "../../archive/edit/edit-archive.ts";
import { bucketRules } from "../../archive/edit/edit-plan.ts";
import { formatOf } from "../../archive/format-of.ts";
import type { OpenedArchive } from "../../archive/open-archive.ts";
import { brokenObjectWarnings, bucketKind } from "../../archive/read/bucket-content.ts";
import { readObjects } from "../../archive/read/read-bucket.ts";
import { readBatches } from "../../archive/read/read-messages.ts";
import { readBackup, type StoredStream } from "../../archive/read-backup.ts";
import { RelightError } from "../../errors.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { v2HasConsumersAhead } from "./consumers-ahead.ts";
import { restoreName } from "./plan-config.ts";
import type { RestoreTarget, RestoreWishes } from "./restore-plan.ts";

export interface StageOptions {
  readonly wishes: RestoreWishes;
  readonly tool: string;
  readonly signal?: AbortSignal | undefined;
}

export interface StagedArchive extends OpenedArchive {
  /** The differences from the backup, as sentences. */
  readonly changes: readonly string[];
  readonly setBack?: EditReport["setBack"];
}

/**
 * Makes an edited copy of the backup in a temporary directory if the restore needs one, and else returns the backup
 * itself. A copy is needed for a part of the messages, a renamed bucket, a v1 archive that goes into memory, and a v2
 * archive whose consumers are ahead of its stream. Throws what {@link editArchive} throws.
 */
export async function stageEdit(
  stored: StoredStream,
  target: RestoreTarget,
  options: StageOptions,
): Promise<StagedArchive> {
  const { wishes } = options;
  const original = (wishes.config ?? stored.config)?.name ?? stored.stream;
  const name = restoreName(original, target, wishes);
  const renamesBucket = bucketRules(original, name).length > 0;
  const storage = wishes.storage ?? wishes.config?.storage ?? stored.config?.storage;
  // Only v2 archives can be restored into memory, directly or message by message.
  const intoMemory = storage === "memory" && formatOf(stored.archive) === "v1";
  const cuts = wishes.cut !== undefined && Object.keys(wishes.cut).length > 0;
  const ahead = !cuts && !renamesBucket && formatOf(stored.archive) === "v2" && v2HasConsumersAhead(stored.archive);
  if (!cuts && !renamesBucket && !intoMemory && !ahead)
    return { stored, changes: [], [Symbol.asyncDispose]: async () => {} };
  if (wishes.config && renamesBucket) {
    throw new RelightError("USAGE", "--config cannot be combined with a new name for a bucket");
  }
  const directory = await scratchDirectory();
  const dispose = (): Promise<void> => rm(directory, { recursive: true, force: true });
  try {
    const edited = join(directory, "edited");
    const { report, notes } = await editArchive(stored, {
      spec: wishes.cut ?? {},
      target: edited,
      tool: options.tool,
      rename: renamesBucket ? name : undefined,
      format: intoMemory ? "v2" : undefined,
      storage: intoMemory ? "memory" : undefined,
      signal: options.signal,
    });
    const [made] = await readBackup(edited);
    if (!made) throw new RelightError("INTERNAL", "the edited backup cannot be read");
    // Keep the original path: messages show it, and safety backups go next to it.
    const left = report.sourceMessages - report.messages;
    const changes = [
      ...(renamesBucket ? [`renamed from ${original} to ${name}`] : []),
      ...(left > 0 ? [`${left} of ${report.sourceMessages} messages are left out, as requested`] : []),
      ...notes,
      ...(left > 0 && made.config && bucketKind(made.config) === "objects"
        ? brokenObjectWarnings(
            await readObjects({ read: (take, wanted) => readBatches(made, take, wanted) }, made.config, {
              signal: options.signal,
            }),
          )
        : []),
    ];
    return { stored: { ...made, path: stored.path }, changes, setBack: report.setBack, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}
