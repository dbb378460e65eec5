import type { Hint } from "../../hints/hint.ts";
import type { SuggestedCommand } from "../../hints/shell-command.ts";
import { forAccount, nowhere, type Whereabouts, withWhereabouts } from "../../hints/suggested-commands.ts";

let typed = nowhere;

/** Call it when a command begins. */
export function noteWhereabouts(whereabouts: Whereabouts): void {
  typed = whereabouts;
}

/** From now on, suggested commands name this site. */
export function suggestSite(siteName: string | undefined): void {
  typed = { ...typed, siteName };
}

/** A typed `--to-site` may name a site that has moved into another one. Only a restore follows that move. */
export function suggestResolvedTarget(toSiteName: string): void {
  if (typed.toSiteName !== undefined) typed = { ...typed, toSiteName };
}

/** From now on, suggested undos and restores name this account. */
export function suggestAccount(account: string): void {
  typed = { ...typed, account };
}

/** From now on, suggested releases name this account, unless it is unknown or the server's default one. */
export function suggestTargetAccount(account: string): void {
  if (account !== "" && account !== "$G") typed = { ...typed, targetAccount: account };
}

/** From now on, a suggested command gets the connection flags of its stream's account. `undefined`: the typed ones. */
export function suggestConnections(flagsByAccount: ReadonlyMap<string, readonly string[] | undefined>): void {
  const entries = Array.from(flagsByAccount, ([account, flags]) => [account, flags ?? typed.connection] as const);
  typed = { ...typed, connectionsByAccount: new Map(entries) };
}

/** From now on, suggested undos and restores ask for the restore user instead of repeating the typed connection. */
export function suggestRestoreUser(): void {
  typed = { ...typed, isBackupUser: true };
}

/** Gives the commands in a hint the flags of the command that runs. */
export const suggest = (hint: Hint | string): string => withWhereabouts(hint, typed);

/** The same for a command that changes a stream of `account`. */
export const suggestFor = (command: SuggestedCommand, account?: string): string => forAccount(command, typed, account);

/** Completes the hints of a stream's result in JSON, as its text has them. */
export const withSuggestions = <Document>(document: Document): Document => completeHints(document) as Document;

function completeHints(value: unknown, key = ""): unknown {
  if (typeof value === "string") return key === "hint" || key === "cure" ? suggest(value) : value;
  if (Array.isArray(value)) return value.map((item) => completeHints(item));
  // The keys of `metadata` are the application's.
  if (!value || Object.getPrototypeOf(value) !== Object.prototype || key === "metadata") return value;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, completeHints(field, name)]));
}
