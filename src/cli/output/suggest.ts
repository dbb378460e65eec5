import { nowhere, type Whereabouts, withWhereabouts } from "../../hints/suggested-commands.ts";

let typed = nowhere;

/** Call it when a command begins. */
export function noteWhereabouts(whereabouts: Whereabouts): void {
  typed = whereabouts;
}

/** Gives the commands in a text the flags of the command that runs. `connection`: those of a further account. */
export const suggest = (text: string, connection = typed.connection): string =>
  withWhereabouts(text, { ...typed, connection });

/** For the reports of cluster commands, which spell out the flags only with `--all-accounts`, where there are many. */
export const suggestForSite = (text: string): string => (typed.cluster ? suggest(text) : text);
