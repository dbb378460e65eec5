import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { inEachAccount } from "../../jetstream/accounts/in-each-account.ts";
import { accountIdentity, type SiteSurvey, splitIdentity, streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { serverTime } from "../../jetstream/server-times.ts";
import { readLossStatus } from "../../repository/losses/read-loss-status.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDeletedAccount } from "../../repository/sites/continue-site.ts";
import { nextSite, type RecordedSite, writeSiteRecord } from "../../repository/sites/site-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { type StreamEntry, type UnreachableAccount, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { type BackupSelection, isSelected, streamSelector } from "./account-streams.ts";
import {
  type AccountsOfRun,
  type AccountWork,
  type FailedAccount,
  type NamedSession,
  unreachableStreams,
  type Visited,
  type VisitOptions,
} from "./named-accounts.ts";

/** What a backup needs of a `SiteAccess`. */
export type SiteSource = Pick<SiteAccess, "system" | "survey" | "open">;

type Named = Pick<StreamEntry, "account" | "stream">;

/** Most accounts are small, so a run mostly waits for their connections and lists. */
const accountConcurrency = 6;

const cutOffHint = (domain: string): string =>
  `Check the domain's leaf node connection. If the domain was removed permanently, skip it with ${Flag.exclude} ${shellCommand`${`*@${domain}/*`}`}.`;

/**
 * The accounts of an all-accounts backup. A survey through the system account discovers them and their streams, and
 * also cross-checks what each account lists. An account has an id, and one identity for each JetStream domain: "ID" or
 * "ID@domain". Backups are keyed by identity. An account is connected only while its streams are read.
 */
export class SiteAccounts implements AccountsOfRun {
  readonly #repository: Repository;
  readonly #source: SiteSource;
  readonly #survey: SiteSurvey;
  readonly #signal: AbortSignal | undefined;
  /** Stream names by account, from the survey. */
  readonly #surveyedStreams: ReadonlyMap<string, readonly string[]>;
  /** The survey, with what the last record knows of the parts that do not answer. */
  readonly #recordedSite: RecordedSite;
  /** The ids of the accounts that the site no longer has. */
  readonly #deletedIds: ReadonlySet<string>;
  readonly #existingIds: ReadonlySet<string>;
  /** Stream names by account, including those last seen on servers that do not respond. */
  readonly #recordedStreams: ReadonlyMap<string, readonly string[]>;
  readonly names: AccountNames;

  private constructor(
    repository: Repository,
    source: SiteSource,
    survey: SiteSurvey,
    site: RecordedSite,
    signal: AbortSignal | undefined,
  ) {
    this.#repository = repository;
    this.#source = source;
    this.#survey = survey;
    this.#signal = signal;
    this.#deletedIds = new Set(site.accounts.filter(isDeletedAccount).map(({ id }) => id));
    const existingAccounts = survey.accounts.filter(({ id }) => !this.#deletedIds.has(id));
    this.#existingIds = new Set(existingAccounts.map(({ id }) => id));
    this.#surveyedStreams = streamsOfSite({ accounts: existingAccounts });
    this.#recordedSite = site;
    this.#recordedStreams = streamsOfSite(site);
    this.names = new AccountNames(site.accounts);
  }

  /** Throws what the survey throws, and the store's errors. */
  static async find(repository: Repository, source: SiteSource, signal?: AbortSignal): Promise<SiteAccounts> {
    const survey = await source.survey(signal);
    return new SiteAccounts(repository, source, survey, await nextSite(repository, survey), signal);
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

  /** Runs `work` in each account that needs a backup, and reconciles the results with the survey. */
  async visit<Result extends AccountWork>(
    lastEntries: ReadonlyMap<string, StreamEntry>,
    selection: BackupSelection,
    work: (account: NamedSession) => Promise<Result>,
    { concurrency = accountConcurrency, includeVanished = false }: VisitOptions & { concurrency?: number } = {},
  ): Promise<Visited<Result>> {
    const listedAccounts = new Set<string>();
    const backupsByAccount = Map.groupBy(lastEntries.values(), ({ account }) => account);
    const shouldExist = includeVanished ? () => true : await this.#readExpectedStreams([...lastEntries.values()]);
    const selectedStreams = this.#accountsToOpen(backupsByAccount, selection, shouldExist);
    const accounts = [...selectedStreams.keys()];
    const { done, failed: accountErrors } = await inEachAccount(
      { signal: this.#signal },
      { accounts, concurrency },
      async (account) => {
        await using session = await this.#open(account);
        const result = await work({ session, account });
        listedAccounts.add(account);
        return result;
      },
    );

    const failedAccounts = [...this.#surveyGaps(), ...this.#findMisnamedAccounts(selection)];
    const vanished: StreamEntry[] = [];
    for (const { account, error } of accountErrors) {
      if (!includeVanished && this.#hasLostAllStreams(account, error)) {
        const backups = (backupsByAccount.get(account) ?? []).filter((stream) => isInShard(stream, selection.shard));
        const removal = !this.#exists(account) && { unreachable: this.#describeRemoval(account, backupsByAccount) };
        vanished.push(...backups.map((entry) => ({ ...entry, ...removal })));
      } else {
        failedAccounts.push({
          account,
          error: this.#describeFailure(account, selectedStreams.get(account) ?? [], error),
        });
      }
    }
    failedAccounts.sort((a, b) => (this.names.nameOf(a.account) < this.names.nameOf(b.account) ? -1 : 1));
    const emptiedAccounts = [...new Set(vanished.map(({ account }) => account))];

    const reached = new Map([...listedAccounts].map((account) => [account, []]));
    const listedStreams = done.flatMap((result) => result.present);
    const hiddenStreams = await this.#findHiddenStreams(listedAccounts, listedStreams, selection);
    const streamsOfOtherAccounts = streamsIn(this.#recordedStreams).filter(
      ({ account }) => !listedAccounts.has(account),
    );
    return {
      done,
      failedAccounts,
      vanished: [...vanished, ...unreachableStreams(lastEntries, reached, selection)],
      reached,
      accounts: [...accounts, ...backupsByAccount.keys()].map((account) => ({ account })),
      goneAccounts: emptiedAccounts.filter((identity) => !this.#exists(identity)),
      present: [...listedStreams, ...hiddenStreams, ...streamsOfOtherAccounts],
      failed: hiddenStreams.map((stream) => ({ ...stream, status: "failed", error: hiddenStreamError() })),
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

  #exists(identity: string): boolean {
    return this.#existingIds.has(splitIdentity(identity).account);
  }

  /**
   * In operator mode, its successor is the account with the same name. Otherwise it is the only account without
   * backups, or the only one of those that has a stream of the same name.
   */
  #describeRemoval(
    identity: string,
    backupsByAccount: ReadonlyMap<string, readonly StreamEntry[]>,
  ): UnreachableAccount {
    const { account: removedId, domain } = splitIdentity(identity);
    const backups = backupsByAccount.get(identity) ?? [];
    const { accounts, systemAccount } = this.#recordedSite;
    const removed = accounts.find(({ id }) => id === removedId);
    const candidates = accounts
      .filter(({ id }) => this.#existingIds.has(id) && id !== systemAccount && id !== "$G")
      .map(({ id, name }) => ({ name, account: accountIdentity(id, domain) }))
      .filter(({ name, account }) => (removed?.jwt ? name === removed.name : !backupsByAccount.has(account)));
    const withSameStream = candidates.filter(({ account }) =>
      backups.some(({ stream }) => this.streamsOf(account).includes(stream)),
    );
    const successor = [candidates, withSameStream].find(({ length }) => length === 1)?.[0]?.account;
    return backups.find(({ unreachable }) => unreachable)?.unreachable ?? { cause: "removed", successor };
  }

  /** The parts of the site that the survey could not see, such as a server that did not respond. */
  #surveyGaps(): FailedAccount[] {
    return this.#survey.gaps.map(({ about, text }) => ({
      account: about,
      error: new RelightError("SITE_INCOMPLETE", text),
    }));
  }

  /** A configuration file may name an account "A@B". Without a domain, that reads as the account A in the domain B. */
  #findMisnamedAccounts(selection: BackupSelection): FailedAccount[] {
    const selects = this.#selector(selection);
    return [...this.#surveyedStreams].flatMap(([account, all]) => {
      if (this.#exists(account)) return [];
      const streams = all.filter((stream) => selects({ account, stream }));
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

  /** A deleted stream that was restored must exist again, even if no backup has seen it since. */
  async #readExpectedStreams(lastEntries: readonly StreamEntry[]): Promise<(stream: StreamEntry) => boolean> {
    if (lastEntries.every(wasPresent)) return wasPresent;
    const statusOf = await readLossStatus(this.#repository, lastEntries);
    return (stream) => statusOf(stream).isPresent;
  }

  /** The accounts to open, each with the selected streams that it is known to have. */
  #accountsToOpen(
    backupsByAccount: ReadonlyMap<string, readonly StreamEntry[]>,
    selection: BackupSelection,
    shouldExist: (stream: StreamEntry) => boolean,
  ): Map<string, string[]> {
    const recordedIds = new Set(this.#recordedSite.accounts.map(({ id }) => id));
    const activeIdentities = this.#recordedSite.accounts.flatMap((account) =>
      isDeletedAccount(account) ? [] : account.domains.map(({ domain }) => accountIdentity(account.id, domain)),
    );
    const selects = this.#selector(selection);
    const selectedStreams = new Map<string, string[]>();
    for (const account of new Set([...activeIdentities, ...backupsByAccount.keys()])) {
      if (!recordedIds.has(splitIdentity(account).account)) continue;
      const backedUp = (backupsByAccount.get(account) ?? []).filter(shouldExist).map(({ stream }) => stream);
      const streams = [...new Set([...this.streamsOf(account), ...backedUp])].filter((stream) =>
        selects({ account, stream }),
      );
      const isExcluded = !isSelected({ account, stream: "*" }, { exclude: selection.exclude });
      const mayHaveUnseenStreams = !this.#isFullySurveyed(account) && activeIdentities.includes(account) && !isExcluded;
      // Every run notices the streams that are gone, selected or not.
      const backedUpInShard = backedUp.filter((stream) => isInShard({ account, stream }, selection.shard));
      const hasMissingStreams = this.#isAnyStreamGone(account, backedUpInShard);
      if (streams.length > 0 || mayHaveUnseenStreams || hasMissingStreams) selectedStreams.set(account, streams.sort());
    }
    return selectedStreams;
  }

  #selector(selection: BackupSelection): (stream: Named) => boolean {
    return streamSelector(selection, streamsIn(this.#surveyedStreams));
  }

  /** Whether all servers that may hold streams of the account have answered. */
  #isFullySurveyed(identity: string): boolean {
    const { account, domain } = splitIdentity(identity);
    const { gaps, servers } = this.#survey;
    // The leaf node of a deleted account never answers again.
    if (this.#deletedIds.has(account)) return gaps.length === 0;
    return gaps.length === 0 && servers.some((server) => server.jetstream !== null && server.domain === domain);
  }

  #isAnyStreamGone(identity: string, streams: readonly string[]): boolean {
    const surveyed = new Set(this.#surveyedStreams.get(identity));
    return this.#isFullySurveyed(identity) && streams.some((stream) => !surveyed.has(stream));
  }

  /** A deleted account rejects every login, so only the survey can show that its streams are gone. */
  #hasLostAllStreams(identity: string, accountError: RelightError): boolean {
    // Servers without a meta leader may not have loaded the account's streams, so they prove nothing.
    if (accountError.code === "STREAM_OFFLINE") return false;
    return this.#isFullySurveyed(identity) && !this.#surveyedStreams.has(identity);
  }

  #describeFailure(identity: string, streams: readonly string[], error: RelightError): RelightError {
    const { domain } = splitIdentity(identity);
    const isCutOff =
      isRelightError(error, "JETSTREAM_UNAVAILABLE", "TIMEOUT") &&
      !this.#surveyedStreams.has(identity) &&
      domain !== null;
    const reason = isCutOff ? `JetStream domain ${domain} did not respond` : error.message;
    const prefix = `failed to back up ${countText(streams.length, "stream")} (${shortNameList(streams)}). Cause: `;
    return new RelightError(error.code, `${streams.length > 0 ? prefix : ""}${reason}`, {
      cause: error,
      hint: isCutOff ? cutOffHint(domain) : error.hint,
      context: { ...error.context, streams, reason },
    });
  }

  /** Selected streams that their account did not list, although the system account saw them before and after. */
  async #findHiddenStreams(
    listedAccounts: ReadonlySet<string>,
    present: readonly Named[],
    selection: BackupSelection,
  ): Promise<Named[]> {
    const presentKeys = new Set(present.map(keyOf));
    const lacking = streamsIn(this.#surveyedStreams)
      .filter((stream) => listedAccounts.has(stream.account) && !presentKeys.has(keyOf(stream)))
      .filter(this.#selector(selection));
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
