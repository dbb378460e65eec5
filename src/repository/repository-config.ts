// The object `config`, which marks a location as a repository and needs no key.
import { createHash } from "node:crypto";
import { ignoring, isRelightError, RelightError } from "../errors.ts";
import { readLifecycle } from "./store/lifecycle.ts";
import { checkMountHint, type Store } from "./store/store.ts";
import { emptiedHint } from "./store/store-as-of.ts";

export interface Config {
  readonly format: "relight-repository";
  readonly formatVersion: 1;
  /** 32 hexadecimal digits. */
  readonly id: string;
  readonly created: string;
  /** "none": the file in keys/ is not encrypted, so anybody can read everything. */
  readonly encryption: "age" | "none";
}

export const configName = "config";

export function encodeConfig(config: Config): Uint8Array {
  const checksum = createHash("sha256").update(JSON.stringify(config)).digest("hex");
  return new TextEncoder().encode(`${JSON.stringify({ ...config, checksum }, undefined, 2)}\n`);
}

export const lostRepository = (
  { address }: Store,
  what = "no longer contains a repository",
  hint?: string,
): RelightError =>
  new RelightError("REPOSITORY_NOT_FOUND", `${address} ${what}`, {
    hint: hint ?? checkMountHint,
  });

/** Of REPOSITORY_NOT_FOUND: its hint, if that tells what has become of a repository. No other advice may replace it. */
export const fateOf = ({ context, hint }: RelightError): string | undefined =>
  context.hadRepository ? hint : undefined;

/** Says what has become of the repository. Undefined if nothing shows that there was one. Never throws. */
async function missingConfigHint(store: Store): Promise<string | undefined> {
  const emptied = await emptiedHint(store, configName);
  if (emptied || !(await store.list("snapshots/").catch(ignoring()))?.length) return emptied;
  const { expiry } = (await readLifecycle(store, undefined)) ?? {};
  return (
    `The repository's "${configName}" file is missing, so its snapshots cannot be read. They are still in the repository. ` +
    (expiry ? `Likely cause: ${expiry.text}. Remove the rule. ` : "") +
    "Recover the missing file if possible. Otherwise, restore from an off-site copy and create a new repository in another location."
  );
}

/** Throws REPOSITORY_NOT_FOUND, REPOSITORY_DAMAGED. */
export async function readConfig(store: Store): Promise<Config> {
  try {
    const bytes = await store.get(configName);
    const { checksum: _checksum, ...config } = JSON.parse(new TextDecoder().decode(bytes)) as Config & {
      readonly checksum: string;
    };
    const isWhole = Buffer.from(bytes).equals(encodeConfig(config));
    if (config.format === "relight-repository" && config.formatVersion === 1 && isWhole) return config;
  } catch (error) {
    if (isRelightError(error, "OBJECT_MISSING")) {
      const hint = await missingConfigHint(store);
      const options = { cause: error, hint, context: hint ? { hadRepository: true } : {} };
      throw new RelightError("REPOSITORY_NOT_FOUND", `no repository found at ${store.address}`, options);
    }
    if (isRelightError(error)) throw error;
  }
  throw new RelightError(
    "REPOSITORY_DAMAGED",
    `${store.address}/${configName} is damaged or was written by a newer version of Relight`,
  );
}
