import type { ClusterSession } from "../../../cluster/apply/cluster-session.ts";
import type { Logins } from "../../../jetstream/accounts/logins.ts";
import type { Session } from "../../../jetstream/session.ts";

/** How the page reaches nats-servers. */
export interface Servers {
  /** Opens a new session, which the caller disposes. Throws what connecting throws. */
  readonly openAccount: (account: string, signal: AbortSignal) => Promise<Session>;
  /** All configured users. A restore needs them for mirrors and sources in other accounts and domains. */
  readonly logins?: (() => Promise<Logins>) | undefined;
  /** Opens the connections that a recovery needs. The caller disposes of them. */
  readonly openCluster: (signal: AbortSignal) => Promise<ClusterSession>;
  /** The options of a command that lead to the same servers. They hold secrets, which `shellCommand` hides. */
  readonly connectionOptions: (to: { readonly account: string } | "cluster") => readonly string[];
  /** Those that lead to the repository: "-r", "/backups/nats". */
  readonly repositoryOptions: readonly string[];
  /** Relight's name in manifests. */
  readonly tool: string;
}

/** A plan expires after this time, because the servers may have changed. */
export const planMs = 15 * 60_000;
