import type { Command } from "commander";
import { isRelightError } from "../errors.ts";
import { contextPlaceholder } from "../hints/suggested-commands.ts";
import { openNamedAccount } from "../jetstream/accounts/connect-accounts.ts";
import type { Session } from "../jetstream/session.ts";
import { loginsOf, wordsOfFurther } from "./logins-of.ts";

/**
 * Finds the user of each account for `relight web`. An explicit connection allows a restore into another account, so a
 * suggested command must never get the connection of the wrong one.
 */
export class WebAccounts {
  readonly #command: Command;
  /** The connection flags of each user, in the order of `Logins.users`. */
  readonly #userFlags: readonly (readonly string[])[];
  /** The flags that a server has confirmed for an account. null: every user belongs to another account. */
  readonly #confirmed = new Map<string, readonly string[] | null>();

  constructor(command: Command, primaryFlags: readonly string[]) {
    this.#command = command;
    this.#userFlags = [primaryFlags, ...wordsOfFurther(command)];
  }

  /** Throws USAGE if no user belongs to the account, and what connecting throws. */
  async open(account: string, signal: AbortSignal): Promise<Session> {
    const logins = loginsOf(this.#command);
    const needs = { identity: account, purpose: "restore" } as const;
    if (logins.site) return await openNamedAccount({ signal }, logins, needs);
    const errors: unknown[] = [];
    for (const [index, user] of logins.users.entries()) {
      try {
        const session = await openNamedAccount({ signal }, { ...logins, users: [user] }, needs);
        this.#confirmed.set(account, this.#userFlags[index] ?? null);
        return session;
      } catch (error) {
        errors.push(error);
      }
    }
    const connectionError = errors.find((error) => !isRelightError(error, "USAGE"));
    if (!connectionError) this.#confirmed.set(account, null);
    throw connectionError ?? errors[0];
  }

  /** The flags that connect to the account, or a placeholder if they are unknown. `backups`: all streams of the site. */
  flagsFor(account: string, backups: readonly { readonly account: string }[]): readonly string[] {
    if (this.#confirmed.has(account)) return this.#confirmed.get(account) ?? contextPlaceholder(account);
    const [primaryFlags = [], ...otherUsers] = this.#userFlags;
    const isOnlyAccount = backups.length > 0 && backups.every((backup) => backup.account === account);
    const isUnambiguous = otherUsers.length === 0 && (isOnlyAccount || primaryFlags.length === 0);
    return isUnambiguous ? primaryFlags : contextPlaceholder(account);
  }
}
