import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { systemClock } from "../../system/clock.ts";
import { type KeyHolder, newKeyPair, type RepositoryKeys, type Unlock } from "../packs/keys.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { scanSnapshots } from "../snapshots/scan-snapshots.ts";
import type { Store, StoredObject } from "../store/store.ts";
import {
  type KeyWriting,
  keyIdOf,
  listKeyFiles,
  type OpenKey,
  openKeyFile,
  readKeyFile,
  removeKeyFiles,
  writeKeyFile,
} from "./key-files.ts";

/** A writer looks this often whether its key is still in use. */
export const keyTrustMs = 3_000;

/**
 * Manages the files in `keys/`. Each file holds the repository's keys, encrypted for one holder. A ring is obtained by
 * opening one of these files.
 */
export class KeyRing {
  readonly #store: Store;
  /** Opens the files that a rotation has left. Undefined if this ring has made the keys. */
  readonly #reopen: ((files: readonly StoredObject[]) => Promise<OpenKey>) | undefined;
  #open: OpenKey;
  /** The last look at the files. Undefined if the next write needs a new one. */
  #look: { readonly at: number; readonly done: Promise<void> } | undefined;
  /** The files that were tried in vain. To try a password takes long. */
  #tried = "";
  /** Cleared once it has passed: the ring only ever takes over keys of the same repository. */
  #guard: (() => Promise<void>) | undefined;
  readonly #replaced = new AbortController();

  private constructor(store: Store, open: OpenKey, reopen?: (files: readonly StoredObject[]) => Promise<OpenKey>) {
    this.#store = store;
    this.#open = open;
    this.#reopen = reopen;
  }

  /** Without a holder, the key file is not encrypted. */
  static async make(store: Store, holder: KeyHolder | undefined): Promise<KeyRing> {
    const name = holder?.name === undefined ? {} : { name: holder.name };
    const keys = { catalogue: [await newKeyPair()], messages: [await newKeyPair()], ...name };
    const ring = new KeyRing(store, { keys, id: await writeKeyFile(store, keys, holder) });
    ring.#look = { at: systemClock.monotonic(), done: Promise.resolve() };
    return ring;
  }

  /**
   * A withdrawn key opens the repository too, but cannot write to it. Otherwise anybody who may write could lock the
   * owners out. Throws WRONG_KEY, REPOSITORY_DAMAGED.
   */
  static async open(store: Store, unlock: Unlock, kind: { readonly isEncrypted: boolean }): Promise<KeyRing> {
    const at = systemClock.monotonic();
    const { inUse, withdrawn } = await listKeyFiles(store);
    const open = await openKeyFile(store, [...inUse, ...withdrawn], unlock, kind);
    const ring = new KeyRing(store, open, (files) =>
      openKeyFile(store, files, { ...unlock, meanwhile: undefined }, kind),
    );
    if (inUse.some((file) => keyIdOf(file) === open.id)) ring.#look = { at, done: Promise.resolve() };
    return ring;
  }

  /** For reading. To write, use {@link current}. */
  get keys(): RepositoryKeys {
    return this.#open.keys;
  }

  /** The id of the key file that was opened. */
  get id(): string {
    return this.#open.id;
  }

  /** The name in the key file that was opened. Whoever added the key chose it, so escape it for display. */
  get name(): string | undefined {
    return this.#open.keys.name;
  }

