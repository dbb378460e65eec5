import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { shellCommand } from "../../../hints/shell-command.ts";
import { accountNameOf } from "../../../jetstream/accounts/account-name.ts";
import { type ConnectedAs, connectedAs, isSameServer } from "../../../jetstream/connected-as.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { type Context, clockOf, currentDate } from "../../../system/context.ts";
import { fileNameOf } from "../../../system/files/file-name-of.ts";
import { makeDirectory } from "../../../system/files/make-directory.ts";
import { placeFile } from "../../../system/files/staged-directory.ts";
import { hostMark, isAlive, ownProcess } from "../../../system/process-mark.ts";
import { sharedRun } from "../../../system/shared-run.ts";
import { findNotes, notePath, type StoredNote } from "./note-files.ts";
import {
  formatNote,
  type OriginalStream,
  type PendingRestore,
  type RestoredFrom,
  type RestoredInstead,
  restoreWords,
  unfinished,
} from "./pending-restore.ts";
import { type StreamProgress, streamProgress } from "./stream-progress.ts";

export interface PendingRestoresOptions extends Pick<Context, "clock"> {
  /** A second place for the notes, for runs that do not see the backup's directory. Undefined: none. */
  readonly registry?: string | undefined;
  /** Paths that this run reads or writes. Notes in them or next to them are read too. */
  readonly near?: readonly string[];
  /** The directory that gets all safety backups of this command, and their notes. */
  readonly safetyDirectory?: string | undefined;
  /** The command that restores a backup to the same account. `anew`: with all options of this run. */
  readonly command?: (from: RestoredFrom, ifExists: "skip" | "replace" | "merge", anew: boolean) => string;
  /** Called once a note is written, before its stream is touched. */
  readonly onNote?: (restore: PendingRestore) => void;
}

/** A restore of an earlier run, and the current state of its stream. */
export interface FoundNote extends StoredNote {
  readonly state: Exclude<StreamProgress, "stands">;
  /** The restore that wrote the note may still be running. */
  readonly running: boolean;
}

interface NoteChoices extends Pick<PendingRestore, "merge"> {
  /** The stream has a creation's mark. The command then need not replace anything, which would hit finished streams too. */
  readonly isMarked?: boolean;
}

export interface OpenNote {
  readonly restore: PendingRestore;
  /** The stream is complete: removes the note. Never throws: the next run checks a note that stays. */
  remove(): Promise<void>;
  /** Whether somebody else has removed it. */
  isRemoved(): boolean;
  /** The user was told how to bring the stream back, so the process need not repeat it when it ends. */
  told(): void;
}

/** A restore on another machine cannot be checked: it counts as ended after this time. */
const longestMs = 24 * 3_600_000;

const plainCommand = (from: RestoredFrom, ifExists: string): string =>
  shellCommand`relight ${restoreWords(from)} --if-exists ${ifExists}`;

