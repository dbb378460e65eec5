import { isDeepStrictEqual } from "node:util";
import { readKeyFile } from "../../repository/keys/key-files.ts";
import { newKeyLink, writeKeyLink } from "../../repository/keys/key-links.ts";
import { holderCount, type Unlock } from "../../repository/packs/keys.ts";
import { checkEach, findKey } from "./key-group.ts";
import type { KeyGroup, KeyMember } from "./key-member.ts";

/**
 * Links the keys that today's passwords open, because the old password is gone by the time that its key is removed.
 * It writes to every member, so a read-only one fails before any key changes. Throws the stores' errors.
 */
export async function linkCurrentKeys(group: KeyGroup): Promise<void> {
  if (group.length === 1) return;
  const credentials = group
    .flatMap(({ unlock, configured }) => [unlock ?? [], configured?.unlock ?? []].flat())
    .filter((unlock, at, all) => all.findIndex((other) => isDeepStrictEqual(other, unlock)) === at)
    .map((unlock) => ({ unlock, link: newKeyLink() }));
  await checkEach(group, async (member) => {
    for (const { unlock, link } of credentials) {
      const key = await findKey(member, unlock);
      if (key === undefined) continue;
      await writeKeyLink(member.repository, key.id, (await isSoleHolder(member, key.id, unlock)) ? link : newKeyLink());
    }
  });
}

/** Otherwise the keys may be for different age keys, and removing both would lock somebody else out. */
async function isSoleHolder({ repository }: KeyMember, id: string, { identities = [] }: Unlock): Promise<boolean> {
  return identities.length <= 1 && holderCount(await readKeyFile(repository.store, id)) === 1;
}

/** Returns what links a member's new key to those of the others. It runs before the key file is written. */
export function newKeyLinker(group: KeyGroup): (member: KeyMember) => (id: string) => Promise<void> {
  const link = newKeyLink();
  return ({ repository }) =>
    async (id) => {
      if (group.length > 1) await writeKeyLink(repository, id, link);
    };
}
