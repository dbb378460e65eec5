// Runs the steps of a cluster recovery against scripted server responses.
import type { NatsConnection } from "@nats-io/nats-core";
import type { StepContext } from "../../src/cluster/apply/steps/step-context.ts";
import type { PlanStep, StepKind } from "../../src/cluster/plan/cluster-plan.ts";
import { makeStep, type StepDraft, verifications } from "../../src/cluster/plan/make-step.ts";
import { viewOf } from "../../src/cluster/plan/view.ts";
import type { PendingRestore } from "../../src/cluster/state/ledger.ts";
import { type GivenUpStream, pendingBackup } from "../../src/cluster/state/pending-restores.ts";
import { type ErrorCode, RelightError } from "../../src/errors.ts";
import { JetStreamApi } from "../../src/jetstream/jetstream-api.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { backup, before, type Situation, sketchRequest, three } from "./sketch-situation.ts";
import { SleeplessClock } from "./test-clock.ts";

type Body = Record<string, unknown> | undefined;

/** The real API client on a connection whose responses the test provides. */
export class ScriptedConnection {
  /** By subject prefix, without "$JS.API.". Other requests get an empty response. */
  readonly handlers: Record<string, (body: Body) => unknown> = {};
  /** The requests that can change something, in order. */
  readonly writes: [subject: string, body: Body][] = [];
  /** The servers that respond to a ping. */
  respondingServers: readonly string[] = ["n1", "n2"];
  isClosed = false;

  readonly connection = {
    info: { version: "2.15.1", jetstream: true, cluster: "C", max_payload: 1 << 20 },
    isClosed: () => this.isClosed,
    request: async (subject: string, payload: string) => {
      const text = JSON.stringify((await this.#handle(subject, payload)) ?? {});
      return { data: Buffer.from(text), string: () => text };
    },
    requestMany: async (subject: string, payload: string) => {
      const pongs = this.respondingServers.map((name) => ({ server: { name, id: name } }));
      const replies = subject.endsWith(".PING") ? pongs : (this.#handle(subject, payload) as readonly unknown[]);
      return replies.map((reply) => ({ json: () => reply }));
    },
  } as unknown as NatsConnection;

  readonly session = { api: new JetStreamApi(this.connection), apiOptions: {} } as Session;

  get subjects(): readonly string[] {
    return this.writes.map(([subject]) => subject);
  }

  #handle(fullSubject: string, payload: string): unknown {
    const subject = fullSubject.replace("$JS.API.", "");
    const body = payload === "" ? undefined : JSON.parse(payload);
    if (!/\b(INFO|LIST|NAMES|GET|STATZ)\b/.test(subject)) this.writes.push([subject, body]);
    return Object.entries(this.handlers).find(([prefix]) => subject.startsWith(prefix))?.[1](body);
  }
}

/** A handler or method that fails. `errCode` is the server's `err_code`. */
export const failWith = (code: ErrorCode, errCode?: number) => (): Promise<never> =>
  Promise.reject(new RelightError(code, "scripted failure", { context: { errCode } }));

/** A ready step for a stream of the account APP. */
export function streamStep(kind: StepKind, stream = "ONE", draft: Partial<StepDraft> = {}): PlanStep {
  const target = { account: "APP", stream, ...draft.target };
  return makeStep({ kind, id: `APP/${stream}`, why: "the reason", verify: verifications.person, ...draft, target });
}

/** APP/ONE loses its last replica, and will be restored from a backup of 500 messages. */
export const givenUpOne: GivenUpStream = {
  account: "APP",
  stream: "ONE",
  backup: pendingBackup(backup("ONE")),
  lacks: null,
};
export const pendingOne: PendingRestore = { since: before(5_000), because: "", ...pendingBackup(backup("ONE")) };

/** Everything that a step needs, with a ledger in memory. */
export function scriptStep(step: PlanStep, situation: Partial<Situation> = {}) {
  const server = new ScriptedConnection();
  const request = sketchRequest({ servers: three, ...situation });
  let { ledger } = request;
  const context: StepContext = {
    step,
    view: viewOf(request),
    system: server.connection,
    account: server.session,
    newBackups: "unused",
    tool: "test",
    clock: new SleeplessClock(),
    say: () => {},
    note: async (change) => {
      ledger = change(ledger);
    },
  };
  return { server, context, ledger: () => ledger };
}
