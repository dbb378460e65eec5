import { once } from "node:events";
import { stat } from "node:fs/promises";
import type { Readable } from "node:stream";
import { text as textOf } from "node:stream/consumers";
import { isRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { expandHome } from "../../jetstream/connection/file-reference.ts";
import { readSecretText } from "../../system/files/read-limited.ts";
import { isNotFound, startShell } from "../../system/start-shell.ts";
import { warnOnce } from "../output/print-text.ts";

export const passwordVariable = "RELIGHT_PASSWORD";
/** For the destination of `copy`. */
export const targetPasswordVariable = "RELIGHT_TO_PASSWORD";

export interface PasswordFlags {
  readonly passwordFile?: string | undefined;
  readonly passwordCommand?: string | undefined;
}

/** True if `variable`, or its `_FILE` or `_COMMAND` form, is set. */
export function hasPasswordInEnvironment(variable: string = passwordVariable): boolean {
  return ["", "_FILE", "_COMMAND"].some((suffix) => Boolean(process.env[`${variable}${suffix}`]));
}

/** True if the password is in a file or a variable. A password command does not count, because it may prompt. */
export function hasStoredPassword(
  { passwordFile, passwordCommand }: PasswordFlags,
  environment = process.env,
): boolean {
  if (passwordFile) return true;
  if (passwordCommand || environment[`${passwordVariable}_COMMAND`]) return false;
  return Boolean(environment[`${passwordVariable}_FILE`] || environment[passwordVariable]);
}

/**
 * Reads the password from the flags, or else from the environment. As in restic, the `_FILE` and `_COMMAND` forms of
 * `variable` take precedence over the variable itself. Returns undefined if the user would have to type it.
 */
export async function readPassword(
  flags: PasswordFlags,
  variable: string = passwordVariable,
): Promise<string | undefined> {
  const hasFlag = Boolean(flags.passwordFile || flags.passwordCommand);
  const { passwordFile, passwordCommand } = hasFlag ? flags : sourcesInEnvironment(variable);
  if (passwordFile) {
    const text = await readSecretFile(passwordFile).catch((error: unknown) => {
      if (hasFlag || !isRelightError(error, "FILE_SYSTEM")) throw error;
      throw new RelightError(error.code, error.message, { cause: error, hint: `Check the path in ${variable}_FILE.` });
    });
    return trimPassword(text, ` in ${passwordFile}`);
  }
  if (passwordCommand) return trimPassword(await runPasswordCommand(passwordCommand));
  const password = process.env[variable];
  return password === undefined ? undefined : trimPassword(password);
}

function sourcesInEnvironment(variable: string): PasswordFlags {
  const passwordFile = process.env[`${variable}_FILE`];
  const passwordCommand = process.env[`${variable}_COMMAND`];
  if (passwordFile && passwordCommand) {
    throw new RelightError("USAGE", `${variable}_FILE and ${variable}_COMMAND are both set`, {
      hint: "Unset one of the two variables.",
    });
  }
  return { passwordFile, passwordCommand };
}

/** Editors and commands add a line ending, which is not part of the password. Throws USAGE for an empty password. */
export function trimPassword(text: string, source = ""): string {
  const password = text.replace(/\r?\n$/, "");
  if (password === "") throw new RelightError("USAGE", `the password${source} is empty`);
  return password;
}

/** The error shows neither the command nor its output, because either may contain the password. */
async function runPasswordCommand(command: string): Promise<string> {
  const child = startShell(command, { stdio: ["ignore", "pipe", "ignore"] });
  const closed = once(child, "close").catch(({ code }: NodeJS.ErrnoException) => [code, null]);
  const [output, [code, signal]] = await Promise.all([textOf(child.stdout as Readable), closed]);
  if (code === 0) return output;
  const reason = isNotFound(code) ? "command not found" : (signal ?? `exit code ${code}`);
  throw new RelightError("PASSWORD_COMMAND_FAILED", `the password command failed: ${reason}`);
}

/** Reads an age identity file, in which comments begin with "#". */
export async function readIdentities(path: string): Promise<readonly string[]> {
  const keys = (await readSecretFile(path)).match(/AGE-SECRET-KEY-(?<=^[ \t]*AGE-SECRET-KEY-)\S*/gm) ?? [];
  if (keys.length > 0) return keys;
  throw new RelightError("CREDENTIALS_INVALID", `no age secret key found in ${path}`);
}

async function readSecretFile(typedPath: string): Promise<string> {
  const path = expandHome(typedPath);
  const text = await readSecretText(path);
  // Pipes and files on Windows have no meaningful mode.
  const file = process.platform === "win32" ? undefined : await stat(path).catch(() => undefined);
  if (file?.isFile() && file.mode & 0o004)
    warnOnce(`${path} is world-readable. Restrict its permissions: ${shellCommand`chmod o-rwx ${path}`}`);
  return text;
}
