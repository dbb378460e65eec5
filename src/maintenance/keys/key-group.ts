import { isDeepStrictEqual } from "node:util";
import { hintOf, ignoring, isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { keyIdOf, listKeyFiles, type OpenKey, openKeyFile } from "../../repository/keys/key-files.ts";
import type { Unlock } from "../../repository/packs/keys.ts";
import { type KeyChange, type KeyContext, type KeyGroup, type KeyMember, memberLabel } from "./key-member.ts";

/** The newest key in use that `unlock` opens, apart from those in `except`. Throws the store's errors. */
export async function findKey(
  member: KeyMember,
  unlock: Unlock,
  except: readonly string[] = [],
): Promise<OpenKey | undefined> {
  const { store, keyRing } = member.repository;
  const files = (await listKeyFiles(store)).inUse.filter((file) => !except.includes(keyIdOf(file)));
  // Trying a password is slow.
  if (isDeepStrictEqual(unlock, member.unlock) && files.some((file) => keyIdOf(file) === keyRing.id)) return keyRing;
  const opening = openKeyFile(store, files, unlock, { isEncrypted: true });
  return await opening.catch(ignoring("WRONG_KEY", "OBJECT_MISSING", "REPOSITORY_DAMAGED"));
}

export const readsMessages = ({ keys }: OpenKey): boolean => keys.messages.some(({ identity }) => identity);

/** Runs a check on each member, and names the member in its error. */
export async function checkEach<Result>(
  group: KeyGroup,
  check: (member: KeyMember) => Promise<Result>,
): Promise<readonly Result[]> {
  return await Array.fromAsync(group, (member) =>
    check(member).catch((error: unknown) => {
      if (member === group[0] || !isRelightError(error)) throw error;
      const message = `${memberLabel(member)}: ${error.message}. No keys were changed`;
      throw new RelightError(error.code, message, { cause: error, context: error.context, hint: hintOf(error) });
    }),
  );
}

/**
 * Changes one member after the other. No transaction spans them, so each change must be one that a rerun finishes. A
 * store that keeps a removed key does not stop the others, because its lock may last for months.
 */
export async function changeEach(
  { onEvent }: KeyContext,
  group: KeyGroup,
  change: (member: KeyMember) => Promise<Omit<KeyChange, "member">>,
): Promise<readonly KeyChange[]> {
  const changes: KeyChange[] = [];
  const refusals: RelightError[] = [];
  for (const member of group) {
    try {
      const done = { member, ...(await change(member)) };
      changes.push(done);
      onEvent?.(done);
    } catch (error) {
      if (group.length === 1 || !isRelightError(error)) throw error;
      const { code, context } = error;
      if (code !== "DELETION_REFUSED") {
        throw new RelightError(code, `failed to change the keys of ${memberLabel(member)}: ${error.message}`, {
          cause: error,
          context,
          hint: hintWith`Keep both the old and the new password or age key. Fix the cause, then rerun the command to finish the change. ${hintOf(error)}`,
        });
      }
      const message = `${memberLabel(member)}: ${error.message}`;
      refusals.push(new RelightError(code, message, { cause: error, context, hint: hintOf(error) }));
    }
  }
  const [first] = refusals;
  if (first === undefined) return changes;
  const message = refusals.map((refusal) => refusal.message).join("\n");
  throw new RelightError(first.code, message, { cause: first, context: first.context, hint: hintOf(first) });
}
