import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import { isRelightError, RelightError } from "../../../errors.ts";
import type { Repository } from "../../../repository/repository.ts";
import { defaultNotesDirectory } from "../../../restore/pending/note-files.ts";
import { PendingRestores } from "../../../restore/pending/pending-restores.ts";
import type { RestoreOptions, RestorePlan, StreamRestoreEvent } from "../../../restore/plan/restore-plan.ts";
import { restoreStreams, type StreamRestoreResult } from "../../../restore/restore-streams.ts";
import { shellCommand } from "../../../shell-command.ts";
import type { StreamState } from "../../../source/choose-state.ts";
import { repositorySources } from "../../../source/repository-source.ts";
import { findStreams } from "../../../source/select-streams.ts";
import { countText } from "../../../text.ts";
import type { JobDocument, RestoreOrder, RestorePlanDocument, RestoreRequest } from "../api.ts";
import type { JobOrder, Jobs, RunningJob } from "./jobs.ts";
import type { Servers } from "./servers.ts";

/** A plan that can still be ordered. */
interface OpenPlan {
  readonly request: RestoreRequest;
  readonly document: RestorePlanDocument;
  readonly states: readonly StreamState[];
  /** By `performance.now()`. */
  readonly until: number;
}

/** A plan expires after this time, because the servers may have changed. */
const planMs = 15 * 60_000;

/** Plans restores as `relight restore --dry-run` does, and carries them out. */
export class RestoreService implements AsyncDisposable {
  readonly #repository: Repository;
  readonly #servers: Servers;
  readonly #jobs: Jobs;
  /** The newest plan. Only this one can be carried out. */
  #open: OpenPlan | undefined;
  #planning: Promise<unknown> = Promise.resolve();

  constructor(repository: Repository, servers: Servers, jobs: Jobs) {
    this.#repository = repository;
    this.#servers = servers;
    this.#jobs = jobs;
  }

  /** Throws what selecting and reading the stream throws. */
  async plan(request: RestoreRequest, signal: AbortSignal): Promise<RestorePlanDocument> {
    const planned = this.#planning.then(() => this.#plan(request, signal));
    this.#planning = planned.catch(() => {});
    return await planned;
  }

