import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { inEachAccount } from "../../jetstream/accounts/in-each-account.ts";
import { accountIdentity, type SiteSurvey, splitIdentity, streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { serverTime } from "../../jetstream/server-times.ts";
import type { Repository } from "../../repository/repository.ts";
import { nextSite, type RecordedSite, writeSiteRecord } from "../../repository/sites/site-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { type BackupSelection, isSelected } from "./account-streams.ts";
import type { AccountsOfRun, AccountWork, FailedAccount, NamedSession, Visited } from "./named-accounts.ts";

/** What a backup needs of a `SiteAccess`. */
export type SiteSource = Pick<SiteAccess, "system" | "survey" | "open">;

type Named = Pick<StreamEntry, "account" | "stream">;

/** Most accounts are small, so a run mostly waits for their connections and lists. */
const accountConcurrency = 6;

const cutOffHint = (domain: string): string =>
  `Check the domain's leaf node connection. If the domain was removed permanently, skip it with ${Flag.exclude} ${shellCommand`${`*@${domain}/*`}`}.`;

/**
 * The accounts of an all-accounts backup. A survey through the system account discovers them and their streams, and
 * also cross-checks what each account lists. An account is identified as "ACCOUNT" or "ACCOUNT@domain", and is
 * connected only while its streams are read.
 */
export class SiteAccounts implements AccountsOfRun {
  readonly #source: SiteSource;
  readonly #survey: SiteSurvey;
  readonly #signal: AbortSignal | undefined;
  /** Stream names by account, from the survey. */
  readonly #surveyedStreams: ReadonlyMap<string, readonly string[]>;
  /** The survey, with what the last record knows of the parts that do not answer. */
  readonly #site: RecordedSite;
  /** The ids of the accounts that the site no longer has. */
  readonly #deletedIds: ReadonlySet<string>;
  /** Stream names by account, including those last seen on servers that do not respond. */
  readonly #recordedStreams: ReadonlyMap<string, readonly string[]>;
  readonly names: AccountNames;

  private constructor(source: SiteSource, survey: SiteSurvey, site: RecordedSite, signal: AbortSignal | undefined) {
    this.#source = source;
    this.#survey = survey;
    this.#signal = signal;
    this.#deletedIds = new Set(site.accounts.filter(({ vanishedAt }) => vanishedAt).map(({ id }) => id));
    this.#surveyedStreams = streamsOfSite({ accounts: survey.accounts.filter(({ id }) => !this.#deletedIds.has(id)) });
    this.#site = site;
    this.#recordedStreams = streamsOfSite(site);
    this.names = new AccountNames(site.accounts);
  }

  /** Throws what the survey throws, and the store's errors. */
  static async find(repository: Repository, source: SiteSource, signal?: AbortSignal): Promise<SiteAccounts> {
    const survey = await source.survey(signal);
    return new SiteAccounts(source, survey, await nextSite(repository, survey), signal);
  }

  get connection(): SiteSource["system"] {
    return this.#source.system;
  }

  /** The streams of an account that the system account sees, or saw on servers that no longer answer. */
  readonly streamsOf = (account: string): readonly string[] => this.#recordedStreams.get(account) ?? [];

  async serverTime(): Promise<Date | undefined> {
    for (const identity of [...this.#surveyedStreams.keys()].slice(0, 3)) {
      await using session = await this.#open(identity).catch(ignoring());
      if (session) return await serverTime(session.api);
    }
    return undefined;
  }

  async record(repository: Repository, now: Date): Promise<string> {
    return (await writeSiteRecord(repository, this.#survey, now)).id;
  }

  async visit<Result extends AccountWork>(
    lastEntries: ReadonlyMap<string, StreamEntry>,
    selection: BackupSelection,
    work: (account: NamedSession) => Promise<Result>,
    { concurrency = accountConcurrency } = {},
  ): Promise<Visited<Result>> {
    const listedAccounts = new Set<string>();
    const vanished: StreamEntry[] = [];
    const existingIds = new Set(this.#survey.accounts.map(({ id }) => id).filter((id) => !this.#deletedIds.has(id)));
    // A gap is a part of the site that the survey could not see, such as a server that did not respond.
    const failedAccounts: FailedAccount[] = this.#survey.gaps.map(({ about, text }) => {
      return { account: about, error: new RelightError("SITE_INCOMPLETE", text) };
    });
    failedAccounts.push(...this.#findMisnamedAccounts(existingIds, selection));

    const backupsByAccount = Map.groupBy(lastEntries.values(), ({ account }) => account);
    const wanted = this.#accountsToOpen(backupsByAccount, selection);
    const accounts = [...wanted.keys()];
    const { done, failed } = await inEachAccount(
      { signal: this.#signal },
      { accounts, concurrency },
      async (account) => {
        await using session = await this.#open(account);
        const result = await work({ session, account });
        listedAccounts.add(account);
        return result;
      },
    );

    for (const { account, error } of failed) {
      // A deleted account rejects every login, so only the survey can show that its streams are gone.
      // Servers without a meta leader may not have loaded the account's streams, so they prove nothing.
      if (this.#isEmpty(account) && error.code !== "STREAM_OFFLINE") {
        vanished.push(...(backupsByAccount.get(account) ?? []).filter((stream) => isInShard(stream, selection.shard)));
      } else failedAccounts.push({ account, error: this.#describeFailure(account, wanted.get(account) ?? [], error) });
    }

    const present = done.flatMap((result) => result.present);
    const hidden = await this.#findHiddenStreams(listedAccounts, present, selection);
    failedAccounts.sort((a, b) => (this.names.nameOf(a.account) < this.names.nameOf(b.account) ? -1 : 1));
    return {
      done,
      failedAccounts,
      vanished,
      accounts: [...wanted.keys(), ...backupsByAccount.keys()].map((account) => ({ account })),
      goneAccounts: [...new Set(vanished.map(({ account }) => account))].filter(
        (identity) => !existingIds.has(splitIdentity(identity).account),
      ),
      present: [
        ...present,
        ...hidden,
        ...streamsIn(this.#recordedStreams).filter((stream) => !listedAccounts.has(stream.account)),
      ],
      failed: hidden.map((stream) => ({ ...stream, status: "failed", error: hiddenStreamError() })),
    };
  }

  async revisit(
    accounts: readonly string[],
    work: (account: NamedSession) => Promise<void>,
  ): Promise<readonly FailedAccount[]> {
    const { failed } = await inEachAccount(
      { signal: this.#signal },
      { accounts, concurrency: accountConcurrency },
      async (account) => {
        await using session = await this.#open(account);
        await work({ session, account });
      },
    );
    return failed;
  }

  #open(identity: string): ReturnType<SiteSource["open"]> {
    return this.#source.open(identity, { purpose: "backup", signal: this.#signal });
  }

  /** A configuration file may name an account "A@B". Without a domain, that reads as the account A in the domain B. */
  #findMisnamedAccounts(ids: ReadonlySet<string>, selection: BackupSelection): FailedAccount[] {
    return [...this.#surveyedStreams].flatMap(([account, all]) => {
      if (ids.has(splitIdentity(account).account)) return [];
      const streams = all.filter((stream) => isSelected({ account, stream }, selection));
      const error = new RelightError(
        "SITE_INCOMPLETE",
        'the account name contains "@", which an all-accounts backup treats as a domain separator',
        {
          hint: `Back up this account separately with its own credentials and without ${Flag.allAccounts}. Skip it in this backup with ${Flag.exclude}.`,
        },
      );
      return streams.length > 0 ? { account, error: this.#describeFailure(account, streams, error) } : [];
    });
  }

  /** The accounts to open, each with the selected streams that it is known to have. */
  #accountsToOpen(
    backupsByAccount: ReadonlyMap<string, readonly StreamEntry[]>,
    selection: BackupSelection,
  ): Map<string, string[]> {
    const ids = new Set(this.#site.accounts.map(({ id }) => id));
    const served = this.#site.accounts.flatMap(({ id, domains, vanishedAt }) =>
      vanishedAt ? [] : domains.map(({ domain }) => accountIdentity(id, domain)),
    );
    const wanted = new Map<string, string[]>();
    for (const account of new Set([...served, ...backupsByAccount.keys()])) {
      if (!ids.has(splitIdentity(account).account)) continue;
      const backedUp = (backupsByAccount.get(account) ?? [])
        .filter((stream) => !stream.vanishedAt)
        .map(({ stream }) => stream);
      const surveyed = new Set(this.#surveyedStreams.get(account));
      const streams = [...new Set([...this.streamsOf(account), ...backedUp])].filter((stream) =>
        isSelected({ account, stream }, selection),
      );
      const isExcluded = !isSelected({ account, stream: "*" }, { exclude: selection.exclude });
      const mayHaveUnseenStreams = !this.#isFullySurveyed(account) && served.includes(account) && !isExcluded;
      // Every run notices the streams that are gone, selected or not.
      const hasMissingStreams =
        this.#isFullySurveyed(account) &&
        backedUp.some((stream) => !surveyed.has(stream) && isInShard({ account, stream }, selection.shard));
      if (streams.length > 0 || mayHaveUnseenStreams || hasMissingStreams) wanted.set(account, streams.sort());
    }
    return wanted;
  }

  /** Whether all servers that may hold streams of the account have answered. */
  #isFullySurveyed(identity: string): boolean {
    const { account, domain } = splitIdentity(identity);
    const { gaps, servers } = this.#survey;
    // The leaf node of a deleted account never answers again.
    if (this.#deletedIds.has(account)) return gaps.length === 0;
    return gaps.length === 0 && servers.some((server) => server.jetstream !== null && server.domain === domain);
  }

  #isEmpty(identity: string): boolean {
    return this.#isFullySurveyed(identity) && !this.#surveyedStreams.has(identity);
  }

  #describeFailure(identity: string, streams: readonly string[], error: RelightError): RelightError {
    const { domain } = splitIdentity(identity);
    const isCutOff =
      isRelightError(error, "JETSTREAM_UNAVAILABLE", "TIMEOUT") &&
      !this.#surveyedStreams.has(identity) &&
      domain !== null;
    const why = isCutOff ? `JetStream domain ${domain} did not respond` : error.message;
    const which = `failed to back up ${countText(streams.length, "stream")} (${shortNameList(streams)}). Cause: `;
    return new RelightError(error.code, `${streams.length > 0 ? which : ""}${why}`, {
      cause: error,
      hint: isCutOff ? cutOffHint(domain) : error.hint,
      context: { ...error.context, streams, reason: why },
    });
  }

  /** Selected streams that their account did not list, although the system account saw them before and after. */
  async #findHiddenStreams(
    listedAccounts: ReadonlySet<string>,
    present: readonly Named[],
    selection: BackupSelection,
  ): Promise<Named[]> {
    const presentKeys = new Set(present.map(keyOf));
    const lacking = streamsIn(this.#surveyedStreams).filter(
      (stream) =>
        listedAccounts.has(stream.account) && !presentKeys.has(keyOf(stream)) && isSelected(stream, selection),
    );
    if (lacking.length === 0) return [];
    const secondSurvey = await this.#source
      .survey(this.#signal)
      .catch(ignoring("CONNECTION_LOST", "PERMISSION_DENIED"));
    const stillVisible = new Set(streamsIn(streamsOfSite(secondSurvey ?? this.#survey)).map(keyOf));
    return lacking.filter((stream) => stillVisible.has(keyOf(stream)));
  }
}

const streamsIn = (streams: ReadonlyMap<string, readonly string[]>): Named[] =>
  [...streams].flatMap(([account, names]) => names.map((stream) => ({ account, stream })));

const hiddenStreamError = (): RelightError =>
  new RelightError(
    "SITE_INCOMPLETE",
    "the stream is visible to the system account but is not listed in its own account",
  );
