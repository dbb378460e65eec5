import type { FailedAccount } from "../backup/repository/backup-to-repository.ts";
import type { SiteSource } from "../backup/repository/site-accounts.ts";
import type { SiteSurvey } from "../jetstream/accounts/site.ts";
import type { SiteAccess } from "../jetstream/accounts/site-access.ts";
import { streamMatcher, type Targets } from "../repository/reports/targets.ts";
import type { AgentAccount, AgentAccounts } from "./agent-accounts.ts";
import { isAccessRefusal } from "./site-faults.ts";

/** What a round of backups knows with `all_accounts`. */
export interface RoundSite {
  /** Set if the system account could not be asked. */
  readonly failed: readonly FailedAccount[];
  /** Undefined in that case. */
  readonly surveyed: { readonly access: SiteAccess; readonly survey: SiteSurvey } | undefined;
  /** The streams that the system account sees in an account. */
  readonly streamsOf: (account: string) => readonly string[] | undefined;
}

/**
 * The site for one run. It spares the run new connections, a second try of what was refused, and a second survey unless
 * that has to be fresh.
 */
export function buildSiteSource(
  { surveyed }: RoundSite,
  accounts: AgentAccounts,
  unreachable: readonly FailedAccount[],
  { isFresh = false } = {},
): SiteSource | undefined {
  if (surveyed === undefined) return undefined;
  const { access } = surveyed;
  const unused = isFresh ? [] : [surveyed.survey];
  return {
    system: access.system,
    survey: async (signal) => unused.pop() ?? (await access.survey(signal)),
    open: async (account, options) => {
      const failed = unreachable.find((one) => one.account === account);
      const [kept] = accounts.connected(accounts.all.filter(({ name }) => name === account));
      // Many connections at once may be too slow, so one that did not come about gets a second try.
      if (failed && (kept || isAccessRefusal(failed.error))) throw failed.error;
      return kept?.session ?? (await access.open(account, options));
    },
  };
}

interface Round {
  /** Also those that are not in this round. */
  readonly accounts: readonly AgentAccount[];
  readonly large: readonly string[];
  readonly tried: ReadonlySet<string>;
}

/** The streams of a run: all that the targets cover, but for `large` ones and the accounts that are not `tried`. Pure. */
export function selectSiteStreams(
  { streamsOf }: RoundSite,
  targets: Pick<Targets, "streams" | "exclude">,
  { large, tried, ...round }: Round,
): Pick<Targets, "exclude"> & { readonly streams: readonly string[] | undefined } {
  const accounts = round.accounts.flatMap(({ name }) => name ?? []);
  const all = (): readonly Record<"account" | "stream", string>[] =>
    accounts.flatMap((account) => (streamsOf(account) ?? []).map((stream) => ({ account, stream })));
  const present = targets.streams ? all() : [];
  return {
    // A run reports a name that matches nothing, but the file may name streams that come later.
    streams: targets.streams?.filter((pattern) => present.some(streamMatcher([pattern]))),
    exclude: [
      ...targets.exclude,
      ...large,
      ...accounts.flatMap((account) => (tried.has(account) ? [] : `${account}/*`)),
    ],
  };
}
