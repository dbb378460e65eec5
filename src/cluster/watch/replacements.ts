import type { NatsConnection } from "@nats-io/nats-core";
import { asRelightError, type ErrorCode } from "../../errors.ts";
import { clockOf } from "../../system/context.ts";
import { timestamp } from "../../system/timestamp.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import { recoverCluster } from "../apply/recover-cluster.ts";
import type { LeftOver, RecoveryOutcome } from "../apply/recovery-request.ts";
import type { ClusterPlan } from "../plan/cluster-plan.ts";
import { defaultThresholds, noWords, type PlanRequest } from "../plan/plan-request.ts";
import { viewOf } from "../plan/view.ts";
import { ServerAddresses } from "./server-addresses.ts";
import type { Contacts } from "./server-contacts.ts";
import { signOfLife } from "./server-liveness.ts";
import { mayActUnattended, type Unattended } from "./unattended.ts";
import type { Proposal, WatchContext, WatchEvent, WatchRequest } from "./watch-request.ts";

/** The pause after an attempt that did not end well, in ms. */
const pauseMs = 30_000;
/** The longest total wait of an automatic recovery, in ms. */
const maxWaitMs = 120_000;
/** Errors that do not depend on the cluster's state. The watch looks again. */
const passing: ReadonlySet<ErrorCode> = new Set([
  "TIMEOUT",
  "CONNECT_FAILED",
  "CONNECTION_LOST",
  "PLAN_OUTDATED",
  "LOCKED",
]);

/** Carries out the automatic replacements of a watch, one after the other. Stops for good after one that failed. */
export class Replacements {
  readonly #request: WatchRequest;
  readonly #options: WatchContext;
  /** Steps of the replacement that was begun and has not ended. */
  #begun: ReadonlySet<string> = new Set();
  readonly #addresses = new ServerAddresses();
  #notBefore = Number.NEGATIVE_INFINITY;
  #stoodDown = false;
  readonly outcomes: RecoveryOutcome[] = [];

  constructor(request: WatchRequest, options: WatchContext) {
    this.#request = request;
    this.#options = options;
  }

  /** Called at every probe, because a server's addresses must be known before it dies. */
  async learn(system: NatsConnection | undefined): Promise<void> {
    if (this.#request.auto && system) await this.#addresses.learn(this.#options, system);
  }

  async judge(plan: ClusterPlan, planned: PlanRequest, contacts: Contacts): Promise<Unattended> {
    // The replacement has ended. A later loss is a new case.
    if (plan.outlook === "whole") this.#begun = new Set();
    const signsOfLife = this.#request.auto ? await this.#signsOfLife(plan) : new Map<string, string>();
    return mayActUnattended({ plan, view: viewOf(planned), contacts, signsOfLife, begun: this.#begun });
  }

  async #signsOfLife(plan: ClusterPlan): Promise<ReadonlyMap<string, string>> {
    const signs = new Map<string, string>();
    for (const { kind, target } of plan.steps) {
      if (kind !== "peer-remove" || target.server === null) continue;
      const sign = await signOfLife(this.#options, target.server, this.#addresses.of(target.server));
      if (sign !== null) signs.set(target.server, sign);
    }
    return signs;
  }

  /** Carries out the proposal if that is allowed. Returns null if it did not begin. */
  async actOn(
    proposal: Proposal,
    { clusterState }: PlanRequest,
    { system, session, others, unopened, jwts }: ClusterSession,
    { contacts, backups }: { readonly contacts: Contacts; readonly backups: readonly string[] },
  ): Promise<RecoveryOutcome | null> {
    const { auto, ledger, goneAfterMs, audit, tool } = this.#request;
    if (!auto || this.#stoodDown || ledger === null || !system || clusterState.earlier === null) return null;
    if (!proposal.unasked.may || clockOf(this.#options).monotonic() < this.#notBefore) return null;
    const { plan } = proposal;
    this.#say({ kind: "acting", at: timestamp(this.#options), proposal });
    this.#begun = new Set([...this.#begun, ...plan.steps.map(({ id }) => id)]);
    this.#notBefore = Number.POSITIVE_INFINITY;
    try {
      const outcome = await recoverCluster(
        {
          system,
          account: session,
          others,
          unopened,
          jwts,
          words: noWords,
          backups,
          repository: this.#request.repository,
          thresholds: { ...defaultThresholds, goneAfterMs },
          ledger,
          earlier: clusterState.earlier,
          only: this.#begun,
          forbid: (next, planned) => this.#forbid(next, planned, contacts),
          occasion: "started automatically by relight cluster watch --auto",
          maxWaitMs,
          tool,
          audit,
        },
        {
          ...this.#options,
          onEvent: (event) => this.#say({ kind: "recovery", at: timestamp(this.#options), event }),
        },
      );
      this.#ended(outcome);
      return outcome;
    } catch (error) {
      if (this.#options.signal?.aborted) throw error;
      const { code, message, hint } = asRelightError(error);
      this.#notBefore = clockOf(this.#options).monotonic() + pauseMs;
      if (passing.has(code)) this.#say({ kind: "trouble", at: timestamp(this.#options), text: message, hint });
      else this.#standDown(message);
      return null;
    }
  }

  /** Called before each step, because the rules must also hold for the present state. */
  async #forbid(plan: ClusterPlan, planned: PlanRequest, contacts: Contacts): Promise<LeftOver | null> {
    const { may, reasons } = await this.judge(plan, planned, contacts);
    if (may) return null;
    const text = `automatic recovery stopped: ${reasons.map((one) => one.text).join("; ")}`;
    return { step: null, text, hint: "To see the remaining steps, run: relight cluster plan" };
  }

  #ended(outcome: RecoveryOutcome): void {
    this.outcomes.push(outcome);
    this.#say({ kind: "acted", at: timestamp(this.#options), outcome });
    this.#notBefore = clockOf(this.#options).monotonic() + pauseMs;
    const { status, steps } = outcome;
    if (status === "recovered" || status === "whole" || steps.length === 0) this.#begun = new Set();
    const failed = outcome.failed.flatMap((id) => steps.findLast((step) => step.id === id) ?? []);
    const permanent = failed.find(({ error }) => !passing.has(error?.code as ErrorCode));
    if (status !== "failed" || (failed.length > 0 && permanent === undefined)) return;
    this.#standDown(`${permanent?.id ?? "a step"} failed`);
  }

  #standDown(reason: string): void {
    this.#stoodDown = true;
    this.#say({ kind: "stood-down", at: timestamp(this.#options), reason });
  }

  #say(event: WatchEvent): void {
    this.#options.onEvent?.(event);
  }
}
