import type { Command } from "commander";
import type { GivenKeys, GivenUser } from "../drill/site/drill-keys.ts";
import { RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { optionWords } from "../hints/suggested-commands.ts";
import { resolveConnectionSettings } from "../jetstream/connection/resolve-connection-settings.ts";
import { resolveAccountSettings, resolveSystemSettings } from "../jetstream/connection/resolve-system-settings.ts";
import { withoutConfigured } from "./options/configured-options.ts";
import { accountFlags, systemFlags } from "./options/connection-options.ts";
import { siteFlags } from "./options/site-options.ts";

/**
 * The keys for a drill of the whole site. Of a context it takes only the user. Undefined without `--all-accounts`.
 * Throws USAGE, CONTEXT_INVALID.
 */
export function givenKeys(command: Command): GivenKeys | undefined {
  const { allAccounts, ...ways } = siteFlags(command);
  if (!allAccounts) {
    const [flag] = optionWords(
      withoutConfigured(command, { ...ways, ...systemFlags(command), ...accountFlags(command) }),
    );
    if (flag !== undefined) throw new RelightError("USAGE", `${flag} requires ${Flag.allAccounts}`);
    return undefined;
  }
  const nowhere = resolveConnectionSettings({ context: false }, {});
  const userOf = ({ credentials, inboxPrefix }: GivenUser): GivenUser => ({ credentials, inboxPrefix });
  const system = resolveSystemSettings(systemFlags(command), nowhere);
  return {
    ...ways,
    system: system && userOf(system),
    users: resolveAccountSettings(accountFlags(command), nowhere).map(userOf),
  };
}
