/** The data of one recovery trial. `planRound` makes it from a seed, and `playRound` carries it out. */
export interface Round {
  readonly seed: number;
  readonly servers: readonly string[];
  readonly streams: readonly PlannedStream[];
  readonly disasters: readonly Disaster[];
}

/**
 * A stream without tight limits, one that drops the oldest messages, a work queue, an interest stream, a key-value
 * bucket.
 */
export type StreamSort = "log" | "capped" | "queue" | "interest" | "bucket";

export interface PlannedStream {
  readonly account: string;
  readonly name: string;
  readonly sort: StreamSort;
  /** The first servers of its replicas. */
  readonly homes: readonly string[];
}

export interface Disaster {
  /** What happens before the disaster. */
  readonly before: readonly Act[];
  readonly losses: readonly Loss[];
  /** Streams that programs publish to from then until the end of the recovery, by their index in the round. */
  readonly writers: readonly number[];
  /** The commands of the operator, in order. The last one is correct and runs to its end. */
  readonly runs: readonly Run[];
  /** The value of --backups: the newest backup, or all. */
  readonly backups: "newest" | "all";
  /** The operator accepts fewer replicas instead of adding a server. */
  readonly withoutSpare: boolean;
  readonly afterwards: Afterwards;
}

/**
 * What happens after the recovery. `again`: the same command runs again. `revival`: the lost servers are started after
 * all, and then Relight runs again.
 */
export type Afterwards = "nothing" | "again" | "revival";

/** `stream`: its index in the round. */
export type Act =
  | { readonly kind: "publish"; readonly stream: number; readonly messages: number }
  /** The stream's consumers process and acknowledge the oldest messages. */
  | { readonly kind: "work"; readonly stream: number; readonly messages: number }
  | { readonly kind: "purge"; readonly stream: number }
  /** Another consumer is created. Earlier backups lack it. */
  | { readonly kind: "consume"; readonly stream: number }
  /** `relight cluster status` runs and fills the ledger. */
  | { readonly kind: "look" }
  /** Backs up every account, with `relight account backup` or in the layout of the nats CLI, which has no manifest. */
  | { readonly kind: "back-up"; readonly layout: "relight" | "nats" };

export interface Loss {
  readonly server: string;
  /** A stopped server tells the others. A killed one is reported as offline only minutes later. */
  readonly how: "killed" | "stopped";
  readonly disk: "kept" | "emptied";
  /** The server is started again before Relight runs. */
  readonly returns: boolean;
}

/** A run of `relight cluster apply`. */
export interface Run {
  readonly mistake: Mistake | null;
  /** Streams that are released by name, even if a backup or a replica has them: ACCOUNT/STREAM, or ACCOUNT/*. */
  readonly release: readonly string[];
  readonly cut: Cut | null;
}

/** The mistake in a command: no --backups, a missing directory, an unknown server, no --gone. */
export type Mistake = "no-backups" | "no-directory" | "unknown-server" | "not-gone";

/** When to end a run: this long after it has written this many lines to stderr. */
export interface Cut {
  readonly signal: "SIGKILL" | "SIGINT";
  readonly lines: number;
  readonly ms: number;
}

export const idOf = ({ account, name }: Pick<PlannedStream, "account" | "name">): string => `${account}/${name}`;
