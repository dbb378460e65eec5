import type { Command } from "commander";
import { isRelightError, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { shellCommand } from "../hints/shell-command.ts";
import { splitIdentity } from "../jetstream/accounts/site.ts";
import type { Session } from "../jetstream/session.ts";
import { successorOf } from "../repository/losses/unreachable-accounts.ts";
import type { Repository } from "../repository/repository.ts";
import { readSiteRecord } from "../repository/sites/site-records.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { AccountMap } from "../restore/site/map-accounts.ts";
import { matchStreams, type StreamSelection } from "../source/select-streams.ts";
import { shortNameList } from "../text/text.ts";
import { openSite } from "./open-site.ts";
import { isConfigured } from "./options/configured-options.ts";
import type { SiteRestoreFlags } from "./options/site-restore-options.ts";
import { suggestAccount } from "./output/suggest.ts";

/** The streams that a command restores. */
export interface StreamsToRestore extends Pick<StreamSelection, "snapshot" | "at" | "streams"> {
  readonly repository: Repository;
}

/**
 * Opens the one account that the streams belong to, through the system account. It never guesses: it throws USAGE if
 * they belong to several. Also throws STREAM_NOT_FOUND, and what `openSite` and `SiteAccess.open` throw.
 */
export async function openAccountOf(
  command: Command,
  { repository, ...selection }: StreamsToRestore,
  signal: AbortSignal,
): Promise<Session> {
  const { states, expired } = await matchStreams(repository, { ...selection, withGone: true });
  const byAccount = Map.groupBy([...states.map(({ entry }) => entry), ...expired], (entry) => entry.account);
  const [account, other] = byAccount.keys();
  if (account === undefined)
    throw new RelightError("NO_STREAMS", "the repository contains no streams at that point in time");
  if (other !== undefined) {
    const choices = [...byAccount].map(([one, own]) =>
      own.length === 1 && own[0] ? keyOf(own[0]) : keyOf({ account: one, stream: "*" }),
    );
    throw new RelightError("USAGE", `the streams belong to several accounts: ${shortNameList([...byAccount.keys()])}`, {
      hint: `Specify streams from a single account, e.g. ${choices
        .slice(0, 2)
        .map((one) => shellCommand`${one}`)
        .join(
          " or ",
        )}${command.name() === "restore" && !command.getOptionValue("allAccounts") ? `, or add ${Flag.allAccounts}` : ""}`,
    });
  }
  await using site = await openSite(command, signal).catch((error: unknown) => {
    if (!isRelightError(error, "CONNECT_FAILED", "AUTH_FAILED") || !isConfigured(command, "viaSystemAccount"))
      throw error;
    const hint = `${error.hint} To restore without the system account, pass the ${Flag.context} or ${Flag.creds} of ${account}.`;
    throw new RelightError(error.code, error.message, { cause: error, context: error.context, hint });
  });
  const pairs = command.opts<SiteRestoreFlags>().mapAccount;
  const known =
    pairs && ((await readSiteRecord(repository))?.accounts ?? [{ id: splitIdentity(account).account, name: "" }]);
  const target =
    pairs && known
      ? new AccountMap(pairs, known, await site.survey(signal)).placeOf(account).account
      : (successorOf(
          states.map(({ entry }) => entry),
          account,
        ) ?? account);
  suggestAccount(target);
  const open = (jwt?: string): Promise<Session> => site.open(target, { purpose: "restore", signal, jwt });
  // Only the JWT names the signing keys, and a server that has not loaded the account may not give it out.
  const withStoredJwt = async (error: unknown): Promise<Session> => {
    const { accounts = [] } = (isRelightError(error, "NO_CREDENTIALS") && (await readSiteRecord(repository))) || {};
    const jwt = accounts.find(({ id }) => id === splitIdentity(account).account)?.jwt;
    if (!jwt || target !== account) throw error;
    return await open(jwt);
  };
  return await open()
    .catch(withStoredJwt)
    .catch((error: unknown) => {
      if (!(error instanceof RelightError) || signal.aborted) throw error;
      const { code, context, hint } = error;
      throw new RelightError(code, `account ${account}: ${error.message}`, { cause: error, context, hint });
    });
}
