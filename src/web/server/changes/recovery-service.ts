import { randomBytes } from "node:crypto";
import { type DecidedRecovery, recoveryCommand } from "../../../cluster/advice/advice.ts";
import { advise } from "../../../cluster/advice/advise.ts";
import { applyRecovery } from "../../../cluster/apply/apply-recovery.ts";
import { type ClusterSession, observersOf } from "../../../cluster/apply/cluster-session.ts";
import { planRecovery } from "../../../cluster/apply/plan-recovery.ts";
import type { RecoveryEvent } from "../../../cluster/apply/recovery-request.ts";
import { siteOfCluster } from "../../../cluster/apply/site-of-cluster.ts";
import { findLedgerPath } from "../../../cluster/ledger/find-ledger-path.ts";
import { readLedgerFile } from "../../../cluster/ledger/ledger-file.ts";
import { observeCluster } from "../../../cluster/observe/observe-cluster.ts";
import type { ClusterPlan } from "../../../cluster/plan/cluster-plan.ts";
import { noWords } from "../../../cluster/plan/plan-request.ts";
import { clusterStateOf } from "../../../cluster/state/cluster-state.ts";
import { emptyLedger } from "../../../cluster/state/ledger.ts";
import { RelightError } from "../../../errors.ts";
import { commandText, type SuggestedCommand, withFlags } from "../../../hints/shell-command.ts";
import type { Repository } from "../../../repository/repository.ts";
import { isEmptyReport } from "../../../restore/plan/loss-report.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import type { ClusterDocument, ClusterPicture, ClusterStep, JobDocument, RecoverOrder } from "../api.ts";
import {
  adviceDocument,
  clusterDocument,
  standaloneDocument,
  stepDocument,
  stepText,
} from "../documents/cluster-document.ts";
import { clusterPicture } from "../documents/cluster-picture.ts";
import type { Jobs, RunningJob } from "./jobs.ts";
import { planMs, type Servers } from "./servers.ts";
import { showSummary } from "./show-summary.ts";

interface OpenPlan extends DecidedRecovery {
  readonly repository: Repository;
  readonly document: ClusterDocument;
  /** When the plan expires, by the monotonic clock. */
  readonly until: number;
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
  readonly #clock: Clock;
  readonly #engine: typeof defaultEngine;
  /** The newest plan. Only this one can be carried out. */
  #open: OpenPlan | undefined;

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
    this.#clock = clock;
    this.#engine = engine;
  }

  /** Looks once, and so has something to show long before the plan. Throws what connecting throws. */
  async picture(signal: AbortSignal): Promise<ClusterPicture> {
    await using session = await this.#servers.openCluster(signal);
    const server = (session.system ?? session.account?.connection)?.info;
    if (!server?.cluster) return { servers: server ? standaloneDocument(server).servers : [] };
    const probe = await observeCluster({ ...observersOf(session), signal });
    const ledger = await readLedgerFile(await findLedgerPath(server.cluster));
    return clusterPicture(clusterStateOf(probe, null), ledger ?? emptyLedger);
  }

  /** `gone`: servers that will not come back. It looks twice, 12 s apart. Throws what `planRecovery` throws. */
  async plan(gone: readonly string[], signal: AbortSignal): Promise<ClusterDocument> {
    const words = { ...noWords, gone };
    await using session = await this.#servers.openCluster(signal);
    const server = (session.system ?? session.account?.connection)?.info;
    if (server && !server.cluster) return standaloneDocument(server);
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
    const advice = advise(facts);
    const recovery = advice?.recovery ?? { words, accept: [], plan: asked };
    const [cluster = "recover"] = clusterState.later.servers.flatMap((one) =>
      typeof one.cluster === "string" ? [one.cluster] : [],
    );
    const document: ClusterDocument = {
      ...clusterDocument({ clusterState, ledger, known: file.before, plan: recovery.plan }, this.#flags),
      ...(advice && { advice: adviceDocument(advice, (command) => this.#complete(command)) }),
      command: this.#complete(recoveryCommand("apply", recovery)),
      plan: advice?.recovery ? randomBytes(8).toString("hex") : null,
      confirm: gone.length > 0 ? gone : [cluster],
    };
    this.#open = { ...recovery, repository, document, until: this.#clock.monotonic() + planMs };
    return document;
  }

  /** The page shows one site, and its servers may be another. */
  async #repositoryOf(session: ClusterSession, signal: AbortSignal): Promise<Repository> {
    const { site } = this.#repository;
    return site ? await siteOfCluster({ signal }, this.#repository, session, undefined) : this.#repository;
  }

  /** Throws PLAN_OUTDATED, USAGE for a wrong confirmation, and what beginning a job throws. */
  async begin({ plan, confirm }: RecoverOrder, user: string): Promise<JobDocument> {
    const open = this.#open;
    if (!open || open.document.plan !== plan || this.#clock.monotonic() > open.until) {
      throw new RelightError("PLAN_OUTDATED", "the recovery plan is out of date", {
        hint: "Refresh the cluster status to get a new plan.",
      });
    }
    const { command, steps, confirm: wanted } = open.document;
    if (wanted.some((word, index) => confirm[index] !== word)) {
      throw new RelightError("USAGE", `to confirm the recovery, type: ${wanted.join(", ")}`);
    }
    const job = this.#jobs.begin({
      user,
      kind: "recovery",
      command,
      what: "Cluster recovery",
      steps: steps.map(({ text }) => text),
      work: (running, signal) => this.#recover(open, running, signal, user),
    });
    this.#open = undefined;
    return job;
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
