import { existsSync } from "node:fs";
import { appendFile, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { asRelightError, ignoring } from "../../errors.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { writePrivate } from "../../system/files/write-private.ts";
import { hostUser } from "../../system/host-user.ts";
import { readAccess } from "../../web/server/access/access-settings.ts";
import { readUsers, userLine } from "../../web/server/access/passwords.ts";
import { ensureToken, tokenPath, urlWithToken } from "../../web/server/access/token-file.ts";
import { browserUrl } from "../../web/server/web-address.ts";
import { warnOnce } from "../output/print-text.ts";
import type { WebUi } from "../output/setup-report.ts";
import { type Service, serviceVariables } from "./service-environment.ts";
import { packagedUnit } from "./service-files.ts";
import { strongPassword } from "./try-answers.ts";

const passwordFileOf = (directory: string, name: string): string =>
  join(directory, `password-of-${encodeURIComponent(name)}`);

/** Undefined if the port is not fixed, or if the web UI's settings are invalid, which the checks report. */
export async function findWebUi(
  { file, listen, page }: AgentSettings,
  service: Service | undefined,
): Promise<WebUi | undefined> {
  const access = await readAccess(page).catch(ignoring());
  if (!access || listen.port === 0) return undefined;
  const address = browserUrl(listen, page);
  const token = access.token && (await serviceToken(service));
  const usersFile = page.signIn;
  const names = usersFile ? [...readUsers(await readFile(usersFile, "utf8"), usersFile).keys()] : [];
  const users = names.map((name) => ({ name, passwordFile: passwordFileOf(dirname(file), name) }));
  const newUser = users.find(({ passwordFile }) => existsSync(passwordFile));
  return { address: token ? urlWithToken(address, token) : address, usersFile, newUser };
}

/** Creates the token where the agent will look for it. Undefined if that fails, or if the agent runs as another user. */
async function serviceToken(service: Service | undefined): Promise<string | undefined> {
  try {
    if (service?.unit === packagedUnit && hostUser() !== "relight") return undefined;
    const { HOME, XDG_STATE_HOME } = service ? await serviceVariables(service) : process.env;
    const stateHome = XDG_STATE_HOME || (HOME && service && join(HOME, ".local", "state"));
    return await ensureToken(tokenPath({ XDG_STATE_HOME: stateHome }), warnOnce);
  } catch (error) {
    warnOnce(`cannot create the web UI's token: ${asRelightError(error).message}`);
    return undefined;
  }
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
