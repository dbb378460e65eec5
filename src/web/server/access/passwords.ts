import { randomBytes, type ScryptOptions, scrypt, timingSafeEqual } from "node:crypto";
import { RelightError } from "../../../errors.ts";
import { hintWith } from "../../../hints/hint.ts";
import { suggested } from "../../../hints/shell-command.ts";

/** 32 MiB and a tenth of a second for each guess. */
const cost = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 };
const keyBytes = 32;

/** A line of a file of users: "alice:scrypt:<salt>:<key>". */
export async function userLine(name: string, password: string): Promise<string> {
  if (!/^[^\s:#][^:\n]*$/.test(name)) throw new RelightError("USAGE", `invalid user name "${name}"`);
  const salt = randomBytes(16);
  const key = await keyOf(password, salt);
  return `${name}:scrypt:${salt.toString("base64url")}:${key.toString("base64url")}`;
}

/**
 * The hashes of passwords by the names of users. Throws USAGE for a line that is no user, and for a file without users.
 * With `warn` it throws only if all lines are damaged: a typo in one line must not keep a removed user in.
 */
export function readUsers(text: string, path: string, warn?: (text: string) => void): ReadonlyMap<string, string> {
  const users = new Map<string, string>();
  let damage: string | undefined;
  for (const [index, line] of text.split(/\r?\n|\r/).entries()) {
    if (line.trim() === "" || line.trim().startsWith("#")) continue;
    const [, name, hash] = /^([^:]+):(scrypt:[\w-]{22}:[\w-]{43})$/.exec(line.trim()) ?? [];
    if (name !== undefined && hash !== undefined) users.set(name, hash);
    else damage ??= `${path}:${index + 1}: invalid user entry`;
  }
  if (damage === undefined && users.size > 0) return users;
  if (!warn || (damage !== undefined && users.size === 0)) {
    throw new RelightError("USAGE", damage ?? `${path} contains no users`, {
      hint: hintWith`Create a user entry with: ${suggested`relight web user <name>`}`,
    });
  }
  warn(damage ? `${damage} (skipped)` : `${path} contains no users, so nobody can sign in`);
  return users;
}

/** Takes just as long for an unknown user, so that timing does not reveal names. */
export async function isPassword(
  password: string,
  hash = `scrypt:${"A".repeat(22)}:${"A".repeat(43)}`,
): Promise<boolean> {
  const [, salt = "", key = ""] = hash.split(":");
  const typed = await keyOf(password, Buffer.from(salt, "base64url"));
  return timingSafeEqual(typed, Buffer.from(key, "base64url"));
}

function keyOf(password: string, salt: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, key: Buffer): void => (error ? reject(error) : resolve(key));
    scrypt(password.normalize("NFKC"), salt, keyBytes, cost satisfies ScryptOptions, done);
  });
}
