import { RelightError } from "../errors.ts";
import { refuseLosingKeys } from "../repository/keys/key-ring.ts";
import type { KeyHolder } from "../repository/packs/keys.ts";
import type { Repository } from "../repository/repository.ts";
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
}

/** Makes new keys for all future backups. Throws USAGE if that would lock out others unasked, and WRONG_KEY. */
export async function rotateKeys(
  repository: Repository,
  { dryRun, removeOthers, holder }: RotateRequest,
): Promise<Rotation> {
  const { config, keyRing, store } = repository;
  if (config.encryption === "none") {
    throw new RelightError("USAGE", `${store.address} is not encrypted`, {
      hint: "Make a repository with a password, and use relight copy.",
    });
  }
  keyRing.checkReads();
  await refuseLosingKeys(repository);
  const others = await keyRing.others();
  if (others.length > 0 && !removeOthers && !dryRun) {
    const message = `${countText(others.length, "other key")} would not open future backups: ${others.join(", ")}`;
    throw new RelightError("USAGE", message, {
      hint: "Pass --remove-others, then give their owners new keys with relight key add.",
    });
  }
  return { id: dryRun ? null : await keyRing.rotate(await holder()), removed: others };
}
