import type { PlannedRedeliveries } from "../plan/plan-redeliveries.ts";
import type { TailPlan } from "../plan/plan-tail.ts";
import type { Refusal } from "../plan/restore-plan.ts";
import type { StreamAddress } from "../plan/stream-address.ts";

/** Everything that the restore of a site would do. `--dry-run` prints it, and `restoreSite` carries it out. */
export interface SitePlan {
  /** One for each JetStream domain that gets streams. */
  readonly room: readonly DomainRoom[];
  /** In the order in which their JWTs are pushed: exporters first. */
  readonly accounts: readonly PlannedAccount[];
  readonly streams: readonly PlannedStream[];
  readonly steps: readonly SiteStep[];
  /** False: a stream is refused for lack of servers, tags or space. The limits of one account do not count. */
  readonly fits: boolean;
  /** Where the servers allow less than the old ones. */
  readonly warnings: readonly SiteWarning[];
}

export interface SiteWarning {
  /** The names of the servers. */
  readonly about: readonly string[];
  readonly text: string;
}

/** What the servers of one domain have, and what the restore needs. Bytes count every replica. */
export interface DomainRoom {
  readonly domain: string | null;
  /** The names of those with JetStream. */
  readonly servers: readonly string[];
  readonly file: { readonly needed: number; readonly free: number };
  readonly memory: { readonly needed: number; readonly free: number };
}

export interface PlannedAccount {
  /** What the backup calls it: its public key, or its name in a configuration file. */
  readonly id: string;
  /** What the site calls it. It differs from `id` with `--map-account`. */
  readonly target: string;
  readonly name: string;
  /**
   * `push`: a server lacks its JWT, or has an older one. `keep`: the site has the same one, or the account needs none.
   * `keep-newer`: the site has another one that is not older. `refuse`: the site cannot get it.
   */
  readonly action: "push" | "keep" | "keep-newer" | "refuse";
  /** Why its streams cannot be restored. */
  readonly refusal?: Refusal | undefined;
  readonly warnings: readonly string[];
}

export interface PlannedStream {
  /** "ACCOUNT/STREAM", as the repository has it. */
  readonly key: string;
  /** The account and domain that get it: "KEY" or "KEY@domain". */
  readonly account: string;
  readonly stream: string;
  /** For people: "SHOP/ORDERS". */
  readonly name: string;
  /** Where it is restored. Omitted if it is refused before its backup is read. */
  readonly target?: StreamAddress | undefined;
  /** Where its backup was taken, if that is not the target. */
  readonly source?: StreamAddress | undefined;
  /** `back`: the site has it already. `finish`: an interrupted run has left only its configuration to be set. */
  readonly action: "create" | "merge" | "back" | "finish" | "skip" | "refuse";
  readonly messages: number;
  readonly bytes: number;
  /** With `--tail`, `--first-seq` or `--after`. `messages` and `bytes` are then those of the tail. */
  readonly tail?: TailPlan | undefined;
  /** For a stream that is created: how many messages each consumer may receive again. */
  readonly redeliveries?: readonly PlannedRedeliveries[] | undefined;
  /** The moment that comes back; RFC 3339. */
  readonly asOf: string;
  /** The keys of the streams that it copies from. */
  readonly origins: readonly string[];
  readonly changes: readonly string[];
  readonly warnings: readonly string[];
  readonly refusals: readonly Refusal[];
}

/** Streams of one account and domain that are restored together. */
export interface SiteStep {
  readonly account: string;
  /** Their keys. */
  readonly streams: readonly string[];
  /** The indexes of the earlier steps that have their origins. */
  readonly after: readonly number[];
}

/** Something that a person has to do or to know afterwards. */
export interface Remainder {
  readonly code:
    | "not-restored"
    | "differs"
    | "no-backup"
    | "gone"
    | "lost"
    | "copy-waits"
    | "copy-ahead"
    | "new-users"
    | "held"
    | "warning";
  /** The names of the accounts, streams or servers. */
  readonly about: readonly string[];
  readonly text: string;
  readonly hint?: string | undefined;
}

/** Whether a refusal says that the site is too small. Pure. */
export const isLackOfRoom = ({ code }: Refusal): boolean => code.startsWith("site-");

/** Whether the backup of a stream goes to the servers. Pure. */
export const isSent = ({ action }: PlannedStream): boolean => action === "create" || action === "merge";

/** Whether a plan would change the site. Pure. */
export const isChanging = ({ accounts, streams }: SitePlan): boolean =>
  accounts.some(({ action }) => action === "push") || streams.some((one) => isSent(one) || one.action === "finish");
