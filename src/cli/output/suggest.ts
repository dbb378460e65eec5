import { Flag } from "../../hints/flag.ts";
import type { Hint } from "../../hints/hint.ts";
import { hintWith } from "../../hints/hint.ts";
import type { SuggestedCommand } from "../../hints/shell-command.ts";
import { forAccount, hasWayIn, nowhere, type Whereabouts, withWhereabouts } from "../../hints/suggested-commands.ts";

let typed = nowhere;

/** Call it when a command begins. */
export function noteWhereabouts(whereabouts: Whereabouts): void {
  typed = whereabouts;
}

/** From now on, suggested commands name this site. */
export function suggestSite(siteName: string | undefined): void {
  typed = { ...typed, siteName };
}

/** Gives the commands in a hint the flags of the command that runs. `connection`: those of a further account. */
export const suggest = (hint: Hint | string, connection = typed.connection): string =>
  withWhereabouts(hint, { ...typed, connection });

/** The same for a command that changes a stream of `account`. */
export const suggestFor = (command: SuggestedCommand, account: string | undefined): string =>
  forAccount(command, typed, account);

/**
 * For a command that `--all-accounts` refuses. Where only that flag has chosen the account among several users, the person
 * has to name the user: with the first one, the command would change another account.
 */
export function suggestInAccount(text: string, command: SuggestedCommand): string {
  const { site = [] } = typed;
  if (site.length === 0 || hasWayIn(site)) return suggest(hintWith`${text}: ${command}`);
  const hint = hintWith`${text}, add the ${Flag.context} of its account to: ${command}`;
  return withWhereabouts(hint, { ...typed, connection: [], site: [] });
}
