import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { successorOf } from "../../repository/losses/unreachable-accounts.ts";
import type { Repository } from "../../repository/repository.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { AccountChoice } from "../job/run-options.ts";

export interface AccountCheck {
  /** The account and domain of the backup, and those that the server reports: see `accountIdentity`. */
  readonly source: string;
  readonly connected: string;
  /** Those of the session. */
  readonly logins?: readonly string[] | undefined;
  /** How the account was selected: by a `flag`, by an environment `variable`, or by `default`. */
  readonly accountChoice: AccountChoice;
  /** The restore may change streams that exist. */
  readonly changesStreams: boolean;
}

interface RepositoryFacts {
  /** The backup's site has separate backups of the connected account, so it is another tenant or domain. */
  readonly isOtherTenant: boolean;
  /** The servers are another site than the backup's. Changing their streams then needs `--to-site`. */
  readonly isOtherSite: boolean;
}

/**
 * Whether a backup may be restored into another account or domain. Pure.
 * - A flag always allows it.
 * - In another tenant, an environment variable allows only creating streams, as it may have been set for other work.
 * - Any other account may have replaced the backup's, as after a rebuild with new keys, so streams may be created. On
 *   another site they may be changed too, because `--to-site` already guards that.
 */
export function mayCrossAccounts(check: AccountCheck, { isOtherTenant, isOtherSite }: RepositoryFacts): boolean {
  const { accountChoice, changesStreams } = check;
  if (accountChoice === "flag") return true;
  if (isOtherTenant) return accountChoice === "variable" && !changesStreams;
  return isOtherSite || !changesStreams;
}

/**
 * Throws ACCOUNT_MISMATCH unless the backup may be restored through this connection. The successor of an unreachable
 * account always may. `repository`: that of the backup.
 */
export async function requireTargetAccount(repository: Repository, check: AccountCheck): Promise<void> {
  const { source, connected } = check;
  if (isSameAccount(source, connected) || check.accountChoice === "flag") return;
  const entries = [...(await latestEntries(repository)).values()];
  if (successorOf(entries, source, new Map([[connected, check.logins ?? []]])) === connected) return;
  const facts = {
    isOtherTenant: entries.some(({ account }) => account === connected),
    isOtherSite: repository.target.site?.number !== repository.site?.number,
  };
  if (mayCrossAccounts(check, facts)) return;
  const from = accountText(source);
  const to = accountText(connected);
  throw new RelightError("ACCOUNT_MISMATCH", `the backup is from ${from}, but you are connected to ${to}`, {
    context: { source, connected },
    hint: `Nothing was changed. Pass ${Flag.context} for ${from}. To restore into ${to} instead, explicitly pass its ${Flag.context} or ${Flag.creds}.`,
  });
}

/** A backup from a server that does not report accounts can be told apart only by its domain. */
function isSameAccount(source: string, connected: string): boolean {
  const backedUp = splitIdentity(source);
  const live = splitIdentity(connected);
  return backedUp.domain === live.domain && (backedUp.account === "" || backedUp.account === live.account);
}

function accountText(identity: string): string {
  const { account, domain } = splitIdentity(identity);
  const name = account === "" ? "an unknown account" : `account ${account}`;
  return domain === null ? name : `${name} in domain ${domain}`;
}
