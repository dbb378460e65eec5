import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { RelightError } from "../../errors.ts";
import { readEditedJson } from "../../formats/json/read-edited-json.ts";
import { Flag } from "../../hints/flag.ts";
import { readLimitedSync } from "../../system/files/read-limited.ts";
import { requirePath } from "../../system/files/require-path.ts";
import { xdgPath } from "../../system/home-directory.ts";
import { type Environment, fileProblem } from "./file-reference.ts";

/** The fields of a context that Relight uses, named as in the file. Empty fields are left out. */
export type ContextFields = { readonly [Field in (typeof textFields)[number]]?: string } & {
  readonly tls_first?: boolean;
};

/** A context of the nats CLI. */
export interface NatsContext {
  readonly name: string;
  readonly path: string;
  readonly fields: ContextFields;
}

const textFields = [
  "url",
  "user",
  "password",
  "token",
  "creds",
  "nkey",
  "user_jwt",
  "user_seed",
  "cert",
  "key",
  "ca",
  "jetstream_domain",
  "jetstream_api_prefix",
  "inbox_prefix",
  "socks_proxy",
] as const;

/**
 * Fields that change how the CLI connects and that Relight does not support. Ignoring them could reach another server.
 */
const unsupported: Readonly<Record<string, string>> = {
  nsc: `nsc credential lookup is not supported. Export the credentials with \`nsc generate creds\` and pass ${Flag.creds}`,
  windows_cert_store: "the Windows certificate store is not supported. Use cert, key and ca files instead",
};

const contextFile = { kind: "a context", code: "CONTEXT_INVALID" } as const;

/**
 * Returns the folder of `context/<name>.json` and `context.txt`, below XDG_CONFIG_HOME or else ~/.config.
 * Throws CONTEXT_INVALID without a home directory.
 */
export function contextFolder(environment: Environment): string {
  const folder = xdgPath("XDG_CONFIG_HOME", "nats", environment);
  if (folder !== undefined) return folder;
  const hint = "Set XDG_CONFIG_HOME or HOME, or pass the path of the context's .json file.";
  throw invalid("cannot look up a context by name: this user has no home directory", hint);
}

/** Returns the context that `nats context select` has selected, or undefined. */
export function selectedContext(environment: Environment): string | undefined {
  try {
    return (
      readLimitedSync(join(contextFolder(environment), "context.txt"), contextFile)
        .toString()
        .trim() || undefined
    );
  } catch {
    return undefined;
  }
}

/**
 * Reads a context as the nats CLI does. `name` is a context's name, or the path of an existing file that ends in
 * `.json`. Unknown fields are ignored. The files are never changed.
 *
 * Throws CONTEXT_INVALID with the path if the context does not exist, is not JSON, or has a field of the wrong type or
 * one that Relight does not support. Messages never show the content, since it may include passwords.
 */
export function loadContext(name: string, environment: Environment): NatsContext {
  const path = contextPath(name, environment);
  const onError = (error: NodeJS.ErrnoException): never => {
    if (error.code === "ENOENT") throw invalid(`context "${name}" not found (${path})`, knownContextsHint(environment));
    throw invalid(`cannot read context ${path}: ${fileProblem(error)}`);
  };
  const bytes = readLimitedSync(path, { ...contextFile, onError });
  return { name: basename(path).replace(/\.json$/i, ""), path, fields: parseContext(bytes, path) };
}

function contextPath(name: string, environment: Environment): string {
  requirePath(name, "CONTEXT_INVALID", "the context");
  if (/\.json$/i.test(name) && existsSync(name)) return name;
  if (name.includes("..") || /[/\\]/.test(name)) {
    throw invalid(`"${name}" is not a valid context name or an existing .json file`);
  }
  return join(contextFolder(environment), "context", `${name}.json`);
}

function parseContext(bytes: Uint8Array, path: string): ContextFields {
  const { value: content, lines } = readEditedJson(bytes, { name: `context ${path}`, code: "CONTEXT_INVALID" });
  if (typeof content !== "object" || content === null || Array.isArray(content)) {
    throw invalid(`context ${path} is not a JSON object`);
  }
  const record = content as Readonly<Record<string, unknown>>;
  for (const [field, why] of Object.entries(unsupported)) {
    if (record[field]) throw invalid(`cannot use context ${path}: ${why}`);
  }
  const wrong = (field: string, wanted: string): RelightError => {
    const message = `context ${path}, line ${lines.get(field)}: "${field}" must be ${wanted}`;
    return invalid(message, "Fix the context file and run the command again.");
  };
  const fields: { -readonly [K in keyof ContextFields]: ContextFields[K] } = {};
  for (const field of textFields) {
    const value = record[field] ?? "";
    if (typeof value !== "string") throw wrong(field, "a string");
    if (value !== "") fields[field] = value;
  }
  const tlsFirst = String(record.tls_first ?? false);
  if (tlsFirst !== "true" && tlsFirst !== "false") throw wrong("tls_first", "true or false");
  if (tlsFirst === "true") fields.tls_first = true;
  return fields;
}

/** The names of all contexts. */
export function contextNames(environment: Environment): readonly string[] {
  try {
    return readdirSync(join(contextFolder(environment), "context"))
      .filter((entry) => entry.endsWith(".json"))
      .map((entry) => entry.replace(/\.json$/, ""))
      .sort();
  } catch {
    // Without the folder there are no contexts.
    return [];
  }
}

function knownContextsHint(environment: Environment): string {
  const names = contextNames(environment);
  const folder = join(contextFolder(environment), "context");
  return names.length === 0 ? `No contexts found in ${folder}.` : `Available contexts: ${names.join(", ")}`;
}

function invalid(message: string, hint?: string): RelightError {
  return new RelightError("CONTEXT_INVALID", message, { hint });
}
