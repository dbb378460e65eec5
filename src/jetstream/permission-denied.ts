import { type ErrorCode, RelightError, type RelightErrorOptions } from "../errors.ts";
import { goUnquoted } from "./go-quoted.ts";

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

/** Returns an error that names the subject and the missing permission. */
export function permissionDenied(refused: RefusedSubject, options: RelightErrorOptions = {}): RelightError {
  const { operation, subject } = refused;
  const [family] = families.exec(subject) ?? [];
  const permission = family === undefined ? subject : `${family}>`;
  const inbox =
    operation === "subscribe" ? ", or pass --inbox-prefix with the prefix of inboxes that it may listen to" : "";
  return new RelightError("PERMISSION_DENIED", `this user may not ${operation} to "${subject}"`, {
    hint: `Allow it to ${operation} to "${permission}"${inbox}. What each command needs: docs/permissions.md.`,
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
