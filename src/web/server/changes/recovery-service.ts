import { hash } from "node:crypto";
import { type DecidedRecovery, recoveryCommand } from "../../../cluster/advice/advice.ts";
import { advise } from "../../../cluster/advice/advise.ts";
import { adviseReplacement } from "../../../cluster/advice/advise-replacement.ts";
import { applyRecovery } from "../../../cluster/apply/apply-recovery.ts";
import type { ClusterSession } from "../../../cluster/apply/cluster-session.ts";
import { planRecovery } from "../../../cluster/apply/plan-recovery.ts";
import type { RecoveryEvent } from "../../../cluster/apply/recovery-request.ts";
import { siteOfCluster } from "../../../cluster/apply/site-of-cluster.ts";
import type { ClusterPlan } from "../../../cluster/plan/cluster-plan.ts";
import { noWords } from "../../../cluster/plan/plan-request.ts";
import { RelightError } from "../../../errors.ts";
import { commandText, type SuggestedCommand, withFlags } from "../../../hints/shell-command.ts";
import type { Repository } from "../../../repository/repository.ts";
import { isEmptyReport } from "../../../restore/plan/loss-report.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import type { ClusterDocument, ClusterStep, JobDocument, LiveClusterPicture, RecoverOrder } from "../api.ts";
import {
  adviceDocument,
  clusterDocument,
  standaloneDocument,
  stepDocument,
  stepText,
} from "../documents/cluster-document.ts";
import { ClusterProbes } from "./cluster-probes.ts";
import type { Jobs, RunningJob } from "./jobs.ts";
import { OpenPlans, planOutdated, type Viewer } from "./open-plans.ts";
import type { Servers } from "./servers.ts";
import { SharedCalls } from "./shared-calls.ts";
import { showSummary } from "./show-summary.ts";

interface OpenPlan extends DecidedRecovery {
  readonly repository: Repository;
  /** As the viewer named them. */
  readonly gone: readonly string[];
  readonly document: ClusterDocument;
}

/** `document.plan` is the ID of `runnable`, or null without one. */
interface PlanResult {
  readonly document: ClusterDocument;
  readonly runnable?: OpenPlan;
}

/** The calls that probe and change a cluster. Tests replace them. */
const defaultEngine = { planRecovery, applyRecovery };

/**
 * Plans the recovery of a cluster as `relight cluster plan` does, with the repository's backups, and carries it out.
 */
export class RecoveryService {
  readonly #repository: Repository;
  readonly #servers: Servers;
  readonly #jobs: Jobs;
  readonly #engine: typeof defaultEngine;
  readonly #probes: ClusterProbes;
  readonly #planning = new SharedCalls<PlanResult>();
  readonly #plans: OpenPlans<OpenPlan>;

  constructor(
    repository: Repository,
    servers: Servers,
    jobs: Jobs,
    clock: Clock = systemClock,
    engine = defaultEngine,
  ) {
    this.#repository = repository;
    this.#servers = servers;
    this.#jobs = jobs;
    this.#plans = new OpenPlans(clock);
    this.#engine = engine;
    this.#probes = new ClusterProbes(servers, clock);
  }

  /** One probe, so there is something to show long before the plan. Throws what connecting throws. */
  picture(signal: AbortSignal): Promise<LiveClusterPicture> {
    return this.#probes.picture(signal);
  }

