import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { directorySources } from "../../source/directory-source.ts";
import { openHistory } from "../../source/merge/history.ts";
import type { OpenNote, PendingRestores } from "../pending/pending-restores.ts";
import type { SafetyPlace } from "../replace/safety-place.ts";
import type { BegunMerge, MergeSafety, SavedStream, UnfinishedMerge } from "./merge-safety.ts";

export interface DirectorySafetyOptions {
  readonly tool: string;
  readonly place: SafetyPlace;
  readonly pending: PendingRestores;
}

/** Saves live streams as backup directories, each with a note beside it, as a replacement does. */
export class DirectorySafety implements MergeSafety {
  readonly #session: Session;
  readonly #options: DirectorySafetyOptions;
  readonly #notes = new Map<string, OpenNote[]>();

  constructor(session: Session, options: DirectorySafetyOptions) {
    this.#session = session;
    this.#options = options;
  }

  async unfinished(stream: string): Promise<UnfinishedMerge | undefined> {
    const notes = this.#options.pending.found
      .flatMap(({ restore: { merge, ...note } }) => (merge && note.stream === stream ? [{ ...note, ...merge }] : []))
      .sort((a, b) => (a.since < b.since ? -1 : 1));
    const [first, last] = [notes[0], notes.at(-1)];
    if (!first || !last) return undefined;
    const stored = await Promise.all(notes.map(({ saved }) => readBackup(saved)));
    return { since: first.since, config: last.config, backups: [], saved: directorySources(stored.flat()) };
  }

  isRestored(): boolean {
    return false;
  }

  async begin(): Promise<void> {}

  async save({ config: { name: stream }, created }: StreamInfo, { config, backups }: BegunMerge): Promise<SavedStream> {
    const { tool, place, pending } = this.#options;
    const backup = backups.at(-1)?.location ?? "";
    const directory = await place.take(stream, { path: backup });
    const { manifest } = await backupStream(this.#session, { stream, directory, tool }).catch(
      async (error: unknown) => {
        await place.release(directory);
        throw error;
      },
    );
    const { messages, lastSequence, lastTime, streamLastSequence } = manifest.content;
    const end = { lastSequence, lastTime, streamLastSequence };
    const before = { ...end, created, messages, backup: directory };
    const note = await pending.note(stream, before, { ...end, backup }, { config, saved: directory });
    this.#notes.set(stream, [...(this.#notes.get(stream) ?? []), note]);
    const [source] = directorySources(await readBackup(directory));
    return { history: await openHistory(source as BackupSource), place: { directory } };
  }

  async end(stream: string): Promise<void> {
    for (const note of this.#notes.get(stream) ?? []) await note.remove();
    this.#notes.delete(stream);
    await this.#options.pending.settle(stream);
  }

  /** The error of each stream has said how to go on. */
  async close(): Promise<void> {
    for (const note of [...this.#notes.values()].flat()) note.told();
  }
}
