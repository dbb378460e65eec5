import type { SourcesRequest } from "../restore/restore-sources.ts";
import { confirmMerge } from "./confirm.ts";
import { type RestoreFlags, restoreOptionsOf } from "./options/restore-options.ts";
import type { SessionContext } from "./run-command.ts";
import { tool } from "./version.ts";

/** The flags of a restore into one account as the engine takes them, with the question of a merge. */
export function engineOptions(
  { signal, pending }: Pick<SessionContext, "signal" | "pending">,
  flags: RestoreFlags,
): Omit<SourcesRequest, "sources"> {
  return {
    ...restoreOptionsOf(flags),
    pending,
    tool,
    dryRun: flags.dryRun,
    parallel: flags.parallel,
    first: flags.first,
    safetyDirectory: flags.safetyDir,
    agree: async (plans) => flags.yes === true || (await confirmMerge(plans, signal)),
  };
}
