import { randomBytes } from "node:crypto";
import { constants } from "node:fs";
import { open, rm } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { RelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import { fileSystemFailure } from "../../../system/files/file-system-error.ts";
import { makeDirectory } from "../../../system/files/make-directory.ts";
import { writePrivate } from "../../../system/files/write-private.ts";
import { stateDirectory } from "../../../system/state-directory.ts";

/** All web UIs that one user of a host starts share this file. */
export const tokenPath = (environment: NodeJS.ProcessEnv = process.env): string =>
  resolve(stateDirectory(environment), "web-token");

/** `fault` completes a sentence about the file, and never quotes its content. */
export type StoredToken = { readonly isForeign: boolean } & ({ readonly token: string } | { readonly fault: string });

const maxBytes = 1024;

/** Returns undefined if the file does not exist. Throws the errors of the file system. */
export async function readToken(path: string): Promise<StoredToken | undefined> {
  // Without O_NONBLOCK, opening a named pipe would hang.
  await using file = await open(path, constants.O_RDONLY | (constants.O_NONBLOCK ?? 0)).catch((error) => {
    if (error.code !== "ENOENT") throw error;
    return undefined;
  });
  if (!file) return undefined;
  const status = await file.stat();
  // Windows has no such owners and modes. There, the ACL of the user's profile protects the file.
  const uid = process.getuid?.();
  const isForeign = uid !== undefined && status.uid !== uid;
  if (!status.isFile()) return { isForeign, fault: "is not a regular file" };
  if (uid !== undefined && status.mode & 0o077) return { isForeign, fault: "is accessible to other users" };
  // Trimming also removes a byte-order mark.
  const token = status.size > maxBytes ? "" : (await file.readFile("utf8")).trim();
  if (/^[\w-]{32,}$/.test(token)) return { isForeign, token };
  return { isForeign, fault: "does not contain a token of at least 32 letters and digits" };
}

/**
 * Returns the stored token. Creates one if the file is missing, and replaces one that is weak or may have leaked. If
 * several processes create it at once, they all read the winner's. Throws FILE_SYSTEM.
 */
export async function ensureToken(path: string, onReplaced: (text: string) => void): Promise<string> {
  const read = (): Promise<StoredToken | undefined> => readToken(path).catch(fileSystemFailure(`cannot read ${path}`));
  const previous = await read();
  let stored = previous;
  if (!previous || ("fault" in previous && !previous.isForeign)) {
    if (previous) await rm(path, { force: true }).catch(fileSystemFailure(`${path} ${previous.fault}`));
    await makeDirectory(dirname(path)).catch(fileSystemFailure(`cannot write ${path}`));
    await writePrivate(path, `${randomBytes(24).toString("hex")}\n`);
    stored = await read();
  }
  if (stored?.isForeign) {
    throw new RelightError("FILE_SYSTEM", `${path} is owned by another user`, {
      context: { isForeign: true },
      hint: `Delete the file: ${shellCommand`sudo rm ${path}`}`,
    });
  }
  if (!stored || "fault" in stored) throw new RelightError("FILE_SYSTEM", `${path} ${stored?.fault ?? "is missing"}`);
  if (previous && "fault" in previous) onReplaced(`replaced the web UI's token, because ${path} ${previous.fault}`);
  return stored.token;
}

/** Browsers send no fragment to a server, so the token reaches neither a proxy's log nor a Referer header. */
export const urlWithToken = (address: string, token: string): string => `${address}#token=${token}`;
