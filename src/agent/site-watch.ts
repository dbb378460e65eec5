import { isDeepStrictEqual } from "node:util";
import type { FailedAccount } from "../backup/repository/backup-to-repository.ts";
import { asRelightError, isRelightError, type RelightError } from "../errors.ts";
import { connectSite } from "../jetstream/accounts/connect-accounts.ts";
import type { SiteSurvey } from "../jetstream/accounts/site.ts";
import type { SiteAccess } from "../jetstream/accounts/site-access.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import {
  accountsWithStreams,
  coveredAccounts,
  type SiteFacts,
  siteFactsOf,
  storedAccounts,
  wholeSite,
} from "../maintenance/overview/site-facts.ts";
import { presentStreams } from "../repository/losses/loss-status.ts";
import { ifWritable } from "../repository/reports/reports.ts";
import { coverage } from "../repository/reports/targets.ts";
import { writeSiteRecord } from "../repository/sites/site-records.ts";
import { shortNameList } from "../text/text.ts";
import type { AgentAccount } from "./agent-accounts.ts";
import { agentLogins } from "./agent-logins.ts";
import type { JobContext } from "./job-context.ts";
import { isLeafOutage } from "./leaf-outages.ts";
import { withIdentities } from "./named-targets.ts";
import { isOutage, lastingMs, nextFaults } from "./site-faults.ts";
import type { RoundSite } from "./site-round.ts";

/** Without `all_accounts`, no backup needs the survey, which asks every server for every stream. */
const surveyMs = 60_000;

/** Asks the system account which accounts there are. With `all_accounts`, it gives the agent those with streams. */
export class SiteWatch implements RoundSite, AsyncDisposable {
  readonly #context: JobContext;
  readonly #isWhole: boolean;
  #access: SiteAccess | undefined;
  #survey: SiteSurvey | undefined;
  #facts: SiteFacts | undefined;
  #surveyedAt = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> | undefined;
  #said = "";
  /** Why the last survey failed. */
  #failure: RelightError | undefined;
  /** When the last backup of all accounts began; RFC 3339. */
  triedAt: string | undefined;
  /** When to look whether a fault has passed, by `clock.monotonic()`. */
  looksAgainAt = Number.POSITIVE_INFINITY;

  constructor(context: JobContext) {
    this.#context = context;
    this.#isWhole = context.settings.site?.allAccounts === true;
  }

  /** Surveys the site, unless it has just done that. Throws what the repository throws, and CANCELLED. */
  async look(): Promise<void> {
    if (!this.#isWhole && this.#context.clock.monotonic() - this.#surveyedAt < surveyMs) return;
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    });
    await this.#looking;
  }

  /** Looks at the site, and returns the accounts for a backup: those that are due, and new ones. Throws like `look`. */
  async begin(due: readonly AgentAccount[]): Promise<readonly AgentAccount[]> {
    const { accounts, view } = this.#context;
    const began = view.now.toISOString();
    this.looksAgainAt = Number.POSITIVE_INFINITY;
    await this.look();
    this.triedAt = began;
    if (!isOutage(this.#failure)) return accounts.all.filter((one) => due.includes(one) || one.triedAt === undefined);
    // One failure stands for all accounts, which would each fail in the same way.
    for (const one of accounts.all) one.triedAt = began;
    return [];
  }

  get failed(): readonly FailedAccount[] {
    return this.#failure ? [{ account: wholeSite, error: this.#failure }] : [];
  }

  get surveyed(): RoundSite["surveyed"] {
    const access = this.#access;
    const survey = this.#survey;
    return access && survey && !this.#failure ? { access, survey } : undefined;
  }

  readonly streamsOf = (account: string): readonly string[] | undefined =>
    this.#facts?.identities.find(({ identity }) => identity === account)?.streams;

  /** Writes down what cannot be read or seen. `tried`: the accounts of this backup. Throws what the repository throws. */
  async noteFaults(tried: readonly AgentAccount[], failed: readonly FailedAccount[]): Promise<void> {
    const { repository, view, accounts } = this.#context;
    const before = view.facts.newest["site-faults"]?.content.faults ?? [];
    const untried = accounts.all.filter((one) => !tried.includes(one)).map(({ name }) => name);
    const leafOutages = failed
      .filter((one) => isLeafOutage(view.facts, one, this.#survey))
      .map(({ account }) => account);
    const found = { gaps: this.#survey?.gaps ?? [], failure: this.#failure, failed, untried, leafOutages };
    const faults = nextFaults(before, found, view.now);
    // Backups may be hours apart, and neither the alarm nor the page should wait for the next one.
    if (faults.some(({ isLasting }) => !isLasting)) this.looksAgainAt = this.#context.clock.monotonic() + lastingMs;
    if (isDeepStrictEqual(faults, before)) return;
    await ifWritable(reportOf(repository, "site-faults", { faults }));
  }

  async #look(): Promise<void> {
    const { repository, view, report, signal } = this.#context;
    const before = this.#survey;
    try {
      this.#survey = await this.#ask();
      this.#failure = undefined;
    } catch (error) {
      signal.throwIfAborted();
      this.#failure = asRelightError(error);
    }
    this.#surveyedAt = this.#context.clock.monotonic();
    const { message = "", hint } = this.#failure ?? {};
    // With all accounts, the backup says it.
    if (!this.#isWhole && message !== "" && message !== this.#said) {
      report("warning", `failed to check other accounts for streams: ${message}`, hint);
    }
    this.#said = message;
    if (this.#failure || this.#survey === undefined) return;
    if (!this.#facts || !view.facts.site || !isDeepStrictEqual(this.#survey, before)) {
      const survey = this.#survey;
      // The next look must try again if the record cannot be written.
      this.#survey = before;
      this.#facts = siteFactsOf(
        await writeSiteRecord(repository, survey, view.now),
        accountsWithStreams(view.facts.streams),
      );
      this.#survey = survey;
      await view.refresh({ force: true });
    }
    if (this.#isWhole) await this.#keepAccounts(this.#facts);
  }

  async #ask(): Promise<SiteSurvey> {
    const { signal } = this.#context;
    // The client hides a dead server while it reconnects. A new connection fails with the real cause.
    const survey = await this.#access?.survey(signal).catch((error: unknown) => {
      if (!isRelightError(error) || signal.aborted) throw error;
    });
    if (survey) return survey;
    const fresh = await connectSite(this.#context, agentLogins(this.#context.settings, { asSite: true }));
    await this.#access?.[Symbol.asyncDispose]();
    this.#access = fresh;
    return await fresh.survey(signal);
  }

  /** An account is kept if it has streams that are backed up, or had them at its last backup. */
  async #keepAccounts(site: SiteFacts): Promise<void> {
    const { settings, view, accounts, report } = this.#context;
    const targets = withIdentities(settings.targets, site);
    const isCovered = coverage(targets);
    const wanted = new Set([
      ...coveredAccounts(site, targets),
      ...storedAccounts(site, presentStreams(view.facts).filter(isCovered)),
    ]);
    const what = accounts.all.length > 0 ? "discovered new accounts" : "discovered accounts";
    const added = await accounts.follow(this.#access as SiteAccess, wanted);
    const names = added.map((account) => site.names.nameOf(account)).sort();
    if (names.length > 0) report("settings", `${what}: ${shortNameList(names)}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#looking?.catch(() => {});
    await this.#access?.[Symbol.asyncDispose]();
  }
}
