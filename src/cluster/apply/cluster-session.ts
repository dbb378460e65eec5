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
  /** The names that people have for the accounts, where the servers know them by keys. */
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

/** Puts the accounts' keys in the place of the names that a person typed. Throws USAGE for a name of several accounts. */
export function resolveDecisionAccounts(
  { words, accept = [] }: Decisions,
  { names }: ClusterSession,
): Decisions & { readonly accept: readonly string[] } {
  const keyed = (streams: readonly string[]): readonly string[] => streams.map((one) => names?.streamOf(one) ?? one);
  return { words: { ...words, released: keyed(words.released), restore: keyed(words.restore) }, accept: keyed(accept) };
}
