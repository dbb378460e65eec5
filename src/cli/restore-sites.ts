import type { AccountSource } from "../backup/repository/accounts-of-run.ts";
import type { ChosenSites } from "../restore/choose/choose-sites.ts";
import { openWhole, type RepositoryFlags } from "./options/repository-options.ts";
import type { CommandContext } from "./perform-command.ts";

/**
 * Returns a function that opens the repository for a restore onto some servers. Only its first call counts. Without
 * servers it asks through the system account. It throws what `sitesOfRestore` and `openWhole` throw.
 */
export function restoreSites(
  { command, signal }: Pick<CommandContext, "command" | "signal">,
  flags: RepositoryFlags & { readonly dryRun?: boolean | undefined },
): (servers?: AccountSource) => Promise<ChosenSites> {
  // The key from a password takes as long as connecting. A question for it waits until the server has answered.
  const opening = flags.passwordFile || process.env.RELIGHT_PASSWORD ? openWhole(flags) : undefined;
  opening?.catch(() => {});
  const choose = async (servers: AccountSource | undefined): Promise<ChosenSites> => {
    const { sitesOfRestore } = await import("./connect-site.ts");
    const whole = await (opening ?? openWhole(flags));
    if (servers) return await sitesOfRestore({ signal }, whole, servers, flags);
    await using site = await (await import("./open-site.ts")).openSite(command, signal);
    return await sitesOfRestore({ signal }, whole, site, flags);
  };
  let chosen: Promise<ChosenSites> | undefined;
  return (servers) => (chosen ??= choose(servers));
}
