import { presentStreams } from "../../repository/losses/loss-status.ts";
import { successorOf } from "../../repository/losses/unreachable-accounts.ts";
import { coverage } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { newestTime } from "../../time/newest-time.ts";
import { type Alarm, causedBy } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { SiteFault } from "./site-facts.ts";

/** What the last backup of all accounts could not read or see. Pure. */
export const siteFaults = ({ newest, withoutAgent }: RepositoryFacts): readonly SiteFault[] =>
  newest.targets?.content.allAccounts ? (newest["site-faults"]?.content.faults ?? []) : (withoutAgent?.faults ?? []);

/** The streams that the system account sees, and that nobody backs up. Pure. */
export function streamsLeftOut(facts: RepositoryFacts): readonly Record<"account" | "stream", string>[] {
  const { site, newest, withoutAgent } = facts;
  const seen = (site?.identities ?? []).flatMap(({ identity: account, streams }) =>
    streams.map((stream) => ({ account, stream })),
  );
  if (withoutAgent) {
    const stored = new Set(presentStreams(facts).map(keyOf));
    return seen.filter((one) => !stored.has(keyOf(one)));
  }
  const targets = newest.targets?.content;
  // An account without a name may be any of them.
  if (!targets || targets.allAccounts || targets.accounts.some(({ name }) => !name)) return [];
  const own = new Set(targets.accounts.map(({ name }) => name));
  return seen.filter(({ account }) => !own.has(account)).filter(coverage(targets));
}

/** Alarms about the parts of a site that get no backups. Pure. */
export function siteAlarms(facts: RepositoryFacts): readonly Alarm[] {
  const { newest } = facts;
  const told = newest.alarms?.content.lasting ?? [];
  const unread = siteFaults(facts)
    .filter(({ isLeafOutage }) => !isLeafOutage)
    // With a strict `rpo`, the account was late first. One alarm is enough.
    .filter(({ isLasting, about }) => isLasting && !told.some(({ id }) => id === `no-backup ${about}`))
    .map(({ about, isAccount, since, ...failure }): Alarm => {
      const wrong = isAccount
        ? `cannot access account ${about}, so its streams are not being backed up`
        : `cannot access ${about}, so some streams may not be backed up`;
      const account = isAccount ? about : null;
      return {
        id: `no-access ${about}`,
        kind: "no-access",
        account,
        stream: null,
        since,
        until: null,
        ...causedBy(wrong, failure),
      };
    });
  return [...unread, ...leftOutAlarms(facts)];
}

/** A running agent refuses to follow its user into another account, so that account gets no backups. Pure. */
export function redirectedAlarms(
  { streams, restores, newest, withoutAgent }: RepositoryFacts,
  account: string | null,
): readonly Alarm[] {
  // The backup after a restore into the successor drops the entries of the old account.
  const restoredInto = streams.some((entry) => entry.account === account)
    ? undefined
    : restores.findLast(({ fromAccount }) => fromAccount === account)?.account;
  const successor = successorOf(streams, account) ?? restoredInto;
  const { accounts = [], allAccounts } = newest.targets?.content ?? {};
  if (successor === undefined || withoutAgent || allAccounts || accounts.some(({ name }) => name === successor))
    return [];
  return [
    {
      id: `no-backup account ${successor}`,
      kind: "no-backup",
      subject: account ?? undefined,
      since: newestTime(streams.flatMap((entry) => (entry.account === account && entry.vanishedAt) || [])) || undefined,
      account: successor,
      stream: null,
      until: null,
      text: `account ${successor} is not being backed up, because the agent was started for account ${account}`,
      hint: "If the change is intended, restart the agent. If the servers use auth callout, check which account it assigns to this user.",
    },
  ];
}

function leftOutAlarms(facts: RepositoryFacts): readonly Alarm[] {
  const streams = streamsLeftOut(facts);
  const accounts = [...new Set(streams.map(({ account }) => facts.site?.names.nameOf(account) ?? account))].sort();
  if (streams.length === 0 || facts.withoutAgent) return [];
  const who = `${accounts.length > 1 ? "accounts" : "account"} ${shortNameList(accounts)}`;
  return [
    {
      id: "not-covered",
      kind: "not-covered",
      account: null,
      stream: null,
      until: null,
      text: `the agent is not configured to back up ${who} (${countText(streams.length, "stream")})`,
      hint: `Add \`all_accounts: true\` and credentials for the accounts to the configuration file. To skip an account, add it to \`exclude\`, for example "${keyOf({ account: accounts[0] ?? "", stream: "*" })}".`,
    },
  ];
}
