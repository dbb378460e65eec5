// Snapshots are immutable, so per-stream retention removes a stream's backup from one by listing it in an "expiry note".
// Older releases would ignore those notes, so a marker object locks them out of the site.
import { randomBytes } from "node:crypto";
import { isRelightError } from "../../errors.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import { isWithheld, type Store, type StoredObject } from "../store/store.ts";
import { type BackupSet, decodeBackupSet, ExpiredBackups, encodeBackupSet } from "./expired-backups.ts";

/** Releases up to 1.2.0 take this object for the newest snapshot, fail to parse it, and quote its text. */
export const perStreamMarker = "snapshots/99991231T235959.999Z-00000000";
/** `JSON.parse` quotes a text of up to 20 characters in full. */
export const perStreamMarkerText = "Upgrade Relight";

export const expiryNotePrefix = "snapshots/expired-";

interface Notes {
  readonly store: Pick<Store, "list">;
  readNote(name: string): Promise<unknown>;
}

/** An attempt fails only if yet another `forget` replaces the notes while it runs. */
const maxAttempts = 10;

/** Caches the expiry notes of one site. Every listing of its snapshots refreshes it. */
export class ExpiryReader {
  readonly #notes: Notes;
  #sets: ReadonlyMap<string, BackupSet> = new Map();
  /** Whether the site has the marker. */
  isPerStream = false;
  /** The same object as long as the notes are the same, so a cache of snapshots can tell when it is stale. */
  backups = new ExpiredBackups();
  /** The names of the notes, including those that cannot be read. */
  notes: readonly string[] = [];

  constructor(notes: Notes) {
    this.#notes = notes;
  }

  /** `listed`: a listing of `snapshots/` that has all notes. Throws the store's errors. */
  async refresh(listed: readonly StoredObject[]): Promise<void> {
    this.isPerStream = listed.some(({ name }) => name === perStreamMarker);
    let objects = listed;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#read(withoutWithdrawn(objects.filter(({ name }) => name.startsWith(expiryNotePrefix))));
      } catch (error) {
        if (attempt === maxAttempts || !isRelightError(error, "OBJECT_MISSING")) throw error;
        objects = await listOwn(this.#notes.store, expiryNotePrefix);
      }
    }
  }

  async #read(objects: readonly StoredObject[]): Promise<void> {
    const sets = new Map<string, BackupSet>();
    for (const { name } of objects) {
      const set = this.#sets.get(name) ?? (await this.#notes.readNote(name).then(decodeBackupSet, unlessUnusable));
      if (set) sets.set(name, set);
    }
    this.notes = objects.map(({ name }) => name);
    const isUnchanged = [...sets.keys()].join() === [...this.#sets.keys()].join();
    if (isUnchanged) return;
    this.#sets = sets;
    this.backups = new ExpiredBackups([...sets.values()]);
  }
}

/** A note that cannot be read expires nothing, so it must not stop a backup or a restore. */
function unlessUnusable(error: unknown): undefined {
  if (!isRelightError(error, "REPOSITORY_DAMAGED", "WRONG_KEY") && !isWithheld(error)) throw error;
  return undefined;
}

/** The site must have the marker. Throws the store's errors. */
export async function writeExpiryNote(
  catalogue: { writeNote(name: string, content: object): Promise<void> },
  backups: BackupSet,
): Promise<void> {
  await catalogue.writeNote(expiryNotePrefix + randomBytes(8).toString("hex"), encodeBackupSet(backups));
}
