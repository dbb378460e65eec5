import { createHash } from "node:crypto";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import {
  type KeyHolder,
  keyKind,
  lockKeys,
  type NamedKeys,
  type RepositoryKeys,
  type Unlock,
  unlockKeys,
} from "../packs/keys.ts";
import { spellingsOf } from "../packs/seen-password.ts";
import { isWithdrawal, tryDelete, withdrawalOf, withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import { deletionRefused, isWithheld, type ObjectVersion, type Store, type StoredObject } from "../store/store.ts";
import { emptiedHint } from "../store/store-as-of.ts";
import { deleteKeyName, readKeyName, writeKeyName } from "./key-names.ts";

const prefix = "keys/";

export const keyIdOf = ({ name }: Pick<StoredObject, "name">): string => name.slice(prefix.length);

/** Each list has the newest first: a rotation that was killed leaves older files for the same password. */
export interface KeyFiles {
  readonly inUse: readonly StoredObject[];
  /** Somebody has removed these, but the store keeps them. */
  readonly withdrawn: readonly StoredObject[];
}

/** Throws the store's errors. */
export async function listKeyFiles(store: Store): Promise<KeyFiles> {
  const all = (await listOwn(store, prefix)).toSorted((a, b) => +b.modified - +a.modified);
  const inUse = withoutWithdrawn(all);
  return { inUse, withdrawn: all.filter((file) => !isWithdrawal(file) && !inUse.includes(file)) };
}

export interface OpenKey {
  readonly id: string;
  readonly keys: NamedKeys;
}

/** Opens the first file that it can. Throws WRONG_KEY, REPOSITORY_DAMAGED, OBJECT_MISSING. */
export async function openKeyFile(
  store: Store,
  files: readonly StoredObject[],
  unlock: Unlock,
  { isEncrypted }: { readonly isEncrypted: boolean },
): Promise<OpenKey> {
  if (files.length === 0)
    throw new RelightError("OBJECT_MISSING", `no key files found in ${store.address}/${prefix}`, {
      hint:
        (await emptiedHint(store, prefix)) ??
        "Restore a key file from a copy of the repository. The repository cannot be read without a key file.",
    });
  let damage: unknown;
  let withheld: unknown;
  const closed = new Map<string, Uint8Array>();
  for (const id of files.map(keyIdOf)) {
    try {
      const file = await readKeyFile(store, id);
      // Anybody could plant an unencrypted key file, and then read everything that we write with its keys.
      if (isEncrypted && keyKind(file) === "nothing: not encrypted") throw damagedKey(prefix + id);
      const keys = await unlockKeys(file, unlock);
      if (keys) return { id, keys };
      closed.set(id, file);
    } catch (error) {
      // Try the next file. A rotation can remove files at any time.
      if (isRelightError(error, "REPOSITORY_DAMAGED")) damage = error;
      else if (isWithheld(error)) withheld = error;
      else if (!isRelightError(error, "OBJECT_MISSING")) throw error;
    }
  }
  for (const password of unlock.password === undefined ? [] : spellingsOf(unlock.password).slice(1)) {
    for (const [id, file] of closed) {
      const keys = await unlockKeys(file, { password });
      if (keys) return { id, keys };
    }
  }
  if (damage ?? withheld) throw damage ?? withheld;
  const kinds = new Set([...closed.values()].map(keyKind));
  const given = unlock.identities ? "age key" : "password";
  const accepted = [...kinds].map((kind) => `${kind === "age key" ? "an" : "a"} ${kind}`).join(" or ");
  const detail = kinds.size === 1 && kinds.has(given) ? "" : ` (the repository accepts ${accepted})`;
  throw new RelightError("WRONG_KEY", `wrong ${given} for ${store.address}${detail}`);
}

const idDigits = 12;

/** The id is a hash, so damage to the file can be detected without its password. */
const hashOf = (file: Uint8Array): string => createHash("sha256").update(file).digest("hex").slice(0, idDigits);

/** Throws REPOSITORY_DAMAGED, OBJECT_MISSING. */
export async function readKeyFile(store: Store, id: string): Promise<Uint8Array> {
  const file = await store.get(prefix + id);
  // Shorter ids are random, so they cannot reveal damage.
  if (id.length === idDigits && id !== hashOf(file)) throw damagedKey(prefix + id);
  return file;
}

const damagedKey = (name: string): RelightError =>
  new RelightError("REPOSITORY_DAMAGED", `${name} is damaged`, {
    context: { name },
    hint: "Open the repository with another key, or restore the key file from a copy.",
  });

export interface KeyWriting {
  /** Gets the new key's id, for records that must exist whenever the key does. */
  readonly beforeWrite?: ((id: string) => Promise<void>) | undefined;
}

/** Returns the file's id. */
export async function writeKeyFile(
  store: Store,
  keys: RepositoryKeys,
  holder: KeyHolder | undefined,
  { beforeWrite }: KeyWriting = {},
): Promise<string> {
  const file = await lockKeys(keys, holder);
  const id = hashOf(file);
  await beforeWrite?.(id);
  if (holder?.name !== undefined) await writeKeyName(store, id, holder.name);
  await store.put(prefix + id, file);
  return id;
}

/**
 * Deletes key files. Those that the store keeps are withdrawn: no writer uses them, and no prune renews their locks.
 * It then throws DELETION_REFUSED, whose message begins with `subject`.
 */
export async function removeKeyFiles(store: Store, ids: readonly string[], subject: string): Promise<void> {
  const { withdrawn } = await listKeyFiles(store);
  const kept = new Map<string, RelightError>();
  for (const id of ids) {
    const name = prefix + id;
    try {
      await store.delete(name);
      // Too much depends on it to rely on one answer.
      const left = await store.get(name).catch(ignoring("OBJECT_MISSING", "STORE_DENIED"));
      if (left) throw deletionRefused(store, name, "the delete request succeeded, but the object is still readable");
      if (withdrawn.some((file) => file.name === name)) await tryDelete(store, withdrawalOf(name));
      await deleteKeyName(store, id);
    } catch (error) {
      if (!isRelightError(error, "DELETION_REFUSED")) throw error;
      kept.set(id, error);
      // The refusal is what matters to a user who may not write either.
      await store
        .put(withdrawalOf(name), new Uint8Array())
        .catch(ignoring("OBJECT_EXISTS", "STORE_DENIED", "FILE_SYSTEM"));
    }
  }
  const [first] = kept;
  if (first === undefined) return;
  const [id, cause] = first;
  const keys = [...kept.keys()];
  const which = keys.length === 1 ? ` ${id} can still unlock` : `s ${keys.join(", ")} can still unlock`;
  throw new RelightError("DELETION_REFUSED", `${subject}${which} the repository. ${cause.message}`, {
    cause,
    context: { keys },
    hint: hintWith`${cause.hint} Then open the repository with another key and run: ${suggested`relight key remove ${id}`}`,
  });
}

/**
 * Those of the removed keys whose files the store keeps as old versions. Undefined if this user may not list those.
 * Throws the store's other errors.
 */
export async function keptAsVersions(
  { history }: Store,
  ids: readonly string[],
): Promise<readonly string[] | undefined> {
  const isKept = (version: ObjectVersion): boolean => !version.isDeletion && ids.includes(keyIdOf(version));
  const listing = history?.list(prefix, (versions) => versions.filter(isKept).slice(0, 1)) ?? Promise.resolve([]);
  return await listing.then((versions = []) => versions.map(keyIdOf), ignoring("STORE_DENIED"));
}

export interface ListedKey {
  readonly id: string;
  /** Untrusted text. Missing for keys of releases up to 1.4.0. */
  readonly name?: string | undefined;
  readonly opens: ReturnType<typeof keyKind> | "unknown: not readable";
  /** RFC 3339. */
  readonly added: string;
  /** Set if it was removed, but the store keeps its file. */
  readonly withdrawn?: true | undefined;
}

/** Lists the key files, which needs no key. Throws the store's errors. */
export async function listKeys(store: Store): Promise<readonly ListedKey[]> {
  const { inUse, withdrawn } = await listKeyFiles(store);
  const files = [...inUse, ...withdrawn].sort((a, b) => (a.name < b.name ? -1 : 1));
  const listed = files.map(async (file): Promise<ListedKey> => {
    const opens = await store.get(file.name).then(keyKind, (error: unknown) => {
      if (isWithheld(error)) return "unknown: not readable" as const;
      throw error;
    });
    const id = keyIdOf(file);
    const name = await readKeyName(store, id);
    const key = { id, ...(name !== undefined && { name }), opens, added: file.modified.toISOString() };
    return withdrawn.includes(file) ? { ...key, withdrawn: true } : key;
  });
  return await Promise.all(listed);
}
