import { open, readFile, stat } from "node:fs/promises";
import { userInfo } from "node:os";
import { join } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { environmentLine, parseEnvironmentFile } from "./environment-file.ts";
import { variablesOfUnit } from "./service-files.ts";

export type Variables = Readonly<Record<string, string>>;

/** A systemd unit, and the file with its further variables. */
export interface Service {
  readonly unit: string;
  readonly environment: string;
}

const textOf = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");

export const variablesOfFile = async (path: string): Promise<Variables> => parseEnvironmentFile(await textOf(path));

/** The variables that systemd gives the agent. */
export async function serviceVariables({ unit, environment }: Service): Promise<Variables> {
  return {
    PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    ...variablesOfUser(),
    ...variablesOfUnit(await textOf(unit)),
    ...(await variablesOfFile(environment)),
  };
}

function variablesOfUser(): Variables {
  try {
    const { username, homedir } = userInfo();
    return { USER: username, LOGNAME: username, HOME: homedir };
  } catch {
    // A container may run as a user without a name.
    return {};
  }
}

const always = /^(?:NODE_EXTRA_CA_CERTS|(?:https?|no)_proxy|RELIGHT_(?:SERVER_SOURCES|RELEASES_URL))$/i;
const ofStores = { s3: /^AWS_/, azure: /^AZURE_/, gs: /^(?:GOOGLE_|GCE_|METADATA_SERVER_|STORAGE_EMULATOR_HOST$)/ };
/** They end with a login, so a service that relied on them would fail only later. */
const ofLogin = /^(?:AWS_(?:ACCESS_KEY_ID|SECRET_ACCESS_KEY|SESSION_TOKEN|CREDENTIAL_EXPIRATION))$/;

const namesIn = (text: string): string[] => [...text.matchAll(/\$\{?([A-Za-z_]\w*)/g)].map(([, name = ""]) => name);

/** The variables of this shell that the agent's stores, proxy, certificates and commands are known to read. Pure. */
export function neededVariables(
  { repository, copies, alarms }: AgentSettings,
  shell: NodeJS.ProcessEnv,
): readonly string[] {
  const places = [{ repository }, ...copies].map((one) => one.repository.repository);
  const stores = Object.entries(ofStores).filter(([kind]) => places.some((place) => place.startsWith(`${kind}:`)));
  const named = namesIn([repository.passwordCommand, ...commandsOf(alarms)].join(" "));
  const isNeeded = (name: string): boolean =>
    always.test(name) || named.includes(name) || stores.some(([, pattern]) => pattern.test(name));
  return Object.keys(shell).filter(
    (name) => shell[name] && isNeeded(name) && !isOfShell(name) && !(shell.AWS_SESSION_TOKEN && ofLogin.test(name)),
  );
}

const isOfShell = (name: string): boolean => /^(?:_|PWD|OLDPWD|SHLVL|TERM|RELIGHT_ALARM)$/.test(name);

const commandsOf = (alarms: AgentSettings["alarms"]): string[] =>
  [alarms.command ?? []].flat().map(({ command }) => command);

/**
 * Adds those of the needed variables to the service's file that it lacks. It changes none, because a service may have
 * keys of its own. Returns names. Throws FILE_SYSTEM.
 */
export async function passOnVariables(settings: AgentSettings, service: Service): Promise<readonly string[]> {
  const given = await serviceVariables(service);
  const added = neededVariables(settings, process.env).filter((name) => !(name in given));
  const lines = added.map((name) => environmentLine(name, process.env[name] ?? ""));
  if (added.length > 0)
    await appendSecrets(service.environment, `\n${lines.join("")}`).catch(
      fileSystemFailure(`cannot write ${service.environment}`),
    );
  return added;
}

/** The needed variables that have another value in the service than in this shell. */
export async function differingVariables(settings: AgentSettings, service: Service): Promise<readonly string[]> {
  const given = await serviceVariables(service);
  return neededVariables(settings, process.env).filter((name) => name in given && given[name] !== process.env[name]);
}

/** A file that somebody else has made may be open to other users. systemd reads it as root. */
async function appendSecrets(path: string, text: string): Promise<void> {
  await using file = await open(path, "a", 0o600);
  if ((await file.stat()).mode & 0o077) await file.chmod(0o600);
  await file.appendFile(text);
  await file.sync();
}

/** The variables of this shell that the service lacks, and that the agent or the scripts of its commands may read. */
export async function missingVariables(settings: AgentSettings, given: Variables): Promise<readonly string[]> {
  const needed = neededVariables(settings, { ...process.env, AWS_SESSION_TOKEN: undefined });
  return [...new Set([...needed.filter((name) => !(name in given)), ...(await unknownToScripts(settings, given))])];
}

/** Those of them whose names stand in a command or in its script. That is no proof that they are read. */
export async function unknownToScripts(settings: AgentSettings, given: Variables): Promise<readonly string[]> {
  const commands = [settings.repository.passwordCommand ?? [], commandsOf(settings.alarms)].flat();
  const paths = commands.flatMap((command) => {
    const expanded = command.replace(/\$\{?(\w+)\}?/g, (all, name: string) => given[name] ?? all).replace(/['"]/g, "");
    const words = expanded.split(/[\s;|&<>()]+/).map((word) => word.replace(/^~(?=\/)/, given.HOME ?? "~"));
    return [...words, ...(given.PATH ?? "").split(":").map((directory) => join(directory, words[0] ?? ""))];
  });
  const scripts = await Promise.all(paths.filter((path) => path.startsWith("/")).map(scriptText));
  const used = new Set([...commands, ...scripts].join(" ").split(/\W+/));
  return Object.keys(process.env).filter((name) => used.has(name) && !isOfShell(name) && !(name in given));
}

/** Empty for whatever is no script. */
async function scriptText(path: string): Promise<string> {
  const file = await stat(path).catch(() => undefined);
  const text = file?.isFile() && file.size < 2 ** 20 ? await readFile(path, "utf8").catch(() => "") : "";
  return text.includes("\0") ? "" : text;
}
