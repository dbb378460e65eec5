import type { ConsumerProgress } from "../../backup/loss/consumer-state-loss.ts";
import type { Placement } from "../../jetstream/api-types.ts";
import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import type { UnfinishedRestore } from "../../jetstream/unfinished-restore.ts";
import { isKnown, type Known, knownOr } from "./known.ts";
import type { ObservedPeer } from "./observed-server.ts";

/** A stream in one probe, from its own account (STREAM.INFO), from the servers with a replica (JSZ), or both. */
export interface ObservedStream {
  readonly account: string;
  readonly name: string;
  /** The result of STREAM.INFO. Even if that failed, the servers may have reported everything below. */
  readonly answer: StreamAnswer;
  readonly config: Known<StreamSettings>;
  /**
   * It stays the same when a peer-remove re-creates the stream empty, so it does not prove that no message was lost.
   */
  readonly created: Known<string>;
  /** null: none was reported, which is usual for an R1 stream. */
  readonly raftGroup: Known<string | null>;
  /** The effective leader; null: there is none. */
  readonly leader: Known<string | null>;
  /** Servers that claim to lead. If there is more than one, do nothing. */
  readonly claimants: readonly string[];
  /**
   * The members of the group, including the leader. More than `config.replicas` while a stream moves, fewer after a
   * loss.
   */
  readonly peers: Known<readonly ObservedPeer[]>;
  /** As the leader reports. Unknown without a leader: a follower that reports no messages proves nothing. */
  readonly state: Known<StreamCounters>;
  /**
   * Replicas that servers reported themselves. If all servers answered and this is empty, no living server has the
   * stream.
   */
  readonly replicas: Known<readonly ObservedReplica[]>;
  /**
   * A change that is under way (2.15); null: none, or an older version, which shows more peers than replicas instead.
   */
  readonly desired: DesiredGroup | null;
  readonly consumers: Known<readonly ObservedConsumer[]>;
  /** Only present if it bears the mark of a restore that has not ended. */
  readonly unfinished?: UnfinishedRestore;
  /** Only present if its messages had to be compared with the ledger, as after a restart of its servers. */
  readonly check?: Known<StreamCheck>;
}

/** What the times of a stream's messages show of those that the ledger remembers. */
export interface StreamCheck {
  /** The last sequence that the ledger remembers. */
  readonly seq: number;
  /** The highest sequence up to there that still has a remembered message; 0: none has. */
  readonly keptSeq: number;
  /** The first newer message under a remembered sequence; null: there is none. */
  readonly reused: { readonly seq: number; readonly time: string } | null;
}

export type StreamAnswer =
  /** STREAM.INFO was answered. Without a leader a follower answers. */
  | { readonly kind: "answered" }
  /** The server said that every server with a replica is offline (10118). */
  | { readonly kind: "offline"; readonly detail: string }
  /** No answer in time: unknown. */
  | { readonly kind: "timeout" }
  /** Any other error, such as no meta leader (10008). */
  | { readonly kind: "refused"; readonly detail: string }
  /** The account does not list the stream, although a server may still have a replica. */
  | { readonly kind: "not-found" }
  /** It was not asked: no credential of its account. */
  | { readonly kind: "not-asked" };

/** The settings that matter for the recovery of a stream. */
export interface StreamSettings {
  /** R: how many replicas are wanted. */
  readonly replicas: number;
  readonly storage: "file" | "memory";
  readonly retention: "limits" | "interest" | "workqueue";
  readonly placement: Placement | null;
  /** -1: no limit. */
  readonly maxBytes: number;
  /** A stream without a leader can still be read by DIRECT.GET. */
  readonly allowDirect: boolean;
  readonly sealed: boolean;
  /** The stream that this one mirrors; null: it is not a mirror. */
  readonly mirror: StreamOrigin | null;
  readonly sources: readonly StreamOrigin[];
}

export interface StreamOrigin {
  readonly name: string;
  /** API prefix of another account or domain; null: the same account. */
  readonly external: string | null;
  /** The account of this cluster that `external` leads to. Only present with a system credential. */
  readonly account?: string;
}

export interface StreamCounters {
  readonly messages: number;
  readonly bytes: number;
  readonly firstSeq: number;
  readonly lastSeq: number;
  readonly deleted: number;
  /** When the first and the last message were stored; null: there is none. Ledgers of older releases do not say. */
  readonly firstTime?: string | null;
  readonly lastTime?: string | null;
}

/** What a server reports of its own replica. */
export interface ObservedReplica {
  readonly server: string;
  readonly state: StreamCounters;
  /** Messages that the server found to be lost. It notices that only when it rebuilds its index. */
  readonly lost: number;
  /** The server that it considers the leader; null: none. */
  readonly leader: string | null;
  /** The creation time that it reports: after a restore each replica has its own. */
  readonly created?: string;
  /** Its first message is older than `max_age`. A new replica of 2.10 can keep such messages for a while. */
  readonly hasExpired?: true;
}

/** 2.15: the group that the cluster is changing to, and what it waits for. */
export interface DesiredGroup {
  readonly peers: readonly string[];
  /** meta, membership, snapshot, catchup, quorum, blocked or unavailable. */
  readonly type: string;
  readonly description: string;
}

export interface ObservedConsumer {
  readonly name: string;
  /** This and other settings are unknown if only the name of the consumer is known. */
  readonly durable: Known<boolean>;
  /** The configured number of replicas; if none is configured, that of the stream. */
  readonly replicas: Known<number>;
  /** Its configuration has `num_replicas`, so it does not scale with its stream. */
  readonly setsReplicas?: true;
  readonly storage: Known<"file" | "memory">;
  readonly ackPolicy: Known<string>;
  /** null: it has no leader and delivers nothing. */
  readonly leader: Known<string | null>;
  readonly peers: Known<readonly ObservedPeer[]>;
  /** Stream sequences. They tell where a consumer that was reset must go on. */
  readonly delivered: Known<number>;
  readonly ackFloor: Known<number>;
  readonly ackPending: Known<number>;
  /** Only for a durable consumer with a leader that can lose its position while its stream survives. */
  readonly progress?: ConsumerProgress;
  /** The cluster lists it, but no server has it. */
  readonly isNotFound?: true;
}

/** Living replicas of a stream or consumer that are behind its leader. */
export const laggards = ({ peers }: Pick<ObservedConsumer, "peers">): readonly ObservedPeer[] =>
  knownOr(peers, []).filter(({ standing }) => isKnown(standing) && !standing.offline && !isReplicaCaughtUp(standing));

/** The streams of this cluster that a stream mirrors or sources: "ORDERS" in its own account, else "ACCOUNT/ORDERS". */
export function localOrigins({ mirror, sources }: StreamSettings): readonly string[] {
  return [...(mirror ? [mirror] : []), ...sources].flatMap(({ name, external, account }) => {
    if (external === null) return name;
    return account === undefined ? [] : `${account}/${name}`;
  });
}

/** Whether the leader reports that a peer keeps up, or that it does not. Both are false if nothing is reported. */
export const isCurrent = ({ standing }: ObservedPeer): boolean => isKnown(standing) && isReplicaCaughtUp(standing);
export const isBehind = ({ standing }: ObservedPeer): boolean => isKnown(standing) && !isReplicaCaughtUp(standing);
