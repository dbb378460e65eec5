import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { keptAsVersions, listKeys } from "../../repository/keys/key-files.ts";
import { keyTrustMs, refuseLosingKeys } from "../../repository/keys/key-ring.ts";
import { encrypterFor, type KeyHolder } from "../../repository/packs/keys.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import { pause } from "../../system/until.ts";
import { countText } from "../../text/text.ts";
import { changeEach, checkEach } from "./key-group.ts";
import type { KeyChange, KeyContext, KeyGroup, KeyMember } from "./key-member.ts";
import { linkCurrentKeys, newKeyLinker } from "./link-keys.ts";
import { keyText, recordKeyChange } from "./record-key-change.ts";

export interface RotateRequest {
  readonly dryRun: boolean;
  readonly removeOthers: boolean;
  /** Who opens the repository from now on. It is asked last, because somebody may have to type a password. */
  readonly holder: () => Promise<KeyHolder>;
}

/**
 * Makes new keys for all future backups of each member, and returns when every writer has noticed. Throws USAGE if that
 * would lock out others unasked, WRONG_KEY, and DELETION_REFUSED if a store keeps old key files.
 */
export async function rotateKeys(
  context: KeyContext,
  group: KeyGroup,
  { dryRun, removeOthers, holder }: RotateRequest,
): Promise<readonly KeyChange[]> {
  const otherKeys = await checkEach(group, ({ repository }) => checkRotation(repository, removeOthers || dryRun));
  const removedFrom = (member: KeyMember): readonly string[] => otherKeys[group.indexOf(member)] ?? [];
  if (dryRun)
    return await changeEach(context, group, async (member) => ({
      id: null,
      removed: removedFrom(member),
      oldVersions: [],
    }));
  const newHolder = await holder();
  await encrypterFor(newHolder);
  await linkCurrentKeys(group);
  const linkerOf = newKeyLinker(group);
  const rotating = changeEach(context, group, async (member) => {
    const { keyRing, store } = member.repository;
    const old = await listKeys(store);
    const id = await recordKeyChange(member, (describe) =>
      keyRing.rotate(newHolder, {
        beforeWrite: async (keyId) => {
          const added = keyText({ id: keyId, name: newHolder.name });
          describe(`Rotated the keys: replaced ${old.map(keyText).join(", ")} with ${added}`);
          await linkerOf(member)(keyId);
        },
      }),
    );
    const oldIds = old.map((key) => key.id);
    return { id, removed: removedFrom(member), oldVersions: (await keptAsVersions(store, oldIds)) ?? null };
  });
  const changes = await rotating.catch(async (error: unknown) => {
    if (isRelightError(error, "DELETION_REFUSED")) await pause(context, keyTrustMs);
    throw error;
  });
  await pause(context, keyTrustMs);
  return changes;
}

/** Returns the other keys, which the rotation removes. */
async function checkRotation(repository: Repository, mayRemoveOthers: boolean): Promise<readonly string[]> {
  const { config, keyRing, store } = repository;
  if (config.encryption === "none") {
    throw new RelightError("USAGE", `${store.address} is not encrypted`, {
      hint: "Create an encrypted repository, then transfer the snapshots with `relight copy`.",
    });
  }
  keyRing.checkReads();
  await refuseLosingAnyKeys(repository);
  const others = await keyRing.others();
  if (others.length === 0 || mayRemoveOthers) return others;
  const message = `${countText(others.length, "other key")} would lose access to future backups after the rotation: ${others.join(", ")}`;
  throw new RelightError("USAGE", message, {
    hint: `Pass ${Flag.removeOthers}, then create replacement keys with \`relight key add\`.`,
  });
}

/** Call it before a key is removed. All sites share the keys. Throws what `refuseLosingKeys` throws. */
export async function refuseLosingAnyKeys(repository: Repository): Promise<void> {
  await refuseLosingKeys(repository);
  for (const site of (await readSites(repository)).slice(1))
    await refuseLosingKeys(repository.ofSite(site).withSetAside);
}
