/** The servers that a history is played on. */
export interface Setting {
  readonly version: string;
  /** With three, the stream has three replicas. */
  readonly servers: 1 | 3;
}

export type Kind = "plain" | "bucket" | "objects" | "queue" | "batches";

/** What happens to one stream. It is plain data. */
export interface History {
  readonly seed: number;
  readonly number: number;
  readonly setting: Setting;
  readonly kind: Kind;
  /** Settings of the stream beyond those of its kind. */
  readonly config: Readonly<Record<string, unknown>>;
  /** The smallest and largest payload. Equal sizes keep the stream's counters from telling two histories apart. */
  readonly sizes: readonly [number, number];
  readonly steps: readonly Step[];
}

/** What an application does. The same `dice` give the same subjects and sizes, but never the same payloads. */
export type Change = { readonly dice: number } & (
  | { readonly do: "write" | "heartbeat" | "acknowledge"; readonly count: number }
  | { readonly do: "delete" | "erase"; readonly count: number; readonly which: "any" | "newest" }
  | { readonly do: "purge"; readonly what: "subject" | "oldest" | "all" }
);

export interface Backup {
  readonly do: "backup";
  /** A writer goes on during the backup. */
  readonly busy?: boolean;
  /** "cut": the connection breaks once. Only then may the backup fail. */
  readonly link?: "slow" | "cut";
  /** Into a new repository, so that everything is read. */
  readonly fresh?: boolean;
  /** The server of a cluster that the backup connects to. */
  readonly via?: string;
}

/** Who takes a stream back to a saved state. "disk": the server is killed, and its files are as they were then. */
export type Route = "relight" | "nats" | "disk";

/** kill -9 of the only server, or of the third one of a cluster. */
export interface Kill {
  readonly do: "kill";
  /** The role of that server for the stream. */
  readonly role?: "leader" | "follower";
  readonly loses?: "tail" | "index" | "block";
  /** What happens while the server is down. */
  readonly meanwhile?: readonly (Change | Backup)[];
  /** What happens as soon as it runs again, slowly, and has not caught up. */
  readonly lagging?: readonly Backup[];
}

export type Step =
  Change | Backup | Kill | { readonly do: "save" | "go-back"; readonly by: Route } | { readonly do: "create-again" };

export const nameSetting = ({ version, servers }: Setting): string => `${version} ${servers === 1 ? "single" : "R3"}`;

/** A step in one line: "kill: role follower, loses block". */
export function tellStep(step: Step): string {
  const details = Object.entries(step)
    .filter(([key, value]) => key !== "do" && key !== "dice" && value !== false && !Array.isArray(value))
    .map(([key, value]) => (value === true ? key : `${key} ${value}`));
  return details.length === 0 ? step.do : `${step.do}: ${details.join(", ")}`;
}
