import type { NatsConnection } from "@nats-io/nats-core";
import type { AccountNames } from "../../jetstream/accounts/account-names.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { ObserveOptions } from "../observe/observe-cluster.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { OperatorWords } from "../plan/plan-request.ts";
import { byAccount, nameless, type Probe, type UnopenedAccount } from "../state/cluster-state.ts";
import type { RecoveryRequest } from "./recovery-request.ts";

/** Connections to one cluster. At least one of `session` and `system` is present. */
export interface ClusterSession extends AsyncDisposable {
  /** The session of the ordinary account. */
  readonly session: Session | undefined;
  /** The API of `session`. */
  readonly account: JetStreamApi | undefined;
  /** Further accounts. */
  readonly others: readonly Session[];
  /** Only with `--all-accounts`: the accounts that could not be connected to. */
  readonly unopened?: readonly UnopenedAccount[] | undefined;
  /** Only with `--all-accounts`. */
  readonly jwts?: ObserveOptions["jwts"];
  /** The system account, which can query the servers themselves. */
  readonly system: NatsConnection | undefined;
  /** Display names of the accounts, if the servers identify them by public keys. */
  readonly names?: AccountNames | undefined;
  /** Looks for accounts again, and changes `others` and `unopened`. Never call it during a probe or a recovery. */
  readonly findAccounts?: (() => Promise<void>) | undefined;
}

/** The connections in the form that {@link observeCluster} takes. */
export function observersOf({
  account,
  others,
  unopened,
  jwts,
  system,
}: ClusterSession): Pick<ObserveOptions, "account" | "others" | "unopened" | "jwts" | "system"> {
  return { account, others: others.map(({ api }) => api), unopened, jwts, system };
}

type Sessions = Pick<RecoveryRequest, "account" | "others">;

/** The session of each account, by the account names that a probe found. Sessions of unnamed accounts are not used. */
export function sessionsByAccount(probe: Probe, sessions: Sessions): ReadonlyMap<string, Session> {
  return new Map([...byAccount(probe, sessions)].filter(([name]) => name !== nameless));
}

/** The session that a step needs. A step for the whole cluster can use any. */
export function sessionOf({ target }: PlanStep, probe: Probe, sessions: Sessions): Session | undefined {
  if (target.account === null) return sessions.account;
  return sessionsByAccount(probe, sessions).get(target.account);
}

interface Decisions {
  readonly words: OperatorWords;
  readonly accept?: readonly string[] | undefined;
}

/** Replaces the account names that the operator typed with account keys. Throws USAGE for an ambiguous name. */
export function resolveDecisionAccounts(
  { words, accept = [] }: Decisions,
  { names }: ClusterSession,
): Decisions & { readonly accept: readonly string[] } {
  const resolveAll = (streams: readonly string[]): readonly string[] =>
    streams.map((stream) => names?.streamOf(stream) ?? stream);
  return {
    words: { ...words, released: resolveAll(words.released), restore: resolveAll(words.restore) },
    accept: resolveAll(accept),
  };
}