  /** `gone`: servers that will not come back. It probes twice, 12 s apart. Throws what `planRecovery` throws. */
  async plan(gone: readonly string[], { user, signal }: Viewer): Promise<ClusterDocument> {
    const key = JSON.stringify([this.#probes.revision, gone]);
    const { document, runnable } = await this.#planning.run(key, signal, (shared) => this.#plan(gone, shared));
    if (runnable && document.plan !== null && user !== null) this.#plans.add(document.plan, user, runnable);
    return document;
  }

  async #plan(gone: readonly string[], signal: AbortSignal): Promise<PlanResult> {
    const words = { ...noWords, gone };
    await using session = await this.#servers.openCluster(signal);
    const server = (session.system ?? session.account?.connection)?.info;
    if (server && !server.cluster) return { document: standaloneDocument(server) };
    const repository = await this.#repositoryOf(session, signal);
    const {
      clusterState,
      ledger,
      file,
      facts,
      plan: asked,
    } = await this.#engine.planRecovery({
      repository,
      // It is closed here.
      connect: async () => ({ ...session, [Symbol.asyncDispose]: async () => {} }),
      ledger: undefined,
      backups: [],
      accept: [],
      words,
      signal,
      onWait: () => {},
      onReading: () => {},
    });
    const advice = advise(facts, adviseReplacement);
    const recovery = advice?.recovery ?? { words, accept: [], plan: asked };
    const [cluster = "recover"] = clusterState.later.servers.flatMap((one) =>
      typeof one.cluster === "string" ? [one.cluster] : [],
    );
    const document: ClusterDocument = {
      ...clusterDocument({ clusterState, ledger, known: file.before, plan: recovery.plan }, this.#flags),
      ...(advice && { advice: adviceDocument(advice, (command) => this.#complete(command), gone) }),
      command: this.#complete(recoveryCommand("apply", recovery)),
      plan: null,
      confirm: gone.length > 0 ? gone : [cluster],
    };
    if (!advice?.recovery) return { document };
    const offered = { ...document, plan: planId(recovery, document) };
    return { document: offered, runnable: { ...recovery, gone, repository, document: offered } };
  }

  /** The page shows one site, and its servers may be another. */
  async #repositoryOf(session: ClusterSession, signal: AbortSignal): Promise<Repository> {
    const { site } = this.#repository;
    return site ? await siteOfCluster({ signal }, this.#repository, session, undefined) : this.#repository;
  }

  /**
   * The job starts at once, so that everybody sees it and no other job can start during its check. Throws PLAN_OUTDATED,
   * USAGE for a wrong confirmation, and LOCKED.
   */
  begin({ plan, confirm }: RecoverOrder, user: string): JobDocument {
    const confirmed = this.#plans.get(plan, user);
    const { command, steps, confirm: wanted } = confirmed.document;
    if (wanted.some((word, index) => confirm[index] !== word)) {
      throw new RelightError("USAGE", `to confirm the recovery, type: ${wanted.join(", ")}`);
    }
    const job = this.#jobs.begin({
      user,
      kind: "recovery",
      command,
      what: "Cluster recovery",
      steps: steps.map(({ text }) => text),
      work: async (running, signal) => {
        running.show({ text: "Checking that the plan is still current. This takes about 15 s …" });
        return await this.#recover(await this.#recheck(confirmed, signal), running, signal, user);
      },
    });
    this.#plans.drop(() => true);
    return job;
  }

  /** Plans again against the cluster as it is now. Throws PLAN_OUTDATED, and what planning throws. */
  async #recheck(confirmed: OpenPlan, signal: AbortSignal): Promise<OpenPlan> {
    const { document, runnable } = await this.#plan(confirmed.gone, signal);
    if (!runnable || document.plan !== confirmed.document.plan) throw planOutdated("the recovery plan has changed");
    signal.throwIfAborted();
    return runnable;
  }

  async #recover(
    { plan, words, accept, repository }: OpenPlan,
    job: RunningJob,
    signal: AbortSignal,
    user: string,
  ): Promise<string> {
    const outcome = await this.#engine.applyRecovery(
      {
        connect: () => this.#servers.openCluster(signal),
        words,
        backups: [],
        accept,
        ledger: undefined,
        repository,
        only: new Set(plan.steps.map(({ id }) => id)),
        tool: this.#servers.tool,
        occasion: `${user} started the recovery from the web UI`,
      },
      { signal, onEvent: stepReporter(job) },
    );
    const { status, summary, left, lossReport } = outcome;
    const { repositoryOptions, connectionOptions } = this.#servers;
    if (!isEmptyReport(lossReport))
      showSummary(job, lossReport, repositoryOptions, (account = "") => connectionOptions({ account }));
    if (status !== "whole" && status !== "recovered") {
      const hint = left.map(({ text, hint }) => `${text}: ${hint}`).join(" ");
      throw new RelightError("PARTIAL", summary, { hint: hint || "Refresh the cluster status to get a new plan." });
    }
    return summary;
  }

  get #flags(): readonly string[] {
    return [...this.#servers.repositoryOptions, ...this.#servers.connectionOptions("cluster")];
  }

  #complete(command: SuggestedCommand): string {
    return commandText(withFlags(command, this.#flags));
  }
}

/**
 * A digest of what the operator agrees to, so an unchanged plan keeps its ID: the decisions, actions and losses. Waits
 * and explanations are left out, because they count seconds.
 */
function planId({ plan, words, accept }: DecidedRecovery, { advice, confirm }: ClusterDocument): string {
  const actions = plan.steps.filter(({ kind }) => kind !== "wait");
  const steps = actions.map((step) => [step.id, stepText(step), stepDocument(step).state]);
  return hash("sha256", JSON.stringify([words, accept, confirm, steps, advice?.losses, advice?.work]));
}

/** Shows the steps that were done, and then those of the present plan. */
function stepReporter(job: RunningJob): (event: RecoveryEvent) => void {
  const begun = new Map<string, ClusterStep>();
  let plan: ClusterPlan | undefined;
  const show = (text = ""): void => {
    const next = plan?.steps.filter(({ id, kind }) => !begun.has(id) && kind !== "wait") ?? [];
    job.show({ text, steps: [...begun.values(), ...next.map(stepDocument)] });
  };
  return (event) => {
    if (event.kind === "planned") {
      plan = event.plan;
      show();
    } else if (event.kind === "step-begun" || event.kind === "progress") {
      const note = event.kind === "progress" ? event.text : event.step.why;
      begun.set(event.step.id, { text: stepText(event.step), state: "running", note });
      show();
    } else if (event.kind === "step-ended") {
      const { id, state, seconds, error } = event.step;
      const note = error?.message ?? `${Math.ceil(seconds)} s`;
      begun.set(id, { text: stepText(event.step), state: state === "done" ? "done" : "failed", note });
      show();
    } else if (event.kind === "waiting") show(`Waiting: ${event.step.why}`);
    else if (event.kind === "looking") show("Checking the cluster");
    else if (event.kind === "notice") show(event.text);
    else if (event.kind === "changed") show(event.changes.join("; "));
  };
}
