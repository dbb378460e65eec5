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

/** Gives the commands in a hint the flags of the command that runs. `connection`: those of a further account. */
export const suggest = (hint: Hint | string, connection = typed.connection): string =>
  withWhereabouts(hint, { ...typed, connection });

/** The same for a command that changes a stream of `account`. */
export const suggestFor = (command: SuggestedCommand, account?: string): string => forAccount(command, typed, account);
