import { hostname } from "node:os";
import { ignoring } from "../../errors.ts";
import { hostUser } from "../../system/host-user.ts";
import { isWithheld, type Store } from "../store/store.ts";

/** Not in `keys/`, where other readers expect only key files. */
const objectName = (keyId: string): string => `key-info/${keyId}-name`;

export const maxKeyNameLength = 100;

export const defaultKeyName = (): string => `${hostUser()}@${hostname()}`.slice(0, maxKeyNameLength);

/** Stores a key's name unencrypted, because `key list` needs no password. Throws the store's errors. */
export async function writeKeyName(store: Store, keyId: string, name: string): Promise<void> {
  await store.put(objectName(keyId), Buffer.from(name));
}

/** Untrusted text: anybody who may write to the store can replace it. Throws the store's errors. */
export async function readKeyName(store: Store, keyId: string): Promise<string | undefined> {
  const bytes = await store.get(objectName(keyId)).catch((error: unknown) => {
    if (!isWithheld(error)) ignoring("OBJECT_MISSING")(error);
  });
  return bytes?.length ? new TextDecoder().decode(bytes).slice(0, maxKeyNameLength) : undefined;
}

/** Best effort: the name of a missing key is never read. */
export async function deleteKeyName(store: Store, keyId: string): Promise<void> {
  await store.delete(objectName(keyId)).catch(ignoring());
}
