import { RelightError } from "../../errors.ts";
import { readLimited } from "../../system/files/read-limited.ts";
import { isContent, requirePath } from "../../system/files/require-path.ts";
import { homeDirectory } from "../../system/home-directory.ts";

/** Environment variables, as in `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** A value together with where it came from, such as "--creds", "$NATS_CREDS" or `context "prod"`. */
export interface Sourced<T> {
  readonly value: T;
  readonly origin: string;
}

/** Replaces `$NAME`, `${NAME}` and a leading `~`, as contexts may contain them. Unset variables become empty. */
export function expandPath(path: string, environment: Environment): string {
  const expanded = path.replace(/\$(?:\{(\w+)\}|(\w+))/g, (_match, braced, bare) => environment[braced ?? bare] ?? "");
  return expandHome(expanded, environment);
}

/** Replaces a leading `~`, which no shell has done for a path from a file. */
export const expandHome = (path: string, environment: Environment = process.env): string =>
  path.replace(/^~(?=$|[/\\])/, () => homeDirectory(environment) ?? "~");

/**
 * Reads the content that a setting refers to: a path, `file://path`, `env://NAME` or `data:;base64,...`. `what` is its
 * name in messages, such as "the credentials file".
 *
 * Throws CREDENTIALS_INVALID if it is unreadable or not set, or if its scheme runs another program (op, nsc).
 */
export async function readReference(
  reference: Sourced<string>,
  what: string,
  environment: Environment,
): Promise<Buffer> {
  const { value, origin } = reference;
  const scheme = referenceScheme(value);
  switch (scheme) {
    case undefined:
    case "file":
      return readReferencedFile(reference, what, environment);
    case "env": {
      const name = value.replace(/^env:(\/\/)?/i, "");
      const content = environment[name];
      if (content) return Buffer.from(content);
      if (isContent(name))
        throw invalid(`expected an environment variable name for ${what} (${origin}), but found a value`);
      throw invalid(`cannot read ${what} (${origin}): environment variable ${name} is not set`);
    }
    case "data": {
      const match = /^data:[^,]*;\s*base64\s*,(.*)$/is.exec(value);
      if (match) return Buffer.from(match[1] ?? "", "base64");
      throw invalid(`the data: URL for ${what} (${origin}) must be base64-encoded`);
    }
    default:
      throw unsupportedScheme(scheme, what, origin);
  }
}

/**
 * Returns the path in a setting that must be a file (TLS), with `~` and variables replaced. Throws CREDENTIALS_INVALID.
 */
export function referencedPath(reference: Sourced<string>, what: string, environment: Environment): string {
  const scheme = referenceScheme(reference.value);
  if (scheme !== undefined && scheme !== "file") throw unsupportedScheme(scheme, what, reference.origin);
  requirePath(reference.value, "CREDENTIALS_INVALID", `${what} (${reference.origin})`);
  return expandPath(reference.value.replace(/^file:\/\//i, ""), environment);
}

/** Reads a setting that must be a file (TLS). Throws CREDENTIALS_INVALID, naming the file. */
export async function readReferencedFile(
  reference: Sourced<string>,
  what: string,
  environment: Environment,
): Promise<Buffer> {
  const path = referencedPath(reference, what, environment);
  const onError = (error: unknown): never => {
    throw invalid(`cannot read ${what} ${path} (${reference.origin}): ${fileProblem(error)}`, error);
  };
  return await readLimited(path, { kind: "a password, key or certificate", code: "CREDENTIALS_INVALID", onError });
}

/**
 * Returns a password, token, JWT or seed. If the text begins with one of the schemes above, it is read from there.
 * Throws CREDENTIALS_INVALID.
 */
export async function readSecret(secret: Sourced<string>, what: string, environment: Environment): Promise<string> {
  const scheme = referenceScheme(secret.value);
  if (scheme === undefined || !["file", "env", "data", "op", "nsc"].includes(scheme)) return secret.value;
  return (await readReference(secret, what, environment)).toString("utf8").replace(/[\r\n]+$/, "");
}

/** Returns the scheme of a reference in lower case. A single letter is a Windows drive, not a scheme. */
function referenceScheme(reference: string): string | undefined {
  return /^([a-z][a-z0-9+.-]+):/i.exec(reference)?.[1]?.toLowerCase();
}

function unsupportedScheme(scheme: string, what: string, origin: string): RelightError {
  return invalid(`unsupported scheme "${scheme}:" for ${what} (${origin})`, undefined, {
    hint: "Use a file path, or a file://, env:// or data:;base64, reference.",
  });
}

function invalid(message: string, cause?: unknown, options: { hint?: string } = {}): RelightError {
  return new RelightError("CREDENTIALS_INVALID", message, { cause, ...options });
}

/** Describes a file error without the path, which Node's own message repeats. */
export function fileProblem(error: unknown): string {
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  if (code === "ENOENT" || code === "ENOTDIR") return "no such file";
  if (code === "EACCES" || code === "EPERM") return "permission denied";
  if (code === "EISDIR") return "is a directory";
  return code ?? String(error);
}
