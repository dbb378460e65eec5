import type { AccountSource } from "../backup/repository/accounts-of-run.ts";
import type { ChosenSites } from "../restore/choose/choose-sites.ts";
import { hasStoredPassword } from "./options/read-password.ts";
import { openWhole, type RepositoryFlags } from "./options/repository-options.ts";
import type { CommandContext } from "./perform-command.ts";

/**
 * Returns a function that opens the repository for a restore onto some servers. Only its first call counts. Without
 * servers it asks through the system account. It throws what `sitesOfRestore` and `openWhole` throw.
 *
 * Await this before loading more code. Another thread then derives the key while that code loads.
 */
export async function restoreSites(
  { command, signal }: Pick<CommandContext, "command" | "signal">,
  flags: RepositoryFlags & { readonly dryRun?: boolean | undefined },
): Promise<(servers?: AccountSource) => Promise<ChosenSites>> {
  const deriving = Promise.withResolvers<void>();
  // A question for the password waits until the server has answered.
  const opening = hasStoredPassword(flags) ? openWhole(flags, { meanwhile: deriving.resolve }) : undefined;
  await Promise.race([deriving.promise, opening?.catch(() => {})]);
  const choose = async (servers: AccountSource | undefined): Promise<ChosenSites> => {
    const { sitesOfRestore } = await import("./connect-site.ts");
    const whole = await (opening ?? openWhole(flags));
    if (servers) return await sitesOfRestore({ command, signal }, whole, servers, flags);
    await using site = await (await import("./open-site.ts")).openSite(command, signal);
    return await sitesOfRestore({ command, signal }, whole, site, flags);
  };
  let chosen: Promise<ChosenSites> | undefined;
  return (servers) => (chosen ??= choose(servers));
}
