import type { Choices } from "../restore/plan/choices.ts";
import type { SourcesRequest } from "../restore/restore-sources.ts";
import { confirmMerge } from "./confirm.ts";
import { accountChoiceOf } from "./options/account-choice.ts";
import { choicesOf, type RestoreFlags } from "./options/restore-options.ts";
import type { SessionContext } from "./run-command.ts";
import { tool } from "./version.ts";

/** The flags of a restore into one account as the engine takes them, with the question of a merge. */
export function engineOptions(
  { command, signal, pending }: Pick<SessionContext, "command" | "signal" | "pending">,
  flags: RestoreFlags,
  further: Partial<Choices> = {},
): Omit<SourcesRequest, "sources"> {
  return {
    choices: { ...choicesOf(flags), ...further },
    shared: { pending },
    accountChoice: accountChoiceOf(command),
    logins: async () => (await import("./logins-of.ts")).loginsOf(command),
    tool,
    agree: async (plans) => flags.yes === true || (await confirmMerge(plans, signal)),
  };
}
