import { RelightError } from "../../errors.ts";
import { jsonIn } from "../../formats/json/server-json.ts";
import { Flag } from "../../hints/flag.ts";
import { isRepeatable } from "../../hints/shell-command.ts";
import { type Context, clockOf, throwIfCancelled } from "../../system/context.ts";
import { startShell } from "../../system/start-shell.ts";
import type { Credentials } from "../connection/connection-settings.ts";
import { findJwt, findSeed } from "../connection/load-credentials.ts";
import type { Purpose } from "./user-permissions.ts";

export interface CredentialsRequest {
  readonly id: string;
  readonly name: string;
  readonly purpose: Purpose;
}

const origin = Flag.credentialsCommand;
const longestMs = 60_000;
const maxBytes = 1024 * 1024;

/**
 * Runs the user's command in a shell, and reads the credentials that it prints. The account reaches it as an argument
 * and in variables, never as a part of the shell's text. Throws CREDENTIALS_INVALID, CANCELLED.
 */
export async function runCredentialsCommand(
  context: Context,
  command: string,
  request: CredentialsRequest,
): Promise<Credentials> {
  const output = await outputOf(context, command, request);
  const sourced = (value: string) => ({ value, origin });
  const jwt = findJwt(output);
  const seed = findSeed(output);
  if (jwt !== undefined)
    return { kind: "jwt", jwt: sourced(jwt), seed: seed === undefined ? undefined : sourced(seed) };
  if (seed !== undefined) return { kind: "nkey", file: sourced(`data:;base64,${btoa(seed)}`) };
  const { user, password } = jsonIn<{ user?: unknown; password?: unknown } | null>(output) ?? {};
  if (typeof user !== "string" || typeof password !== "string") {
    throw commandFailed(
      "did not print any credentials",
      'Make sure that the command prints a credentials file, a user seed, or {"user": "...", "password": "..."}.',
    );
  }
  return { kind: "user", user: sourced(user), password: sourced(password) };
}

function outputOf(context: Context, command: string, { id, name, purpose }: CredentialsRequest): Promise<string> {
  const isWindows = process.platform === "win32";
  // cmd.exe puts a variable into its text before it reads that.
  if (isWindows && /["\r\n]/.test(id + name))
    throw commandFailed(
      "does not support account names that contain quotes on Windows",
      "Specify credentials for this account directly.",
    );
  const account = isWindows ? '"%RELIGHT_ACCOUNT%"' : '"$1"';
  const line = /\$\{?[1@]|RELIGHT_ACCOUNT/.test(command) ? command : `${command} ${account}`;
  const env = { ...process.env, RELIGHT_ACCOUNT: id, RELIGHT_ACCOUNT_NAME: name, RELIGHT_PURPOSE: purpose };
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const child = startShell(line, { env, stdio: ["ignore", "pipe", "pipe"] }, [id]);
  const printed = { stdout: "", stderr: "" };
  const giveUp = (why: string): void => {
    reject(commandFailed(why));
    child.kill("SIGKILL");
    // A child of the shell may keep the pipes open.
    for (const pipe of [child.stdout, child.stderr]) pipe?.destroy();
  };
  const cancel = (): void => giveUp("was cancelled");
  context.signal?.addEventListener("abort", cancel, { once: true });
  const cancelTimer = clockOf(context).after(longestMs, () => giveUp("timed out after 1 minute"));
  for (const pipe of ["stdout", "stderr"] as const) {
    child[pipe]?.setEncoding("utf8").on("data", (text: string) => {
      printed[pipe] += text;
      if (printed[pipe].length > maxBytes) giveUp("printed more than 1 MiB");
    });
  }
  child.on("error", (error) =>
    reject(commandFailed(`failed to start: ${error.message}`, "Check that this host or container can start a shell.")),
  );
  child.on("close", (code, signal) => {
    if (code === 0) return resolve(printed.stdout);
    const said = withoutTokens(printed.stderr.trim().split("\n").at(-1) ?? "", command).slice(0, 200);
    reject(
      commandFailed(
        `${code === null ? `was terminated by ${signal}` : `exited with code ${code}`}${said && `: ${said}`}`,
      ),
    );
  });
  return promise.finally(() => {
    cancelTimer();
    context.signal?.removeEventListener("abort", cancel);
    throwIfCancelled(context);
  });
}

/** The message is stored in the snapshot, and shells and programs repeat their arguments when they fail. */
function withoutTokens(said: string, command: string): string {
  const words = isRepeatable(origin, command) ? [] : command.replace(/^[\w./~-]+\s/, "").split(/[^\w.+/-]+/);
  return words
    .filter((word) => word.length >= 6)
    .reduce((text, word) => text.replaceAll(word, "..."), said.replace(/[\w.+/=-]{58,}/g, "..."));
}

export const commandFailed = (
  why: string,
  hint = "Run the command manually, as the same user, and check its output.",
): RelightError => new RelightError("CREDENTIALS_INVALID", `the credentials command ${why}`, { hint });
