import { asRelightError, type RelightError } from "../../errors.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";

export interface SetupCheck {
  readonly name:
    | "repository"
    | "key"
    | "store"
    | "bucket"
    | "conformance"
    | "server"
    | "permissions"
    | "purges"
    | "advisories"
    | "site"
    | "clocks";
  /** The result as readable text. */
  readonly text: string;
  /** What follows from a result that stops no backup, but may cost money or time. */
  readonly warning?: string | undefined;
  /** Set only if the check failed. */
  readonly error?: RelightError | undefined;
}

/** A check, and what it was made in. */
export interface CheckResult extends SetupCheck {
  /** The account, as its `AccountAccess` calls it. Undefined if the check is about none. */
  readonly account?: string | undefined;
  /** The account's name in a repository, and all its streams. Undefined unless it has listed them. */
  readonly listed?: { readonly account: string; readonly streams: readonly string[] } | undefined;
}

/** Makes a check, which returns the text of its success. Throws only CANCELLED. */
export async function attempt(context: Context, check: () => Promise<string>): Promise<Omit<SetupCheck, "name">> {
  throwIfCancelled(context);
  try {
    return { text: await check() };
  } catch (thrown) {
    throwIfCancelled(context);
    const error = asRelightError(thrown);
    return { text: error.message, error };
  }
}
