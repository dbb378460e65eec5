import { RelightError } from "../../errors.ts";
import { encrypterFor, type KeyHolder } from "../../repository/packs/keys.ts";
import { changeEach, checkEach, findKey, readsMessages } from "./key-group.ts";
import type { KeyChange, KeyContext, KeyGroup } from "./key-member.ts";
import { linkCurrentKeys, newKeyLinker } from "./link-keys.ts";
import { keyText, recordKeyChange } from "./record-key-change.ts";

export interface AddRequest {
  readonly holder: KeyHolder;
  readonly writeOnly: boolean;
  readonly dryRun: boolean;
}

/** Adds a key to each member. Throws USAGE for an invalid recipient, WRONG_KEY, and the stores' errors. */
export async function addKey(
  context: KeyContext,
  group: KeyGroup,
  { holder, writeOnly, dryRun }: AddRequest,
): Promise<readonly KeyChange[]> {
  await encrypterFor(holder);
  const messages = !writeOnly && group[0].repository.readsMessages;
  await checkEach(group, async ({ repository }) => {
    if (!messages || repository.readsMessages) return;
    throw new RelightError("WRONG_KEY", "a write-only key cannot add a key with read access", {
      hint: "Use a password or age key that has read access to each repository.",
    });
  });
  if (!dryRun) await linkCurrentKeys(group);
  const linkerOf = newKeyLinker(group);
  return await changeEach(context, group, async (member) => {
    const unchanged = { removed: [], oldVersions: [] };
    // A rerun must not add a second key for the password, which would outlast the removal of the first.
    const existing = group.length > 1 && "password" in holder && (await findKey(member, { password: holder.password }));
    if (existing && readsMessages(existing) === messages) {
      if (!dryRun) await linkerOf(member)(existing.id);
      return { ...unchanged, id: existing.id, isReused: true };
    }
    if (dryRun) return { ...unchanged, id: null };
    const id = await recordKeyChange(member, (describe) =>
      member.repository.keyRing.add(holder, {
        messages,
        beforeWrite: async (keyId) => {
          describe(`Added ${messages ? "" : "write-only "}key ${keyText({ id: keyId, name: holder.name })}`);
          await linkerOf(member)(keyId);
        },
      }),
    );
    return { ...unchanged, id };
  });
}