  /** Throws PLAN_OUTDATED, USAGE for a wrong confirmation, and what beginning a job throws. */
  async begin({ plan, confirm }: RestoreOrder, user: string): Promise<JobDocument> {
    const open = this.#open;
    if (open?.document.plan !== plan || performance.now() > open.until) {
      throw new RelightError("PLAN_OUTDATED", "this plan is old, or there is a newer one", {
        hint: "Make the plan again.",
      });
    }
    const { request, document } = open;
    if (confirm !== document.confirm)
      throw new RelightError("USAGE", `"${document.confirm}" has to be typed to confirm it`);
    this.#open = undefined;
    const steps = [`Read the backup of ${request.stream}, and check it`, ...document.steps];
    const order: JobOrder = {
      ...{
        user,
        steps,
        command: document.command,
        what: `Restore of ${request.stream}${request.as ? ` as ${request.as}` : ""}`,
      },
      work: (job, signal) => this.#restore(open, { job, signal }),
    };
    try {
      return await this.#jobs.begin(order);
    } catch (error) {
      this.#open = open;
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#planning;
  }

  async #plan(request: RestoreRequest, signal: AbortSignal): Promise<RestorePlanDocument> {
    signal.throwIfAborted();
    const { account, stream, at } = request;
    const key = `${account}/${stream}`;
    this.#open = undefined;
    const selection = { snapshot: "latest", at: at === null ? undefined : new Date(at), streams: [key] };
    const states = await findStreams(this.#repository, selection);
    const about = {
      command: this.#commandOf(request),
      plan: randomBytes(8).toString("hex"),
      confirm: request.as ?? stream,
    };
    const sources = repositorySources(this.#repository, states);
    // A damaged record is an error, also if no server can be asked.
    await sources[0]?.describe(signal);
    let result: StreamRestoreResult | undefined;
    try {
      await using session = await this.#servers.openAccount(account, signal);
      const options = { ...optionsOf(request), sources, dryRun: true, tool: this.#servers.tool, signal };
      [result] = await restoreStreams(session, options);
    } catch (error) {
      if (!isRelightError(error) || signal.aborted) throw error;
      const warnings = [`No server was asked whether this is possible: ${error.message}. The command will check it.`];
      return {
        ...about,
        plan: "",
        warnings,
        refusals: [],
        steps: [`Restore ${key} as it was at ${at ?? "its newest backup"}`],
      };
    }
    const plan = result?.plan;
    if (!plan)
      throw result && "error" in result ? result.error : new RelightError("INTERNAL", `there is no plan for ${key}`);
    const refusals = plan.refusals.map(({ text, cure }) => ({ text, hint: cure }));
    const changes = plan.changes
      .filter((change) => !change.startsWith("renamed "))
      .map((text) => `Not as in the backup: ${text}.`);
    const warnings = [...plan.warnings, ...changes];
    const document = { ...about, refusals, warnings, steps: stepsOf(plan, account) };
    if (refusals.length === 0) {
      this.#open = { request, document, states, until: performance.now() + planMs };
    }
    return document;
  }

  async #restore(
    { request, document, states }: OpenPlan,
    { job, signal }: { readonly job: RunningJob; readonly signal: AbortSignal },
  ): Promise<string> {
    const { account } = request;
    const safetyDirectory = join(dirname(defaultNotesDirectory()), "replaced");
    await using session = await this.#servers.openAccount(account, signal);
    const command = (directory: string, ifExists: string, anew: boolean): string =>
      anew
        ? document.command
        : shellCommand`relight stream restore ${directory} --if-exists ${ifExists} ${{ typed: this.#servers.connectionOptions({ account }) }}`;
    const [result] = await restoreStreams(session, {
      sources: repositorySources(this.#repository, states),
      ...{ ...optionsOf(request), safetyDirectory, tool: this.#servers.tool, signal },
      pending: await PendingRestores.open(session.api, {
        registry: defaultNotesDirectory(),
        near: [safetyDirectory],
        command,
      }),
      onEvent: (event) => tell(event, job),
    });
    if (result?.status !== "restored") {
      throw result && "error" in result ? result.error : new RelightError("INTERNAL", "nothing was restored");
    }
    const { info, outcome, safety } = result.done;
    return [
      `${countText(info.state.messages, "message")} ${info.state.messages === 1 ? "is" : "are"} back in ${info.config.name}.`,
      ...(safety ? [`The stream that was replaced is in ${safety} on the page's host.`] : []),
      ...outcome.notes.map((note) => `Note: ${note}.`),
    ].join(" ");
  }

  #commandOf({ account, stream, at, as, replace }: RestoreRequest): string {
    const typed = [...this.#servers.repositoryOptions, ...this.#servers.connectionOptions({ account })];
    const ifExists = replace ? "replace" : undefined;
    return shellCommand`relight restore latest ${account}/${stream} --at ${at} --as ${as} --if-exists ${ifExists} ${{ typed }}`;
  }
}

const optionsOf = ({ as, replace }: RestoreRequest): RestoreOptions => ({
  ifExists: replace ? "replace" : "fail",
  ...(as === null ? {} : { as }),
});

/** What happens, in the order of `tell`. */
function stepsOf({ stream, action, config, expected }: RestorePlan, account: string): readonly string[] {
  const { messages, consumers } = expected;
  const replicas = config.num_replicas ?? 1;
  const where = `${stream}${account && ` in account ${account}`}${replicas > 1 ? `, with ${replicas} replicas` : ""}`;
  const also = consumers.length > 0 ? ` and ${countText(consumers.length, "consumer")}` : "";
  return [
    ...(action === "replace" ? [`Back up the ${stream} that is there, and delete it`] : []),
    `Create ${where}, and restore ${countText(messages, "message")}${also}`,
    "Read it back, and compare it with the backup",
  ];
}

const percent = (done: number, total: number): string => `${Math.floor((100 * done) / Math.max(1, total))} %`;

function tell(event: StreamRestoreEvent, job: RunningJob): void {
  const last = job.document.steps.length - 1;
  if (event.kind === "checking") job.step(0, percent(event.bytes, event.totalBytes));
  else if (event.kind === "safety-backup") job.step(1, event.directory);
  else if (event.kind === "sending") job.step(last - 1, percent(event.bytes, event.totalBytes));
  else if (event.kind === "finishing") job.step(last - 1, "the server builds the stream");
  else if (event.kind === "replicating") job.step(last, "the other replicas catch up");
  else if (event.kind === "put-back") job.show({ text: "The restore failed. The stream that was there is put back." });
}
