import { existsSync } from "node:fs";
import { join } from "node:path";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { withConfiguredServers } from "../../agent/configured-site.ts";
import { trySurvey } from "../../agent/try-system.ts";
import { ignoring } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { signersOf } from "../../jetstream/accounts/jwt-signers.ts";
import { findSigningKeys } from "../../jetstream/accounts/signing-keys.ts";
import type { SiteAccount } from "../../jetstream/accounts/site.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { siteFactsOf } from "../../maintenance/overview/site-facts.ts";
import type { Context } from "../../system/context.ts";
import { homeDirectory, xdgPath } from "../../system/home-directory.ts";
import type { Wishes } from "./answers.ts";
import type { Questions } from "./questions.ts";

/** Asks for a user of the system account where that helps. Empty otherwise. Throws what connecting throws. */
export async function offerSystem(context: Context, settings: AgentSettings, questions: Questions): Promise<Wishes> {
  if (await isCluster(context, settings))
    return await questions.system("Cluster detected. Select a system account user to monitor it:");
  return keysOfNsc()
    ? await questions.system("Account keys found. Select a system account user to list the accounts:")
    : {};
}

/** Asks whether to back up all accounts, if there are several and signing keys can reach them. `note`: why they cannot. */
export async function offerAccounts(
  context: Context,
  settings: AgentSettings,
  questions: Pick<Questions, "allAccounts">,
  keys = keysOfNsc(),
): Promise<{ readonly wishes?: Wishes; readonly note?: string }> {
  const site = await trySurvey(context, settings);
  if (!site) return {};
  const accounts = site.accounts.filter(({ id }) => id !== site.systemAccount);
  const count = siteFactsOf({ ...site, accounts }).identities.length;
  if (count <= 1) return {};
  if (site.operators.length > 0) {
    return { wishes: await questions.allAccounts(count, keys && (await signsFor(keys, accounts)) ? keys : undefined) };
  }
  if (settings.accounts.length >= count) return {};
  return {
    note: `found ${count} accounts and no operator; add each additional account with ${Flag.accountContext}`,
  };
}

/** The directory of `nsc` may be empty, or have the keys of other servers. */
async function signsFor(directory: string, accounts: readonly SiteAccount[]): Promise<boolean> {
  const found = await findSigningKeys(directory).catch(ignoring("CREDENTIALS_INVALID"));
  return accounts.some(({ id, jwt }) => (jwt ? signersOf(jwt) : [id]).some((key) => found?.keys.has(key)));
}

/** Throws what connecting throws. */
export const isCluster = (context: Context, settings: AgentSettings): Promise<boolean> =>
  withConfiguredServers(context, settings, async (servers) =>
    [servers].flat().some((one) => "api" in one && mayBeClustered(one.api)),
  );

/** Where `nsc` and `nats auth` keep their keys. */
function keysOfNsc(): string | undefined {
  const home = homeDirectory();
  const paths = [process.env.NKEYS_PATH, xdgPath("XDG_DATA_HOME", "nats/nsc/keys"), home && join(home, ".nkeys")];
  return paths.find((path) => path && existsSync(path));
}
