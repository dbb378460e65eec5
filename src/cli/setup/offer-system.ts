import { existsSync } from "node:fs";
import { join } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { withConfiguredServers } from "../../agent/configured-site.ts";
import { lookAtSite } from "../../agent/try-system.ts";
import { homeDirectory } from "../../jetstream/connection/file-reference.ts";
import type { Context } from "../../system/context.ts";
import type { Wishes } from "./answers.ts";
import type { Questions } from "./questions.ts";

/** Asks for a user of the system account where that helps. Empty otherwise. Throws what connecting throws. */
export async function offerSystem(context: Context, settings: AgentSettings, questions: Questions): Promise<Wishes> {
  if (await isCluster(context, settings)) return await questions.system("This is a cluster, which Relight can watch.");
  return keysOfNsc() ? await questions.system("This host has keys of accounts.") : {};
}

/** Asks whether to back up all accounts, if the system account sees several. */
export async function offerAccounts(context: Context, settings: AgentSettings, questions: Questions): Promise<Wishes> {
  const count = (await lookAtSite(context, settings))?.identities.length ?? 0;
  return count > 1 ? await questions.allAccounts(count, keysOfNsc()) : {};
}

/** Throws what connecting throws. */
export const isCluster = (context: Context, settings: AgentSettings): Promise<boolean> =>
  withConfiguredServers(context, settings, async (servers) =>
    [servers].flat().some((one) => "api" in one && Boolean(one.api.connection.info?.cluster)),
  );

/** Where `nsc` and `nats auth` keep their keys. */
function keysOfNsc(): string | undefined {
  const { NKEYS_PATH, XDG_DATA_HOME } = process.env;
  const home = homeDirectory(process.env);
  const data = XDG_DATA_HOME || join(home, ".local", "share");
  return [NKEYS_PATH, join(data, "nats", "nsc", "keys"), join(home, ".nkeys")].find((path) => path && existsSync(path));
}
