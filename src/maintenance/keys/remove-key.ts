import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { keptAsVersions, listKeys } from "../../repository/keys/key-files.ts";
import { readKeyLinks } from "../../repository/keys/key-links.ts";
import { changeEach, checkEach, findKey, readsMessages } from "./key-group.ts";
import { type KeyChange, type KeyContext, type KeyGroup, type KeyMember, memberLabel } from "./key-member.ts";
import { matchKey } from "./match-key.ts";
import { keyText, recordKeyChange } from "./record-key-change.ts";
import { refuseLosingAnyKeys } from "./rotate-keys.ts";

/**
 * Removes a key from the first member, and the corresponding keys from the others. Throws USAGE if it cannot tell which
 * those are, or if the configured password needs one. Throws what `KeyRing.remove` and `refuseLosingKeys` throw.
 */
export async function removeKey(
  context: KeyContext,
  group: KeyGroup,
  id: string,
  { dryRun }: { readonly dryRun: boolean },
): Promise<readonly KeyChange[]> {
  const removals = await planRemovals(group, id);
  return await changeEach(context, group, async (member) => {
    const { repository } = member;
    const removed = removals.get(member) ?? [];
    if (dryRun || removed.length === 0) return { id: null, removed, oldVersions: [] };
    const keys = (await listKeys(repository.store)).filter((key) => removed.includes(key.id));
    await recordKeyChange(member, async (describe) => {
      describe(`Removed key ${keys.map(keyText).join(", ")}`);
      for (const keyId of removed) await repository.keyRing.remove(keyId);
    });
    return { id: null, removed, oldVersions: (await keptAsVersions(repository.store, removed)) ?? null };
  });
}

async function planRemovals(group: KeyGroup, id: string): Promise<ReadonlyMap<KeyMember, readonly string[]>> {
  const [selected, ...others] = group;
  if (others.length === 0) return new Map([[selected, await checkRemoval(selected, [id])]]);
  const readKeys = async ({ repository }: KeyMember) => ({
    keys: await listKeys(repository.store),
    links: await readKeyLinks(repository),
  });
  const own = await readKeys(selected);
  // An earlier run has removed it, and may have failed at another member.
  const isGone = !own.keys.some((key) => key.id === id) && own.links.some(({ keyId }) => keyId === id);
  const planned = await checkEach(group, async (member) => {
    if (member === selected) return await checkRemoval(member, isGone ? [] : [id]);
    const configuredKey = member.configured && (await findKey(member, member.configured.unlock));
    const remaining = [member.repository.keyRing.id, configuredKey?.id ?? []].flat();
    const { matches, candidates } = matchKey(id, own, await readKeys(member), remaining);
    if (candidates.length > 0) throw unclearMatch(id, member, candidates);
    return await checkRemoval(member, matches);
  });
  return new Map(group.map((member, at) => [member, planned[at] ?? []]));
}

/** Returns `ids` if these keys may be removed. */
async function checkRemoval(member: KeyMember, ids: readonly string[]): Promise<readonly string[]> {
  if (ids.length === 0) return ids;
  await refuseLosingAnyKeys(member.repository);
  for (const id of ids) await member.repository.keyRing.remove(id, { dryRun: true });
  await refuseLockingOut(member, ids);
  return ids;
}

function unclearMatch(id: string, member: KeyMember, candidates: readonly string[]): RelightError {
  const label = memberLabel(member);
  const words = member.location?.words ?? [];
  const choice = candidates.length === 1 ? candidates[0] : "<id>";
  const list = suggested`relight key list ${{ typed: words }}`;
  const removeOther = suggested`relight key remove ${choice} --this-repository-only ${{ typed: words }}`;
  const removeOwn = suggested`relight key remove ${id} --this-repository-only`;
  return new RelightError("USAGE", `cannot tell whether key ${id} is the same as its key ${candidates.join(" or ")}`, {
    context: { keys: candidates },
    hint: hintWith`The keys were added separately, so remove them separately. List the keys of ${label}: ${list}\n         If one is for the same password or age key, remove it: ${removeOther}\n         Then run: ${removeOwn}`,
  });
}

/** The agent, and every command that relies on the configuration file, must be able to open the repository afterwards. */
async function refuseLockingOut(member: KeyMember, ids: readonly string[]): Promise<void> {
  if (member.configured === undefined) return;
  const { unlock, source } = member.configured;
  const after = await findKey(member, unlock, ids);
  const before = after && !readsMessages(after) ? await findKey(member, unlock) : after;
  if (after && before && readsMessages(after) === readsMessages(before)) return;
  const credential = unlock.identities ? "age key" : "password";
  throw new RelightError(
    "USAGE",
    `cannot remove key ${ids.join(", ")}: the configured ${credential} would not open ${memberLabel(member)} afterwards`,
    { hint: `Update ${source} with the new ${credential}, then rerun the command.` },
  );
}
