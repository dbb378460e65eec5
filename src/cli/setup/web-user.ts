import { appendFile, readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { readUsers, userLine } from "../../web/server/access/passwords.ts";
import { strongPassword } from "./try-answers.ts";

/** Adds a user to the file `users`, with a new password in a file of its own. Says what it did. Throws FILE_SYSTEM. */
export async function addWebUser(directory: string, name: string): Promise<string> {
  const users = join(directory, "users");
  const passwordFile = join(directory, `password-of-${encodeURIComponent(name)}`);
  const known = await readFile(users, "utf8").catch(() => "");
  if (known.trim() && readUsers(known, users).has(name)) return `user ${name} already exists in ${users}`;
  // An earlier run may have left the password.
  await writePrivate(passwordFile, `${strongPassword()}\n`);
  const line = await userLine(name, (await readFile(passwordFile, "utf8")).trim());
  const separator = known === "" || known.endsWith("\n") ? "" : "\n";
  await appendFile(users, `${separator}${line}\n`, { mode: 0o600, flush: true }).catch(
    fileSystemFailure(`cannot write ${users}`),
  );
  return `created user ${name} with restore permission; move the password from ${passwordFile} to a password manager`;
}
