import type { NatsConnection } from "@nats-io/nats-core";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import type { ObserveOptions } from "../observe/observe-cluster.ts";

/** Connections to one cluster. At least one of `session` and `system` is present. */
export interface ClusterSession extends AsyncDisposable {
  /** The session of the ordinary account. */
  readonly session: Session | undefined;
  /** The API of `session`. */
  readonly account: JetStreamApi | undefined;
  /** Further accounts. */
  readonly others: readonly Session[];
  /** The system account, which can query the servers themselves. */
  readonly system: NatsConnection | undefined;
}

/** The connections in the form that {@link observeCluster} takes. */
export function observersOf({
  account,
  others,
  system,
}: ClusterSession): Pick<ObserveOptions, "account" | "others" | "system"> {
  return { account, others: others.map(({ api }) => api), system };
}
