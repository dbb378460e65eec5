import { type ErrorCode, RelightError, type RelightErrorOptions } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import type { ApiErrorBody } from "./api-types.ts";

/** An operation that a server denies to a user. */
export interface RefusedSubject {
  readonly operation: "publish" | "subscribe";
  readonly subject: string;
}

/** Parses `Permissions Violation for Publish to "x"`, and the same for a subscription; undefined for other errors. */
export function refusedSubject(text: string): RefusedSubject | undefined {
  const [, verb = "", quoted] =
    /permissions violation for (publish|subscription) to "((?:[^" \\]|\\.)+)"/i.exec(text) ?? [];
  if (quoted === undefined) return undefined;
  return { operation: verb.toLowerCase() === "publish" ? "publish" : "subscribe", subject: goUnquoted(quoted) };
}

/** Subjects that are different for each transfer or message: the user needs the permission for all of them. */
const families = /^\$JS\.(?:SNAPSHOT\.ACK|SNAPSHOT\.RESTORE|ACK|FC)\./;

/** Whether a publish changes a stream or a bucket. The backup user must not get such a permission. Pure. */
export const needsRestoreUser = (subject: string): boolean =>
  /(?:^|\.)(?:STREAM\.(?:RESTORE|CREATE|UPDATE|DELETE|PURGE)|CONSUMER\.RESET)\.[^.]|^\$(?:KV|O)\.|\.API\.\$KV\./.test(
    subject,
  );

/** Returns an error that names the subject and the missing permission. */
export function permissionDenied(refused: RefusedSubject, options: RelightErrorOptions = {}): RelightError {
  const { operation, subject } = refused;
  const [family] = families.exec(subject) ?? [];
  const permission = family === undefined ? subject : `${family}>`;
  const inbox =
    operation === "subscribe" ? `, or set ${Flag.inboxPrefix} to an inbox prefix that the user is allowed to use` : "";
  const hint =
    operation === "publish" && needsRestoreUser(subject)
      ? `Connect as the restore user, for example with ${Flag.context} restore. The backup user cannot change streams. See docs/permissions.md for both users.`
      : `Allow the user to ${operation} to "${permission}"${inbox}. See docs/permissions.md for the required permissions.`;
  return new RelightError("PERMISSION_DENIED", `permission denied: the user cannot ${operation} to "${subject}"`, {
    hint,
    ...options,
    context: { ...options.context, ...refused, permission },
  });
}

/** Returns the error of a subscription. Usually the user lacks the permission for it. */
export function subscriptionError(otherwise: ErrorCode, error: Error): RelightError {
  const refused = refusedSubject(error.message);
  if (error instanceof RelightError) return error;
  return refused
    ? permissionDenied(refused, { cause: error })
    : new RelightError(otherwise, error.message, { cause: error });
}

const letters: Readonly<Record<string, string>> = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** The text that a server wrote between quotes with Go's `%q`. Pure. */
const goUnquoted = (text: string): string =>
  text.replace(/\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U00(?:0[0-9a-f]|10)[0-9a-f]{4}|.)/g, (_, code: string) =>
    code.length === 1 ? (letters[code] ?? code) : String.fromCodePoint(Number.parseInt(code.slice(1), 16)),
  );

/**
 * Parses the acknowledgement of a published message. Servers write the stream's name into it with `%q`, which is not
 * JSON for some characters. Throws SyntaxError. Pure.
 */
export function parseAck(text: string): unknown {
  if (!text.includes("\\")) return JSON.parse(text);
  const asJson = (_: string, name: string): string => `"stream":${JSON.stringify(goUnquoted(name))}`;
  return JSON.parse(text.replace(/"stream": ?"((?:[^"\\]|\\.)*)"/, asJson));
}

/** The server's answer to a publish. */
export interface Ack {
  readonly stream?: string;
  readonly seq?: number;
  readonly error?: ApiErrorBody;
}

/** Other programs that listen to a stream's subjects may answer too, with anything. That gives no field. Pure. */
export function ackIn(payload: Uint8Array): Ack {
  try {
    return (parseAck(Buffer.from(payload).toString()) as Ack | null) ?? {};
  } catch {
    return {};
  }
}
