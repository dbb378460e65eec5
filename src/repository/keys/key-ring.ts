import { createHash } from "node:crypto";
import { isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { readAhead } from "../../system/in-parallel.ts";
import {
  type KeyHolder,
  keyKind,
  lockKeys,
  newKeyPair,
  type RepositoryKeys,
  type Unlock,
  unlockKeys,
} from "../packs/keys.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { listOwn } from "../store/object-names.ts";
import { isWithheld, type Store } from "../store/store.ts";
import { emptiedHint } from "../store/store-as-of.ts";

const prefix = "keys/";

/**
 * Manages the files in `keys/`. Each file holds the repository's keys, encrypted for one holder. A ring is obtained by
 * opening one of these files.
 */
export class KeyRing {
  readonly #store: Store;
  readonly keys: RepositoryKeys;
  /** The id of the key file that was opened. */
  readonly id: string;

  private constructor(store: Store, keys: RepositoryKeys, id: string) {
    this.#store = store;
    this.keys = keys;
    this.id = id;
  }

  /** Without a holder, the key file is not encrypted. */
  static async make(store: Store, holder: KeyHolder | undefined): Promise<KeyRing> {
    const keys: RepositoryKeys = { catalogue: [await newKeyPair()], messages: [await newKeyPair()] };
    return new KeyRing(store, keys, await write(store, keys, holder));
  }

  /** Throws WRONG_KEY, REPOSITORY_DAMAGED. */
  static async open(
    store: Store,
    unlock: Unlock,
    { isEncrypted }: { readonly isEncrypted: boolean },
  ): Promise<KeyRing> {
    // A rotation that was killed leaves older files for the same password.
    const files = [...(await listOwn(store, prefix))].sort((a, b) => b.modified.getTime() - a.modified.getTime());
    if (files.length === 0)
      throw new RelightError("OBJECT_MISSING", `${store.address} has no file in ${prefix}`, {
        hint:
          (await emptiedHint(store, prefix)) ??
          "Restore a key file from a copy. The repository cannot be read without one.",
      });
    let damage: unknown;
    let withheld: unknown;
    const kinds = new Set<string>();
    for (const { name } of files) {
      try {
        const file = await store.get(name);
        // Anybody could plant an unencrypted key file, and then read everything that we write with its keys.
        const isForeign = isEncrypted && keyKind(file) === "nothing: not encrypted";
        if (isForeign || isDamaged(name, file)) throw damagedKey(name);
        const keys = await unlockKeys(file, unlock);
        if (keys) return new KeyRing(store, keys, name.slice(prefix.length));
        kinds.add(keyKind(file));
      } catch (error) {
        // Try the next file. A rotation can remove files at any time.
        if (isRelightError(error, "REPOSITORY_DAMAGED")) damage = error;
        else if (isWithheld(error)) withheld = error;
        else if (!isRelightError(error, "OBJECT_MISSING")) throw error;
      }
    }
    if (damage ?? withheld) throw damage ?? withheld;
    const given = unlock.identities ? "age key" : "password";
    const others = [...kinds].map((kind) => (kind === given ? `another ${kind}` : `its ${kind}`)).join(" or ");
    throw new RelightError("WRONG_KEY", `${store.address} does not open with this ${given}, only with ${others}`);
  }

  /** Adds a key and returns its id. With `messages` false, the key can write and list backups but not read them. */
  async add(holder: KeyHolder, { messages = true }: { readonly messages?: boolean } = {}): Promise<string> {
    const { keys } = this;
    const known = messages ? keys : { ...keys, messages: keys.messages.map(({ recipient }) => ({ recipient })) };
    return await write(this.#store, known, holder);
  }

  /** Checks the file of another key. Throws REPOSITORY_DAMAGED, OBJECT_MISSING. */
  async verify(id: string): Promise<void> {
    if (isDamaged(prefix + id, await this.#store.get(prefix + id))) throw damagedKey(prefix + id);
  }

  /** Ids of the other files. */
  async others(): Promise<readonly string[]> {
    const files = await listOwn(this.#store, prefix);
    return files.map(({ name }) => name.slice(prefix.length)).filter((id) => id !== this.id);
  }

  /**
   * Creates new keys for future data, writes them to one file with the old keys, and returns that file's id. Removes
   * all other key files, because they cannot decrypt future data.
   *
   * Throws LOCKED, and WRONG_KEY for a write-only key.
   */
  async rotate(holder: KeyHolder): Promise<string> {
    this.checkReads();
    const { catalogue, messages } = this.keys;
    const keys = { catalogue: [await newKeyPair(), ...catalogue], messages: [await newKeyPair(), ...messages] };
    const old = [this.id, ...(await this.others())];
    const id = await write(this.#store, keys, holder);
    if ((await this.others()).some((one) => one !== id && !old.includes(one))) {
      await this.#store.delete(`${prefix}${id}`);
      throw new RelightError("LOCKED", "somebody else added or rotated keys at the same time; nothing was changed");
    }
    for (const one of old) await this.#store.delete(`${prefix}${one}`);
    return id;
  }

  /**
   * Throws USAGE for the key in use, so that a key that reads messages always remains. Throws WRONG_KEY if the key in
   * use is write-only.
   */
  async remove(id: string, { dryRun = false }: { readonly dryRun?: boolean } = {}): Promise<void> {
    const others = await this.others();
    if (id === this.id) {
      const isOnly = others.length === 0;
      throw new RelightError(
        "USAGE",
        `${id} is ${isOnly ? "the only key" : "the key that you opened the repository with"}`,
        {
          hint: isOnly
            ? hintWith`Without it nobody could open the repository. Add another one first: ${suggested`relight key add`}`
            : "To remove it, open the repository with another key.",
        },
      );
    }
    if (!others.includes(id)) {
      throw new RelightError("USAGE", `there is no key ${id}`, {
        hint: hintWith`List the keys with: ${suggested`relight key list`}`,
      });
    }
    this.checkReads();
    if (!dryRun) await this.#store.delete(`${prefix}${id}`);
  }

  /** Throws WRONG_KEY for a write-only key, which may not remove other keys. */
  checkReads(): void {
    if (this.keys.messages.every(({ identity }) => identity !== undefined)) return;
    throw new RelightError("WRONG_KEY", "a write-only key cannot remove other keys", {
      hint: "Open the repository with a key that reads messages. This ensures that one such key remains.",
    });
  }
}

export interface ListedKey {
  readonly id: string;
  readonly opens: ReturnType<typeof keyKind> | "unknown: not readable";
  /** RFC 3339. */
  readonly added: string;
}

/** Lists the key files, which needs no key. Throws the store's errors. */
export async function listKeys(store: Store): Promise<readonly ListedKey[]> {
  const listed = (await listOwn(store, prefix)).map(async ({ name, modified }): Promise<ListedKey> => {
    const opens = await store.get(name).then(keyKind, (error: unknown) => {
      if (isWithheld(error)) return "unknown: not readable" as const;
      throw error;
    });
    return { id: name.slice(prefix.length), opens, added: modified.toISOString() };
  });
  return await Promise.all(listed);
}

async function write(store: Store, keys: RepositoryKeys, holder: KeyHolder | undefined): Promise<string> {
  const file = await lockKeys(keys, holder);
  await store.put(prefix + idOf(file), file);
  return idOf(file);
}

const idDigits = 12;

/** The id is a hash, so damage to the file can be detected without its password. */
const idOf = (file: Uint8Array): string => createHash("sha256").update(file).digest("hex").slice(0, idDigits);

/** Shorter ids are random, so they cannot reveal damage. */
const isDamaged = (name: string, file: Uint8Array): boolean =>
  name.length === prefix.length + idDigits && name !== prefix + idOf(file);

const damagedKey = (name: string): RelightError =>
  new RelightError("REPOSITORY_DAMAGED", `${name} is damaged`, {
    context: { name },
    hint: "Open the repository with another key, or put back a copy of this file.",
  });

/** Snapshots that are read in parallel. */
const atOnce = 8;

/**
 * Call this before removing a key. After an interrupted rotation, another key file may hold keys that ours lacks.
 * Throws WRONG_KEY if a snapshot needs those keys.
 */
export async function refuseLosingKeys(catalogue: Pick<Catalogue, "snapshots" | "readSnapshot">): Promise<void> {
  const names = await catalogue.snapshots();
  const opens = readAhead(names, atOnce, async (name) => {
    try {
      await catalogue.readSnapshot(name);
    } catch (error) {
      if (!isRelightError(error, "WRONG_KEY")) return;
      throw new RelightError("WRONG_KEY", `the keys have been rotated: ${name.name} opens only with a newer key`, {
        cause: error,
        hint: "Open the repository with the key that was added last. `relight key list` shows when.",
      });
    }
  });
  for await (const _ of opens);
}
