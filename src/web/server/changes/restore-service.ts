import { randomBytes } from "node:crypto";
import { isRelightError, RelightError } from "../../../errors.ts";
import { Flag } from "../../../hints/flag.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { Session } from "../../../jetstream/session.ts";
import { lostStreams } from "../../../maintenance/overview/lost-streams.ts";
import type { Repository } from "../../../repository/repository.ts";
import { readSites } from "../../../repository/sites/site-list.ts";
import { type ChosenBackups, selectBackups } from "../../../restore/choose/choose-backups.ts";
import { acrossSites, chooseSites, isGuarded } from "../../../restore/choose/choose-sites.ts";
import { defaultNotesDirectory } from "../../../restore/journal/pending/note-files.ts";
import { type RestoredFrom, restoreWords } from "../../../restore/journal/pending/pending-restore.ts";
import { PendingRestores } from "../../../restore/journal/pending/pending-restores.ts";
import type { Choices } from "../../../restore/plan/choices.ts";
import { lacksWantedData } from "../../../restore/plan/loss-report.ts";
import type { RestorePlan } from "../../../restore/plan/restore-plan.ts";
import { addressLines } from "../../../restore/plan/stream-address.ts";
import { type RepositoryRestore, restoreFromRepository } from "../../../restore/restore-from-repository.ts";
import type { RestoreEvent, SourcesRequest } from "../../../restore/restore-sources.ts";
import type { StreamRestoreResult } from "../../../restore/restore-streams.ts";
import { repositorySources } from "../../../source/repository-source.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import type { JobDocument, RestoreOrder, RestorePlanDocument } from "../api.ts";
import { withoutDenials } from "./denied-plans.ts";
import type { JobOrder, Jobs, RunningJob } from "./jobs.ts";
import { OpenPlans, planOutdated, type Viewer } from "./open-plans.ts";
import { foundTexts, plannedOf } from "./plan-document.ts";
import { findDeviation, hasSameLosses, limitToConfirmedKeys, type PlanEffect, planEffect } from "./plan-effects.ts";
import {
  jobTitle,
  optionFlags,
  type PlanRequest,
  requestedIfExists,
  requestedKeys,
  requestedNames,
  summarizeRequest,
  targetKeys,
  toBackupRequest,
} from "./restore-request.ts";
import { resultText, showEvent } from "./restore-steps.ts";
import type { Servers } from "./servers.ts";
import { severalResult, showResult, showStream } from "./several-streams.ts";
import { showSummary } from "./show-summary.ts";

/** A plan that can still be ordered. */
interface OpenPlan {
  readonly request: PlanRequest;
  readonly chosen: ChosenBackups;
  readonly document: RestorePlanDocument;
  /** Of the job. */
  readonly steps: readonly string[];
  readonly effects: readonly PlanEffect[];
}

/** A plan that still does what was confirmed. */
interface CheckedPlan extends OpenPlan {
  /** For the job's result. */
  readonly notes?: readonly string[];
}

/** Plans undos and restores as `relight restore --dry-run` does, and carries them out. */
export class RestoreService implements AsyncDisposable {
  readonly #repository: Repository;
  readonly #servers: Servers;
  readonly #jobs: Jobs;
  readonly #plans: OpenPlans<OpenPlan>;
  #planning: Promise<unknown> = Promise.resolve();

  constructor(repository: Repository, servers: Servers, jobs: Jobs, clock: Clock = systemClock) {
    this.#repository = repository;
    this.#servers = servers;
    this.#jobs = jobs;
    this.#plans = new OpenPlans(clock);
  }

  /** Throws what selecting and reading the stream throws. */
  async plan(request: PlanRequest, viewer: Viewer): Promise<RestorePlanDocument> {
    const planned = this.#planning.then(() => this.#plan(request, viewer));
    this.#planning = planned.catch(() => {});
    return await planned;
  }

