import { isRelightError, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { keptAsVersions } from "../repository/keys/key-files.ts";
import { keyTrustMs, refuseLosingKeys } from "../repository/keys/key-ring.ts";
import type { KeyHolder } from "../repository/packs/keys.ts";
import type { Repository } from "../repository/repository.ts";
import { readSites } from "../repository/sites/site-list.ts";
import type { Context } from "../system/context.ts";
import { pause } from "../system/until.ts";
import { countText } from "../text/text.ts";

export interface RotateRequest {
  readonly dryRun: boolean;
  readonly removeOthers: boolean;
  /** Who opens the repository from now on. It is asked last, because somebody may have to type a password. */
  readonly holder: () => Promise<KeyHolder>;
}

export interface Rotation {
  /** The only key that is left. Null after a dry run. */
  readonly id: string | null;
  readonly removed: readonly string[];
  readonly oldVersions: OldVersions;
}

/** The removed keys whose files the store keeps as old versions. Null if this user may not list those. */
export type OldVersions = readonly string[] | null;

/**
 * Makes new keys for all future backups, and returns when every writer has noticed. Throws USAGE if that would lock out
 * others unasked, WRONG_KEY, and DELETION_REFUSED if the store keeps old key files.
 */
export async function rotateKeys(
  context: Context,
  repository: Repository,
  { dryRun, removeOthers, holder }: RotateRequest,
): Promise<Rotation> {
  const { config, keyRing, store } = repository;
  if (config.encryption === "none") {
    throw new RelightError("USAGE", `${store.address} is not encrypted`, {
      hint: "Create an encrypted repository, then transfer the snapshots with `relight copy`.",
    });
  }
  keyRing.checkReads();
  await refuseLosingAnyKeys(repository);
  const others = await keyRing.others();
  if (others.length > 0 && !removeOthers && !dryRun) {
    const message = `${countText(others.length, "other key")} would lose access to future backups after the rotation: ${others.join(", ")}`;
    throw new RelightError("USAGE", message, {
      hint: `Pass ${Flag.removeOthers}, then create replacement keys with \`relight key add\`.`,
    });
  }
  if (dryRun) return { id: null, removed: others, oldVersions: [] };
  const old = [keyRing.id, ...others];
  const id = await keyRing.rotate(await holder()).catch(async (error: unknown) => {
    if (isRelightError(error, "DELETION_REFUSED")) await pause(context, keyTrustMs);
    throw error;
  });
  await pause(context, keyTrustMs);
  return { id, removed: others, oldVersions: (await keptAsVersions(store, old)) ?? null };
}

/** Throws what `KeyRing.remove` and `refuseLosingKeys` throw. */
export async function removeKey(
  repository: Repository,
  id: string,
  { dryRun }: { readonly dryRun: boolean },
): Promise<OldVersions> {
  await refuseLosingAnyKeys(repository);
  await repository.keyRing.remove(id, { dryRun });
  return dryRun ? [] : ((await keptAsVersions(repository.store, [id])) ?? null);
}

/** Call it before a key is removed. All sites share the keys. Throws what `refuseLosingKeys` throws. */
async function refuseLosingAnyKeys(repository: Repository): Promise<void> {
  await refuseLosingKeys(repository);
  for (const site of (await readSites(repository)).slice(1))
    await refuseLosingKeys(repository.ofSite(site).withSetAside);
}