  /**
   * The keys for a new object. After a rotation these are the new ones, if the same password or age key opens those.
   * Throws WRONG_KEY if the key was removed, and the store's errors.
   */
  async current(): Promise<RepositoryKeys> {
    const at = systemClock.monotonic();
    if (this.#look === undefined || at - this.#look.at >= keyTrustMs) this.#look = { at, done: this.#follow() };
    const look = this.#look;
    await look.done.catch((error: unknown) => {
      if (this.#look === look) this.#look = undefined;
      throw error;
    });
    return this.keys;
  }

  /** Makes {@link forMessages} wait for `guard`, until that has passed once. */
  guardMessages(guard: () => Promise<void>): void {
    this.#guard = guard;
  }

  /** Throws what the guard throws if this host must not write messages to the repository. */
  async admitMessages(): Promise<void> {
    await this.#guard?.();
    this.#guard = undefined;
  }

  /** {@link current} for an object with messages. Every writer of messages gets its key here, so none skips the guard. */
  async forMessages(): Promise<RepositoryKeys> {
    await this.admitMessages();
    return await this.current();
  }

  /** Aborted when the location is found to hold another repository. All views of a repository share its ring. */
  get replaced(): AbortSignal {
    return this.#replaced.signal;
  }

  noteReplaced(): void {
    this.#replaced.abort();
  }

  async #follow(): Promise<void> {
    const { inUse, withdrawn } = await listKeyFiles(this.#store);
    // A repository without any key is lost, not rotated. `checkPlace` says that.
    if (inUse.length + withdrawn.length === 0 || inUse.some((file) => keyIdOf(file) === this.id)) return;
    const files = inUse.map(keyIdOf).join();
    const open = files && files !== this.#tried && (await this.#reopen?.(inUse).catch(ignoring("WRONG_KEY")));
    // The oldest key tells this repository from another one in its place.
    if (open && open.keys.catalogue.at(-1)?.recipient === this.keys.catalogue.at(-1)?.recipient) {
      this.#open = open;
      return;
    }
    if (open) this.noteReplaced();
    this.#tried = files;
    throw new RelightError("WRONG_KEY", `key ${this.id} was removed, or the keys were rotated`, {
      hint: hintWith`Use the new password or age key. To list the keys, run: ${suggested`relight key list`}`,
    });
  }

  /** Adds a key and returns its id. With `messages` false, the key can write and list backups but not read them. */
  async add(
    holder: KeyHolder,
    { messages = true, ...writing }: KeyWriting & { readonly messages?: boolean } = {},
  ): Promise<string> {
    const { keys } = this;
    const known = messages ? keys : { ...keys, messages: keys.messages.map(({ recipient }) => ({ recipient })) };
    return await writeKeyFile(this.#store, known, holder, writing);
  }

  /** Checks the file of another key. Throws REPOSITORY_DAMAGED, OBJECT_MISSING. */
  async verify(id: string): Promise<void> {
    await readKeyFile(this.#store, id);
  }

  /** Ids of the other files, also of those that are withdrawn. */
  async others(): Promise<readonly string[]> {
    const { inUse, withdrawn } = await listKeyFiles(this.#store);
    return [...inUse, ...withdrawn]
      .map(keyIdOf)
      .filter((id) => id !== this.id)
      .sort();
  }

  /**
   * Creates new keys for future data, writes them to one file with the old keys, and returns that file's id. Removes
   * all other key files, because they cannot decrypt future data.
   *
   * Throws LOCKED, WRONG_KEY for a write-only key, and DELETION_REFUSED if the new keys are in use but old files stay.
   */
  async rotate(holder: KeyHolder, writing?: KeyWriting): Promise<string> {
    this.checkReads();
    const { catalogue, messages } = this.keys;
    const keys = { catalogue: [await newKeyPair(), ...catalogue], messages: [await newKeyPair(), ...messages] };
    const old = [this.id, ...(await this.others())];
    const id = await writeKeyFile(this.#store, keys, holder, writing);
    if ((await this.others()).some((one) => one !== id && !old.includes(one))) {
      await removeKeyFiles(this.#store, [id], "another process changed the keys at the same time, and the new key");
      throw new RelightError("LOCKED", "another process added or rotated keys at the same time; no changes were made");
    }
    // The ring takes the new key, so that the rotation can still be recorded if the password has changed.
    this.#open = { id, keys: { ...keys, ...(holder.name !== undefined && { name: holder.name }) } };
    this.#look = undefined;
    await removeKeyFiles(this.#store, old, `new backups use the new key ${id}, but the old key`);
    return id;
  }

  /**
   * Throws USAGE for the key in use, so that a key that reads messages always remains. Throws WRONG_KEY if the key in
   * use is write-only, and DELETION_REFUSED.
   */
  async remove(id: string, { dryRun = false }: { readonly dryRun?: boolean } = {}): Promise<void> {
    const others = await this.others();
    if (id === this.id) {
      const isOnly = others.length === 0;
      throw new RelightError(
        "USAGE",
        `cannot remove key ${id}: ${isOnly ? "it is the repository's only key" : "it is currently in use"}`,
        {
          hint: isOnly
            ? hintWith`Add another key first, so that the repository can still be opened: ${suggested`relight key add`}`
            : "To remove this key, open the repository with a different key.",
        },
      );
    }
    if (!others.includes(id)) {
      throw new RelightError("USAGE", `key ${id} not found`, {
        hint: hintWith`List the keys with: ${suggested`relight key list`}`,
      });
    }
    this.checkReads();
    if (!dryRun) await removeKeyFiles(this.#store, [id], "key");
  }

  /** Throws WRONG_KEY for a write-only key, which may not remove other keys. */
  checkReads(): void {
    if (this.keys.messages.every(({ identity }) => identity !== undefined)) return;
    throw new RelightError("WRONG_KEY", "a write-only key cannot remove other keys", {
      hint: "Open the repository with a key that has read access. This ensures that at least one such key remains.",
    });
  }
}

/**
 * Call this before removing a key. After an interrupted rotation, another key file may hold keys that ours lacks.
 * Throws WRONG_KEY if a snapshot needs those keys, and the store's errors.
 */
export async function refuseLosingKeys(catalogue: Pick<Catalogue, "snapshots" | "readSnapshot">): Promise<void> {
  const names = await catalogue.snapshots();
  const opens = scanSnapshots(names, async (name) => {
    try {
      return await catalogue.readSnapshot(name);
    } catch (error) {
      // A damaged or inaccessible snapshot must not block the removal of a leaked key.
      if (isUnreadable(error)) return undefined;
      if (!isRelightError(error, "WRONG_KEY")) throw error;
      throw new RelightError("WRONG_KEY", `the keys were rotated: ${name.name} requires a newer key`, {
        cause: error,
        hint: "Open the repository with the most recently added key. `relight key list` shows when each key was added.",
      });
    }
  });
  for await (const _ of opens);
}
