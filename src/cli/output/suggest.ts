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

/** From now on, suggested undos and restores name this account. */
export function suggestAccount(account: string): void {
  typed = { ...typed, account };
}

/** From now on, a suggested command gets the connection flags of its stream's account. `undefined`: the typed ones. */
export function suggestConnections(flagsByAccount: ReadonlyMap<string, readonly string[] | undefined>): void {
  const entries = Array.from(flagsByAccount, ([account, flags]) => [account, flags ?? typed.connection] as const);
  typed = { ...typed, connectionsByAccount: new Map(entries) };
}

/** Gives the commands in a hint the flags of the command that runs. */
export const suggest = (hint: Hint | string): string => withWhereabouts(hint, typed);

/** The same for a command that changes a stream of `account`. */
export const suggestFor = (command: SuggestedCommand, account?: string): string => forAccount(command, typed, account);
