import { rm } from "node:fs/promises";
import { readBackup } from "../../../archive/read-backup.ts";
import { backupStream } from "../../../backup/stream/backup-stream.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { Session } from "../../../jetstream/session.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { type History, openHistory } from "../../../source/merge/history.ts";
import type { Context } from "../../../system/context.ts";
import type { StreamRestoreEvent } from "../../plan/restore-plan.ts";
import type { SafetyStore } from "./safety-backups.ts";
import type { SafetyPlace } from "./safety-place.ts";
import type { SavedStream } from "./saved-stream.ts";

export interface DirectorySafety {
  readonly tool: string;
  readonly place: Pick<SafetyPlace, "take" | "release">;
  /** Also saves a stream whose consumers do not all answer. */
  readonly unlistedConsumers?: boolean;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

/** Saves each stream as a backup directory. */
export function inDirectories(session: Session, { place, onEvent, ...options }: DirectorySafety): SafetyStore {
  const saveOne = async ({ signal }: Context, { config, created }: StreamInfo, near = ""): Promise<SavedStream> => {
    const stream = config.name;
    const directory = await place.take(stream, { path: near });
    onEvent?.({ kind: "safety-backup", stream, directory });
    const { manifest } = await backupStream(session, { ...options, stream, directory, signal }).catch(
      async (error: unknown) => {
        await place.release(directory);
        throw error;
      },
    );
    const source = directorySources(await readBackup(directory))[0] as BackupSource;
    const { messages, lastSequence, lastTime, streamLastSequence } = manifest.content;
    let history: Promise<History> | undefined;
    return {
      place: { directory },
      source,
      created,
      messages,
      lastSequence,
      lastTime: messages === 0 ? null : lastTime,
      streamLastSequence,
      history: () => (history ??= openHistory(source)),
    };
  };
  return {
    isIncremental: false,
    save: (context, live, { near }) => Array.fromAsync(live, (info) => saveOne(context, info, near)),
    keep: async () => {},
    discard: async ({ place }) => {
      if ("directory" in place) await rm(place.directory, { recursive: true, force: true }).catch(() => {});
    },
  };
}