  /** The merge of an incident's streams, one account at a time. Throws NO_STREAMS, and what {@link plan} throws. */
  async planIncident(incident: string, viewer: Viewer): Promise<RestorePlanDocument> {
    const lost = await lostStreams(this.#repository, incident);
    const [[account, keys] = ["", []], ...later] = Map.groupBy(lost, (key) => key.slice(0, key.lastIndexOf("/")));
    const [stream = "", ...others] = keys.map((key) => key.slice(account.length + 1));
    const remainingAccounts = later.map(([name]) => name);
    const plan = await this.plan(
      { account, stream, others, incident, remainingAccounts, at: null, as: null, replace: false, merge: true },
      viewer,
    );
    const rest = `This plan covers only account ${account}. The incident affects ${countText(later.length, "more account")}, so repeat the undo for each. Alternatively, the command in the alarm restores all accounts, origin streams first.`;
    return later.length === 0 ? plan : { ...plan, warnings: [rest, ...plan.warnings] };
  }

  /** Throws PLAN_OUTDATED, USAGE for a wrong confirmation, and what connecting and beginning a job throw. */
  async begin({ plan: id, confirm }: RestoreOrder, user: string, signal: AbortSignal): Promise<JobDocument> {
    const open = this.#plans.get(id, user);
    const { request, document } = open;
    if (confirm !== document.confirm) throw new RelightError("USAGE", `type "${document.confirm}" to confirm`);
    this.#jobs.requireIdle();
    const checked = await this.#recheck(open, signal);
    // Race: a job for the same streams may have begun, and even ended, during the check. It has dropped this plan.
    this.#plans.get(id, user);
    const targets = new Set(targetKeys(request));
    const dropOverlapping = (): void =>
      this.#plans.drop((other) => targetKeys(other.request).some((key) => targets.has(key)));
    const order: JobOrder = {
      user,
      kind: request.isUndo ? "undo" : "restore",
      steps: open.steps,
      command: document.command,
      what: jobTitle(request),
      // Plans that are created while the job runs describe a half-restored stream.
      work: (job, signal) => this.#restore(checked, { job, signal }).finally(dropOverlapping),
    };
    const job = this.#jobs.begin(order);
    dropOverlapping();
    return job;
  }

  /** Plans again with the same backups, against the streams as they are now. Throws PLAN_OUTDATED. */
  async #recheck(open: OpenPlan, signal: AbortSignal): Promise<CheckedPlan> {
    const { request, chosen, effects } = open;
    await using session = await this.#servers.openAccount(request.account, signal);
    const repository = await this.#towards(session, request, { signal, dryRun: true });
    const options = this.#optionsOf(request, { dryRun: true, isReadOnly: true });
    const dryRun = async (from: Pick<RepositoryRestore, "backups" | "selected">) => {
      const run = await restoreFromRepository({ signal }, session, repository, { ...from, options });
      for (const result of run.results) if (!result.plan && "error" in result) throw result.error;
      return {
        chosen: run.chosen,
        deviation: findDeviation(
          effects,
          run.results.flatMap(({ plan }) => plan ?? []),
        ),
      };
    };
    // A later loss may be only in backups that are newer than the plan.
    if (request.isUndo || request.incident) {
      const backups = toBackupRequest(request);
      const current = await dryRun({ backups, selected: await selectBackups(this.#repository, backups) });
      if (request.incident && current.deviation) throw planOutdated(current.deviation);
      if (!hasSameLosses(chosen, current.chosen))
        throw planOutdated(`the losses of ${request.stream} have changed since the plan was created`);
    }
    const { deviation } = await dryRun({ backups: chosen });
    if (deviation === undefined) return open;
    const limited = limitToConfirmedKeys(chosen, effects);
    if (!limited || (await dryRun({ backups: limited })).deviation) throw planOutdated(deviation);
    const note = "Note: entries that were first changed after the plan was created were not reverted.";
    return { ...open, chosen: limited, notes: [note] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#planning;
  }

  async #plan(request: PlanRequest, { user, signal }: Viewer): Promise<RestorePlanDocument> {
    signal.throwIfAborted();
    const { account, stream } = request;
    const keys = requestedKeys(request);
    const wanted = toBackupRequest(request);
    // A folder that has gone would look like a repository without snapshots.
    await this.#repository.checkPlace();
    const selected = await selectBackups(this.#repository, wanted);
    const repositoryOptions = await this.#repositoryOptions();
    // Call this only after connecting, which finds out the flags that lead to the account.
    const command = (): string => this.#commandOf(request, repositoryOptions);
    const about = {
      plan: randomBytes(8).toString("hex"),
      confirm: keys.length > 1 ? countText(keys.length, "stream") : (request.as ?? stream),
    };
    // A damaged record is an error, also if no server can be asked.
    await repositorySources(this.#repository, selected.states)[0]?.describe(signal);
    let chosen: ChosenBackups;
    let results: readonly StreamRestoreResult[];
    let isConnected = false;
    try {
      await using session = await this.#servers.openAccount(account, signal);
      isConnected = true;
      const repository = await this.#towards(session, request, { signal, dryRun: true });
      ({ chosen, results } = await restoreFromRepository({ signal }, session, repository, {
        backups: wanted,
        selected,
        // Everybody who sees the page may plan, and the command may run elsewhere, with other permissions.
        options: this.#optionsOf(request, { dryRun: true, isReadOnly: true }),
      }));
    } catch (error) {
      if (!isRelightError(error) || error.code === "SITE_MISMATCH" || signal.aborted) throw error;
      const what = isConnected ? "Failed to create a plan" : "Could not check the plan against a server";
      const warnings = [`${what}: ${error.message}. The command below runs its own checks.`];
      return {
        ...about,
        command: command(),
        plan: "",
        warnings,
        refusals: [],
        steps: [summarizeRequest(request)],
      };
    }
    const { results: plans, warning } = withoutDenials(results);
    const { jobSteps: steps, ...planned } = plannedOf(plans, request, chosen);
    const target = addressLines(results.flatMap(({ plan }) => plan ?? []));
    const document = { ...about, command: command(), ...planned, target, found: foundTexts(chosen) };
    // Without the ID of a plan, the page offers only the command.
    if (warning) return { ...document, plan: "", warnings: [warning, ...document.warnings] };
    if (planned.refusals.length === 0 && user !== null) {
      const effects = plans.flatMap(({ plan }) => (plan ? planEffect(plan) : []));
      this.#plans.add(document.plan, user, { chosen, request, document, steps, effects });
    }
    return document;
  }

  async #restore(
    { request, document, chosen, effects, notes: planNotes = [] }: CheckedPlan,
    { job, signal }: { readonly job: RunningJob; readonly signal: AbortSignal },
  ): Promise<string> {
    const { account, remainingAccounts = [] } = request;
    await using session = await this.#servers.openAccount(account, signal);
    const typed = [...(await this.#repositoryOptions()), ...this.#servers.connectionOptions({ account })];
    const command = (from: RestoredFrom, ifExists: string, anew: boolean): string =>
      anew ? document.command : shellCommand`relight ${restoreWords(from, true)} --if-exists ${ifExists} ${{ typed }}`;
    const notes = [...planNotes];
    if (remainingAccounts.length > 0) {
      notes.push(
        `Action required: this result covers only account ${account}. To restore ${shortNameList(remainingAccounts)}, click Undo on the Overview again.`,
      );
    }
    job.show({ target: document.target });
    const isSeveral = requestedNames(request).length > 1;
    const onEvent = (event: RestoreEvent): void => {
      if (event.kind === "unrecorded") notes.push(`Warning: ${event.warning}.`);
      if (event.kind === "result" && isSeveral) showResult(event.result, job);
      if (event.kind !== "stream") return;
      if (!isSeveral) showEvent(event.event, job);
      else if (event.event.kind === "sending") showStream(job, event.event.stream, { state: "running", note: "" });
    };
    const repository = await this.#towards(session, request, { signal });
    // Reading a large backup takes long, so a merge is checked once more right before its first change.
    const agree = async (plans: readonly RestorePlan[]): Promise<boolean> => {
      const deviation = findDeviation(effects, plans);
      if (deviation) throw planOutdated(deviation);
      return true;
    };
    const pending = await PendingRestores.open(session.api, { registry: defaultNotesDirectory(), command });
    const { results, lossReport: report } = await restoreFromRepository({ signal, onEvent }, session, repository, {
      backups: chosen,
      options: { ...this.#optionsOf(request, { safetySnapshot: true }), shared: { pending }, agree },
    });
    if (report)
      showSummary(job, report, this.#servers.repositoryOptions, () => this.#servers.connectionOptions({ account }));
    if (lacksWantedData(report)) notes.push("Action required: some data was not restored and is only in a backup.");
    if (isSeveral) return [severalResult(results), ...notes].join("\n");
    const [result] = results;
    if (result?.status === "skipped") return [`${request.stream} was not changed.`, ...notes].join("\n");
    if (result?.status !== "restored") {
      throw result && "error" in result ? result.error : new RelightError("INTERNAL", "nothing was restored");
    }
    return [resultText(result.done), ...notes].join("\n");
  }

  /** The page shows one site, and changes no stream of another. Throws SITE_MISMATCH, and what `chooseSites` throws. */
  async #towards(
    session: Session,
    request: PlanRequest,
    { signal, dryRun }: { readonly signal: AbortSignal; readonly dryRun?: boolean },
  ): Promise<Repository> {
    const { site: from } = this.#repository;
    if (from === undefined) return this.#repository;
    const { repository, route } = await chooseSites({ signal }, this.#repository, session, { from, dryRun });
    if (isGuarded(route) && requestedIfExists(request))
      throw acrossSites(route, request.isUndo ? "an undo" : "this restore");
    return repository;
  }

  #optionsOf(request: PlanRequest, choices: Partial<Choices>): Omit<SourcesRequest, "sources"> {
    return {
      tool: this.#servers.tool,
      logins: this.#servers.logins,
      choices: {
        ...choices,
        ifExists: requestedIfExists(request) ?? "fail",
        as: request.as ?? undefined,
        append: request.append,
        keepOrder: request.keepOrder || undefined,
        start: request.tail ? { tail: true } : undefined,
      },
    };
  }

  /** Without `--site`, a command takes the backups of the servers' site, which may not be the one that the page shows. */
  async #repositoryOptions(): Promise<readonly string[]> {
    const { site } = this.#repository;
    const named = site && (await readSites(this.#repository)).length > 1 ? [Flag.site, site.name] : [];
    return [...named, ...this.#servers.repositoryOptions];
  }

  #commandOf(request: PlanRequest, repositoryOptions: readonly string[]): string {
    const { account, stream, at, as, isUndo, key, revision, consumer, incident } = request;
    const typed = [...optionFlags(request), ...repositoryOptions, ...this.#servers.connectionOptions({ account })];
    if (isUndo)
      return shellCommand`relight undo ${account}/${stream} --at ${at} --key ${key} --revision ${revision} --consumer ${consumer} ${{ typed }}`;
    if (incident)
      return shellCommand`relight restore latest ${account}/* --lost ${incident} --if-exists merge ${{ typed }}`;
    const ifExists = requestedIfExists(request);
    return shellCommand`relight restore latest ${requestedKeys(request)} --at ${at} --as ${as} --if-exists ${ifExists} ${{ typed }}`;
  }
}
