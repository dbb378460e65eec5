import { closeSync, createReadStream, openSync, readSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { type ErrorCode, RelightError } from "../../errors.ts";
import { fileSystemFailure } from "./file-system-error.ts";
import { requirePath } from "./require-path.ts";

/** The most MiB in each kind of file that people write or name. docs/design/agent.md states them. */
const largest = {
  "a configuration": 1,
  "a context": 1,
  "a file of users": 1,
  "a password, key or certificate": 16,
  "a stream's configuration": 64,
  "a plan": 64,
} as const;

/** What messages call each kind of file. */
const labels: Readonly<Record<keyof typeof largest, string>> = {
  "a configuration": "a configuration file",
  "a context": "a context file",
  "a file of users": "a users file",
  "a password, key or certificate": "a password, key or certificate file",
  "a stream's configuration": "a stream configuration file",
  "a plan": "a plan file",
};

export interface LimitedFile {
  readonly kind: keyof typeof largest;
  /** Of the error for a file that is too large. */
  readonly code: ErrorCode;
  /** Throws for a file that cannot be read. Default: FILE_SYSTEM. */
  readonly onError?: (error: NodeJS.ErrnoException) => never;
}

const limitOf = ({ kind }: LimitedFile): number => largest[kind] * 1024 * 1024;

/** Reads a file, or refuses it at its limit. It counts what it reads, because a pipe has no size. */
export async function readLimited(path: string, file: LimitedFile): Promise<Buffer> {
  requirePath(path, file.code, labels[file.kind]);
  const { onError = fileSystemFailure(`cannot read ${path}`) } = file;
  return withinLimit(await buffer(createReadStream(path, { end: limitOf(file) })).catch(onError), path, file);
}

/** The same, for callers that cannot wait. */
export function readLimitedSync(path: string, file: LimitedFile): Buffer {
  requirePath(path, file.code, labels[file.kind]);
  const { onError = fileSystemFailure(`cannot read ${path}`) } = file;
  const bytes = Buffer.allocUnsafe(limitOf(file) + 1);
  let length = 0;
  let handle: number | undefined;
  try {
    handle = openSync(path, "r");
    for (let read = 1; read > 0 && length < bytes.length; length += read) {
      read = readSync(handle, bytes, length, bytes.length - length, null);
    }
  } catch (error) {
    onError(error as NodeJS.ErrnoException);
  } finally {
    if (handle !== undefined) closeSync(handle);
  }
  return withinLimit(bytes.subarray(0, length), path, file);
}

/** Windows saves text with a byte-order mark, often as UTF-16. Other bytes may be a random password, and stay. */
export async function readSecretText(path: string): Promise<string> {
  const bytes = await readLimited(path, { kind: "a password, key or certificate", code: "CREDENTIALS_INVALID" });
  return new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8").decode(bytes);
}

function withinLimit(bytes: Buffer, path: string, file: LimitedFile): Buffer {
  if (bytes.length <= limitOf(file)) return bytes;
  const { kind, code } = file;
  throw new RelightError(code, `${path} exceeds the ${largest[kind]} MiB size limit for ${labels[kind]}`, {
    context: { path },
    hint: "Check that the path points to the correct file.",
  });
}