/** The pending restores of one account: those of earlier runs, and new ones, which are written before a stream is deleted. */
export class PendingRestores {
  /** Streams that earlier runs have noted, whatever their state is now. */
  readonly noted = new Set<string>();
  readonly #api: JetStreamApi;
  readonly #options: PendingRestoresOptions;
  #found: readonly FoundNote[] = [];
  /** The ids of the notes that were read or written. */
  readonly #knownIds = new Set<string>();
  /** The files of the notes that this run has open. */
  readonly #ownFiles = new Set<string>();
  readonly #readAgain = sharedRun(() => {
    const { registry, near = [], safetyDirectory } = this.#options;
    return findNotes([registry, safetyDirectory], near, this.#backups, this.#ownFiles);
  });
  readonly #backups = new Set<string>();
  #as: Promise<ConnectedAs> | undefined;

  private constructor(api: JetStreamApi, options: PendingRestoresOptions) {
    this.#api = api;
    this.#options = options;
  }

  /** Finds the pending restores of earlier runs to this account, and removes the notes of streams that are complete again. */
  static async open(api: JetStreamApi, options: PendingRestoresOptions = {}): Promise<PendingRestores> {
    const notes = new PendingRestores(api, options);
    const noted = await notes.#read();
    if (noted.length > 0) notes.#found = await notes.#reconcile(noted);
    return notes;
  }

  /** Pending restores of earlier runs whose streams are missing, half-made or unverified now. */
  get found(): readonly FoundNote[] {
    return this.#found;
  }

  /**
   * Writes a durable note that a stream is about to be deleted or created. Throws FILE_SYSTEM if the note cannot be
   * written next to the safety backup: then the caller must not delete anything.
   */
  async note(
    stream: string,
    before: OriginalStream | null,
    after: RestoredInstead,
    { merge, isMarked = false }: NoteChoices = {},
  ): Promise<OpenNote> {
    const { command = plainCommand, registry } = this.#options;
    const { server, account } = await this.connectedAs();
    // If the stream is a leftover of a killed restore, the note of that restore names the original stream.
    const original =
      before &&
      (this.#found.find((note) => note.restore.stream === stream && note.restore.before)?.restore.before ?? before);
    const recoveryCommand = (): string => {
      if (merge) return command(after.backup, "merge", true);
      if (!original) return command(after.backup, isMarked ? "skip" : "replace", true);
      if (!original.snapshot) return command(original.backup, "skip", false);
      return command(
        { snapshot: original.snapshot, stream, account: accountNameOf({ server, account }) },
        "skip",
        false,
      );
    };
    const restore: PendingRestore = {
      id: randomBytes(8).toString("hex"),
      note: before && !before.snapshot ? notePath(before.backup) : null,
      stream,
      server,
      account: account ?? null,
      since: currentDate(this.#options).toISOString(),
      before: original,
      after,
      merge,
      command: recoveryCommand(),
      process: await ownProcess(),
    };
    this.#knownIds.add(restore.id);
    const text = formatNote(restore);
    const files: string[] = [];
    if (restore.note !== null) {
      await placeFile(restore.note, text);
      files.push(restore.note);
    }
    if (registry !== undefined) {
      const copy = join(registry, `${fileNameOf(stream, 160)}-${restore.id}.bring-back.txt`);
      try {
        await makeDirectory(registry);
        await placeFile(copy, text);
        files.push(copy);
      } catch {
        // Best effort: the home directory may be read-only, and the note next to the safety backup is the one that
        // counts.
      }
    }
    for (const file of files) this.#ownFiles.add(file);
    unfinished.add(restore);
    this.#options.onNote?.(restore);
    return {
      restore,
      isRemoved: () => files.some((file) => !existsSync(file)),
      told: () => void unfinished.delete(restore),
      remove: async () => {
        unfinished.delete(restore);
        await removeAll(files);
        for (const file of files) this.#ownFiles.delete(file);
      },
    };
  }

  /** The stream was restored: removes all notes of earlier runs about it. */
  async settle(stream: string): Promise<void> {
    for (const { restore, files } of this.#found) if (restore.stream === stream) await removeAll(files);
    this.#found = this.#found.filter(({ restore }) => restore.stream !== stream);
  }

  /** Reads the notes again, and returns whether another process has written one about the stream. */
  async findNew(stream: string): Promise<boolean> {
    const all = await this.#readAgain();
    const unknown = all.filter(({ restore }) => restore.stream === stream && !this.#knownIds.has(restore.id));
    const found = unknown.length > 0 ? await this.#reconcile(unknown) : [];
    this.#found = [...this.#found, ...found];
    return found.length > 0;
  }

  /** The first reading also looks around the safety directory, for what a restore of a backup directory has left. */
  #read(): Promise<readonly StoredNote[]> {
    const { registry, near = [], safetyDirectory } = this.#options;
    return findNotes([registry], near.concat(safetyDirectory ?? []), this.#backups);
  }

  async #reconcile(noted: readonly StoredNote[]): Promise<FoundNote[]> {
    const as = await this.connectedAs();
    const found: FoundNote[] = [];
    for (const { restore, files } of noted) {
      this.#knownIds.add(restore.id);
      const account = restore.account === null || as.account === undefined || restore.account === as.account;
      if (!account || !isSameServer(restore.server, as.server)) continue;
      const running = await mayRun(restore, this.#options);
      if (!running) this.noted.add(restore.stream);
      // Another run restored the stream, or a person removed the note because the stream should stay deleted.
      const settled = restore.note !== null && !existsSync(restore.note) && existsSync(restore.before?.backup ?? "");
      const state = settled ? "stands" : await streamProgress(this.#api, restore);
      if (state === undefined) continue;
      if (state !== "stands") found.push({ restore, files, state, running });
      else if (!running) await removeAll(files);
    }
    return found;
  }

  /** The server is asked once. */
  connectedAs(): Promise<ConnectedAs> {
    this.#as ??= connectedAs(this.#api);
    return this.#as;
  }
}

/** Whether the restore that wrote a note may still be running. */
export async function mayRun(
  { process: owner, since }: Pick<PendingRestore, "process" | "since">,
  context: Context = {},
): Promise<boolean> {
  if (owner.pid === process.pid) return false;
  return owner.host === (await hostMark())
    ? await isAlive(owner)
    : clockOf(context).now() - Date.parse(since) < longestMs;
}

async function removeAll(files: readonly string[]): Promise<void> {
  for (const file of files) await rm(file, { force: true }).catch(() => {});
}
