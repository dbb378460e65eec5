import { existsSync } from "node:fs";
import { appendFile, readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { ignoring } from "../../errors.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { readAccess } from "../../web/server/access/access-settings.ts";
import { readUsers, userLine } from "../../web/server/access/passwords.ts";
import { webUiUrl } from "../../web/server/web-page.ts";
import type { WebUi } from "../output/setup-report.ts";
import { strongPassword } from "./try-answers.ts";

const passwordFileOf = (directory: string, name: string): string =>
  join(directory, `password-of-${encodeURIComponent(name)}`);

/** Undefined if the port is not fixed, or if the web UI's settings are invalid, which the checks report. */
export async function findWebUi({ file, listen, page }: AgentSettings): Promise<WebUi | undefined> {
  const access = await readAccess(page).catch(ignoring());
  if (!access || listen.port === 0) return undefined;
  // A browser cannot open the address that stands for all interfaces.
  const anyHost = access.tls ? hostname() : "127.0.0.1";
  const host = ["0.0.0.0", "::"].includes(listen.host) ? anyHost : listen.host;
  const usersFile = page.signIn;
  const names = usersFile ? [...readUsers(await readFile(usersFile, "utf8"), usersFile).keys()] : [];
  const users = names.map((name) => ({ name, passwordFile: passwordFileOf(dirname(file), name) }));
  const newUser = users.find(({ passwordFile }) => existsSync(passwordFile));
  return { address: webUiUrl({ ...listen, host }, access), usersFile, newUser };
}

/** Adds a user to the file `users`, with a new password in a file of its own. Says what it did. Throws FILE_SYSTEM. */
export async function addWebUser(directory: string, name: string): Promise<string> {
  const users = join(directory, "users");
  const passwordFile = passwordFileOf(directory, name);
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
