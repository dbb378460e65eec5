import { isDeepStrictEqual } from "node:util";
import type { FailedAccount } from "../backup/repository/backup-to-repository.ts";
import { asRelightError, isRelightError, type RelightError } from "../errors.ts";
import type { SiteSurvey } from "../jetstream/accounts/site.ts";
import type { SiteAccess } from "../jetstream/accounts/site-access.ts";
import { reportOf } from "../maintenance/overview/facts.ts";
import {
  coveredAccounts,
  type SiteFacts,
  siteFactsOf,
  storedAccounts,
  wholeSite,
} from "../maintenance/overview/site-facts.ts";
import { ifWritable } from "../repository/reports/reports.ts";
import { coverage } from "../repository/reports/targets.ts";
import { writeSiteRecord } from "../repository/sites/site-records.ts";
import { shortNameList } from "../text/text.ts";
import { AccountLine } from "./account-line.ts";
import { openSiteAccess } from "./agent-host.ts";
import type { JobContext } from "./job-context.ts";
import { withIdentities } from "./named-targets.ts";
import { isOutage, lastingMs, nextFaults } from "./site-faults.ts";
import type { RoundSite } from "./site-round.ts";

/** Without `all accounts`, no backup needs the survey, which asks every server for every stream. */
const surveyMs = 60_000;

/** Asks the system account which accounts there are. With `all accounts`, it keeps a line for each one with streams. */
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
  /** When to look whether a fault has passed, by `performance.now()`. */
  looksAgainAt = Number.POSITIVE_INFINITY;

  constructor(context: JobContext) {
    this.#context = context;
    this.#isWhole = context.settings.site?.allAccounts === true;
  }

  /** Surveys the site, unless it has just done that. Throws what the repository throws, and CANCELLED. */
  async look(signal: AbortSignal): Promise<void> {
    if (!this.#isWhole && performance.now() - this.#surveyedAt < surveyMs) return;
    this.#looking ??= this.#look(signal).finally(() => {
      this.#looking = undefined;
    });
    await this.#looking;
  }

  /** Looks at the site, and returns the lines for a backup: those that are due, and new ones. Throws like `look`. */
  async begin(due: readonly AccountLine[], signal: AbortSignal): Promise<readonly AccountLine[]> {
    const { lines, view } = this.#context;
    const began = view.now.toISOString();
    this.looksAgainAt = Number.POSITIVE_INFINITY;
    await this.look(signal);
    this.triedAt = began;
    if (!isOutage(this.#failure)) return lines.filter((line) => due.includes(line) || line.triedAt === undefined);
    // One failure stands for all accounts, which would each fail in the same way.
    for (const line of lines) line.triedAt = began;
    return [];
  }

  get failed(): readonly FailedAccount[] {
    return this.#failure ? [{ account: wholeSite, error: this.#failure }] : [];
  }

  get surveyed(): RoundSite["surveyed"] {
    const [access, survey] = [this.#access, this.#survey];
    return access && survey && !this.#failure ? { access, survey } : undefined;
  }

  get lines(): readonly AccountLine[] {
    return this.#context.lines;
  }

  readonly streamsOf = (account: string): readonly string[] | undefined =>
    this.#facts?.identities.find(({ identity }) => identity === account)?.streams;

  /** Writes down what cannot be read or seen. `tried`: the accounts of this backup. Throws what the repository throws. */
  async noteFaults(tried: readonly AccountLine[], failed: readonly FailedAccount[]): Promise<void> {
    const { repository, view, lines } = this.#context;
    const before = view.facts.newest["site-faults"]?.content.faults ?? [];
    const untried = lines.filter((line) => !tried.includes(line)).map(({ name }) => name);
    const found = { gaps: this.#survey?.gaps ?? [], failure: this.#failure, failed, untried };
    const faults = nextFaults(before, found, view.now);
    // Backups may be hours apart, and neither the alarm nor the page should wait for the next one.
    if (faults.some(({ isLasting }) => !isLasting)) this.looksAgainAt = performance.now() + lastingMs;
    if (isDeepStrictEqual(faults, before)) return;
    await ifWritable(reportOf(repository, "site-faults", { faults }));
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { repository, view, report } = this.#context;
    const before = this.#survey;
    try {
      this.#survey = await this.#ask(signal);
      this.#failure = undefined;
    } catch (error) {
      signal.throwIfAborted();
      this.#failure = asRelightError(error);
    }
    this.#surveyedAt = performance.now();
    const { message = "", hint } = this.#failure ?? {};
    // With all accounts, the backup says it.
    if (!this.#isWhole && message !== "" && message !== this.#said) {
      report("warning", `cannot see whether other accounts have streams: ${message}`, hint);
    }
    this.#said = message;
    if (this.#failure || this.#survey === undefined) return;
    if (!this.#facts || !view.facts.site || !isDeepStrictEqual(this.#survey, before)) {
      const survey = this.#survey;
      // The next look must try again if the record cannot be written.
      this.#survey = before;
      this.#facts = siteFactsOf(await writeSiteRecord(repository, survey, view.now));
      this.#survey = survey;
      await view.refresh({ atOnce: true });
    }
    if (this.#isWhole) await this.#keepLines(this.#facts);
  }

  async #ask(signal: AbortSignal): Promise<SiteSurvey> {
    // The client hides a dead server while it reconnects. A new connection fails with the real cause.
    const survey = await this.#access?.survey(signal).catch((error: unknown) => {
      if (!isRelightError(error) || signal.aborted) throw error;
    });
    if (survey) return survey;
    const fresh = await openSiteAccess(this.#context.settings, signal);
    await this.#access?.[Symbol.asyncDispose]();
    this.#access = fresh;
    return await fresh.survey(signal);
  }

  /** An account needs a line if it has streams that are backed up, or had them at its last backup. */
  async #keepLines(site: SiteFacts): Promise<void> {
    const { settings, view, lines, report } = this.#context;
    const targets = withIdentities(settings.targets, site);
    const isCovered = coverage(targets);
    const wanted = new Set([
      ...coveredAccounts(site, targets),
      ...storedAccounts(
        site,
        view.facts.streams.filter((one) => one.vanishedAt === null && isCovered(one)),
      ),
    ]);
    const { kept = [], gone = [] } = Object.groupBy(lines, ({ name }) => (wanted.delete(name ?? "") ? "kept" : "gone"));
    const added = [...wanted].map((account) =>
      AccountLine.ofSite(account, (signal) =>
        (this.#access as SiteAccess).open(account, { purpose: "backup", signal }),
      ),
    );
    const names = [...wanted].map((account) => site.names.nameOf(account)).sort();
    if (names.length > 0)
      report("settings", `${lines.length > 0 ? "new accounts" : "accounts"}: ${shortNameList(names)}`);
    lines.splice(0, lines.length, ...kept, ...added);
    for (const line of gone) await line[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#looking?.catch(() => {});
    await this.#access?.[Symbol.asyncDispose]();
  }
}
