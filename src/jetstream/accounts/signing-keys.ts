import { readdir, readFile, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import type { KeyPair } from "@nats-io/jwt";
import { RelightError } from "../../errors.ts";
import { requirePath } from "../../system/files/require-path.ts";
import { nativeKey } from "../connection/native-key.ts";

/** The accounts' keys below a directory, by their public keys. */
export interface SigningKeys {
  readonly keys: ReadonlyMap<string, KeyPair>;
  /** Whether there are also post-quantum seeds of accounts. */
  readonly hasPostQuantum?: boolean;
  /** Files and directories that may not be read. */
  readonly unreadable: readonly string[];
}

/** A file of keys is much smaller. */
const largestFile = 1024 * 1024;

/**
 * Finds the seeds of accounts in all files below a directory, whatever their names. It follows links, as Kubernetes
 * mounts secrets with them. Throws CREDENTIALS_INVALID if the directory itself cannot be read.
 */
export async function findSigningKeys(directory: string): Promise<SigningKeys> {
  requirePath(directory, "CREDENTIALS_INVALID", "the signing keys directory");
  const keys = new Map<string, KeyPair>();
  const unreadable: string[] = [];
  let hasPostQuantum = false;
  const visited = new Set<string>();
  const visit = async (path: string): Promise<void> => {
    const real = await realpath(path);
    if (visited.has(real)) return;
    visited.add(real);
    const entry = await stat(real);
    if (entry.isFile() && entry.size <= largestFile) {
      const text = await readFile(real, "latin1");
      hasPostQuantum ||= /\bSAPQ[235][A-Z2-7]{56}\b/.test(text);
      for (const [seed] of text.matchAll(/\bSA[A-Z2-7]{56}\b/g)) {
        const key = keyOf(seed);
        if (key) keys.set(key.getPublicKey(), key);
        else unreadable.push(path);
      }
    }
    for (const name of entry.isDirectory() ? await readdir(real) : []) {
      if (name === ".git") continue;
      await visit(join(path, name)).catch(({ code }: NodeJS.ErrnoException) => {
        if (code !== "ENOENT" && code !== "ELOOP") unreadable.push(join(path, name));
      });
    }
  };
  await visit(directory).catch((error: NodeJS.ErrnoException) => {
    const reason = error.code === "ENOENT" ? "does not exist" : `cannot be read (${error.code})`;
    throw new RelightError("CREDENTIALS_INVALID", `signing keys directory ${directory} ${reason}`, {
      hint: "Specify the directory that contains the account seeds. The nsc default is ~/.local/share/nats/nsc/keys.",
    });
  });
  return { keys, hasPostQuantum, unreadable };
}

function keyOf(seed: string): KeyPair | undefined {
  try {
    return nativeKey(Buffer.from(seed));
  } catch {
    return undefined;
  }
}
