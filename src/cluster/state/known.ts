/**
 * Why something is not in a cluster state. It is a value of its own, so that "not known" is never taken for "there is
 * none".
 */
export type UnknownReason =
  /** No system-account credential was given, and only that account may ask for it. */
  | "no-system-credential"
  /** No credential of this account was given, and only the account itself may ask for it. */
  | "no-account-credential"
  /** Nobody answered in time. It may still exist. */
  | "no-answer"
  /** The servers that answered do not know it: the leader that does is missing, or the server is too old to tell. */
  | "not-told"
  /** The user is not allowed to ask for it. */
  | "forbidden"
  /** The server answered with an error; `detail` is its text. */
  | "refused";

export interface Unknown {
  readonly unseen: UnknownReason;
  /** More about it, for a person: "n3 does not answer", an error of the server. */
  readonly detail?: string;
}

/** A value that was seen, or why it was not. Values are never objects with a key `unseen`. */
export type Known<T> = T | Unknown;

export function isUnknown<T>(known: Known<T>): known is Unknown {
  return typeof known === "object" && known !== null && "unseen" in known;
}

export function isKnown<T>(known: Known<T>): known is T {
  return !isUnknown(known);
}

/** The value, or `otherwise` if it was not seen. */
export function knownOr<T, Other>(known: Known<T>, otherwise: Other): T | Other {
  return isKnown(known) ? known : otherwise;
}
