import { asRelightError, ignoring, RelightError } from "../errors.ts";
import { otherNameText } from "../maintenance/copy/copy-sites.ts";
import { copyReport, reportOf } from "../maintenance/overview/facts.ts";
import { hasStreamRules, recordPolicy } from "../maintenance/retention/recorded-policy.ts";
import { resolveAccountNames } from "../maintenance/retention/resolve-names.ts";
import { rememberLocation } from "../repository/known-locations.ts";
import { ifWritable } from "../repository/reports/reports.ts";
import type { Repository } from "../repository/repository.ts";
import { BackupHistories } from "../repository/retention/backup-histories.ts";
import { readSites } from "../repository/sites/site-list.ts";
import { ageOf } from "../repository/snapshots/times.ts";
import { hiddenRulesWords, type Lifecycle, readLifecycle } from "../repository/store/lifecycle.ts";
import { stillDoing } from "../repository/store/refused-writes.ts";
import type { Store } from "../repository/store/store.ts";
import { countText } from "../text/text.ts";
import { dayMs } from "../time/duration.ts";
import type { CopySettings, RepositorySettings } from "./configuration/settings.ts";
import type { JobContext } from "./job-context.ts";
import { elapsedMs } from "./log-details.ts";
import { thinOut } from "./maintenance-jobs.ts";
import { reportAfterUpdate, updateCopy } from "./update-copy.ts";

/** Copies may run every few minutes, but retention and a look at the lifecycle rules are needed only once a day. */
const upkeepEveryMs = dayMs;

type CopyContext = Pick<JobContext, "repository" | "view" | "tool" | "report" | "openRepository" | "signal">;

/** Copies the backups to further repositories, and deletes there what is too old. */
export class Copies {
  readonly #context: CopyContext;
  /** Open repositories by name. They are kept, because deriving a key from a password is slow. */
  readonly #opened = new Map<string, Repository>();
  /** When this process last read the lifecycle rules of each copy; RFC 3339. */
  readonly #rulesReadAt = new Map<string, string>();
  /** The names of the copies in which this process has recorded the retention policy. */
  readonly #recorded = new Set<string>();
  /** By name, because copies can run at the same time. */
  readonly #histories = new Map<string, BackupHistories>();

  constructor(context: CopyContext) {
    this.#context = context;
  }

  /** Returns whether everything is there. Writes down what came of it. Throws what opening and copying throw. */
  async run({ name, repository: settings, policy, maxRewriteBytes }: CopySettings): Promise<boolean> {
    const { repository, view, tool, report, signal } = this.#context;
    const kind = `copy-${name}` as const;
    const place = settings.repository;
    const startedAt = view.clock.monotonic();
    const last = copyReport(view.facts.newest, { name, place });
    if (last.doneAt === null && last.failure === null) report("copy", `starting the initial copy to ${name}`);
    let { lifecycle } = last;
    try {
      const whole = await this.#open(name, settings);
      lifecycle = await this.#lifecycleOf(name, whole.store, lifecycle);
      const isThin = ageOf(last.retainedAt ?? "", view.now) < upkeepEveryMs;
      const thin = async (target: Repository | undefined) =>
        target && policy && !isThin
          ? await thinOut(target, { policy: await resolveAccountNames(repository, policy), maxRewriteBytes }, signal)
          : undefined;
      const histories = this.#histories.get(name) ?? new BackupHistories();
      this.#histories.set(name, histories);
      const copying = updateCopy(repository, whole, { name, policy, histories, tool, signal });
      // A full copy takes no snapshot, but still needs its deletions and its locks.
      const update = await copying.catch(stillDoing(async () => thin(await this.#siteIn(whole))));
      const { results, target } = update;
      if (!this.#recorded.has(name)) await this.#record(name, target, policy);
      const otherName = otherNameText(repository, target);
      if (otherName && results.length > 0) report("warning", otherName);
      const thinned = await thin(target);
      const done = await reportAfterUpdate(repository, update, last, view.now);
      const { copied, damaged } = done;
      await reportOf(repository, kind, {
        ...done,
        ...(thinned && { retainedAt: done.doneAt, lockFailure: thinned.lockFailure }),
        lifecycle,
        durationMs: elapsedMs(view.clock, startedAt),
      });
      const parts = [
        `copied ${countText(copied, "snapshot")} to ${name}`,
        thinned?.forgotten ? `; deleted ${countText(thinned.forgotten, "expired snapshot")} from the copy` : "",
        thinned?.details ?? "",
        damaged.length > 0 ? `; failed to copy ${countText(damaged.length, "snapshot")}` : "",
        thinned?.lockWarning ? `; ${thinned.lockWarning}` : "",
      ];
      report("copy", parts.join(""), undefined, {
        failed: damaged.length > 0,
        durationMs: elapsedMs(view.clock, startedAt),
        bytes: results.reduce((sum, result) => sum + (result.status === "copied" ? result.bytes : 0), 0),
      });
      return damaged.length === 0;
    } catch (thrown) {
      this.#opened.delete(name);
      const { message: text, hint } = asRelightError(thrown);
      const durationMs = elapsedMs(view.clock, startedAt);
      const failedRun = { ...last, lifecycle, copied: 0, failure: { text, hint }, durationMs };
      // Best effort: the repository itself may be what failed.
      if (!signal.aborted) await reportOf(repository, kind, failedRun).catch(() => {});
      throw thrown;
    }
  }

  /** Protects the streams with their own retention before the next copy, which may be a day away. Never throws. */
  async recordStreamRules({ name, repository: settings, policy }: CopySettings): Promise<void> {
    if (!hasStreamRules(policy)) return;
    const { report, signal } = this.#context;
    try {
      const target = await this.#siteIn(await this.#open(name, settings));
      // The first copy creates the site, and records the policy.
      if (target) await this.#record(name, target, policy);
    } catch (thrown) {
      const { message, hint } = asRelightError(thrown);
      if (!signal.aborted) report("warning", `failed to save the retention policy to copy ${name}: ${message}`, hint);
    }
  }

  /** Undefined before the first copy. */
  async #siteIn(whole: Repository): Promise<Repository | undefined> {
    const source = this.#context.repository.site;
    if (source === undefined) return whole;
    const site = (await readSites(whole)).find(({ id }) => id === source.id);
    return site && whole.ofSite(site);
  }

  async #record(name: string, target: Repository, policy: CopySettings["policy"]): Promise<void> {
    const recording = recordPolicy(target, policy);
    // Without stream rules the record serves only previews, and must not fail a copy.
    await (hasStreamRules(policy) ? recording : ifWritable(recording));
    this.#recorded.add(name);
  }

  async #open(name: string, settings: RepositorySettings): Promise<Repository> {
    const { repository, openRepository } = this.#context;
    const opened = this.#opened.get(name);
    // After a password change, the key that opened it is gone, and the settings lead to the new password.
    if (opened && (await opened.checkPlace().then(() => true, ignoring("WRONG_KEY")))) return opened;
    const whole = await openCopy(repository, settings, openRepository);
    await whole.checkPlace();
    await rememberLocation(whole.store);
    this.#opened.set(name, whole);
    return whole;
  }

  async #lifecycleOf(name: string, store: Store, last: Lifecycle | undefined): Promise<Lifecycle | undefined> {
    const { view, report } = this.#context;
    const readAt = this.#rulesReadAt.get(name);
    // An alarm should end with the first copy after somebody has removed the rule.
    if (readAt && !last?.expiry && ageOf(readAt, view.now) < upkeepEveryMs) return last;
    const found = await readLifecycle(store, last);
    this.#rulesReadAt.set(name, view.now.toISOString());
    if (found?.hiddenBecause && !readAt) report("warning", ...hiddenRulesWords(store, found.hiddenBecause));
    return found;
  }
}

/**
 * Throws what opening the repository throws, WRONG_KEY where the source's key reads no messages, and USAGE where both
 * are the same.
 */
export async function openCopy(
  source: Repository,
  settings: RepositorySettings,
  open: (settings: RepositorySettings) => Promise<Repository>,
): Promise<Repository> {
  if (!source.readsMessages) {
    throw new RelightError("WRONG_KEY", `cannot copy ${source.store.address} with a write-only key`, {
      hint: "Configure the agent with a key that has read access, or run `relight copy` on a host that has such a key.",
    });
  }
  const target = await open(settings);
  if (target.config.id !== source.config.id) return target;
  throw new RelightError("USAGE", `the copy destination ${target.store.address} is the same repository as the source`, {
    hint: "Create a separate repository with `relight init`. Do not create it by copying the files of the source repository.",
  });
}
