import type { PeerHealth } from "../../jetstream/replica-lag.ts";
import type { Known } from "./known.ts";

/**
 * A server that answers, or that is only known from others: as a member of the meta group, a stream's peer, or from the
 * earlier probe.
 */
export interface ObservedServer {
  readonly name: string;
  /**
   * The Raft peer id, which is computed from the name: a renamed server is a new peer, a replacement with the same name
   * is not.
   */
  readonly peer: string;
  /**
   * Whether it answered the PING of this probe. Unknown: Relight could not ask, which says nothing about the server.
   */
  readonly answers: Known<boolean>;
  /** When it last answered in either probe; null: in neither. RFC 3339, by Relight's clock. */
  readonly lastSeen: string | null;
  /** The id of the running process; a restart gives a new one. */
  readonly id: Known<string>;
  /** When that process started, by the server's clock. Only present if the server has said so. */
  readonly startedAt?: string;
  readonly version: Known<string>;
  readonly cluster: Known<string>;
  /** null: it has none. */
  readonly domain: Known<string | null>;
  readonly tags: Known<readonly string[]>;
  /** The server's clock minus Relight's, in ms; as exact as the answer was fast. */
  readonly clockSkewMs: Known<number>;
  readonly jetstream: Known<ObservedJetStream>;
  /** The answer of /healthz. "ok" proves neither a quorum nor intact data. */
  readonly health: Known<ObservedHealthz>;
}

/** JetStream on one server. Sizes in bytes. */
export interface ObservedJetStream {
  /** False after a peer-remove, or if the storage is full or fails. All other fields are then null or 0. */
  readonly enabled: boolean;
  readonly maxStorage: number;
  readonly maxMemory: number;
  readonly usedStorage: number;
  readonly reservedStorage: number;
  /**
   * The room for a new stream's max_bytes, as the meta leader counts it: the limit minus the larger of used and
   * reserved.
   */
  readonly freeStorage: number;
  readonly haAssets: number;
  /** How many streams it has a replica of. Unknown: it did not list them, so nobody knows what it holds. */
  readonly streams: Known<number>;
  readonly consumers: number;
  /** How long acknowledged messages may be only in memory, in ms; 0: every write is synced. Not known before 2.10. */
  readonly syncIntervalMs: Known<number>;
  /** The tag prefix ("az:") of which no two replicas of a stream may share a value; null: none. */
  readonly uniqueTag: string | null;
  /** API requests that wait. Not known before 2.10. */
  readonly pendingApi: Known<number>;
}

export interface ObservedHealthz {
  readonly ok: boolean;
  readonly errors: readonly string[];
}

/** The group that decides where streams live. Without a leader nothing can be created, moved, repaired or removed. */
export interface ObservedMeta {
  /**
   * The effective leader: the one server that claims to lead AND has heard from a quorum within 10 s. null: there is
   * none. A leader that was cut off still claims to lead for up to 24 s.
   */
  readonly leader: string | null;
  /** For a person: why there is no effective leader; null: there is one. */
  readonly whyNoLeader: string | null;
  /**
   * The leader and the group size that each answering server reports. If several name themselves, there is a partition.
   */
  readonly claims: readonly MetaClaim[];
  /** As the effective leader reports, else the largest size that a server with streams reports. Dead members count. */
  readonly size: number;
  readonly quorumNeeded: number;
  /** All members, including the leader. Only the leader knows their condition. */
  readonly peers: Known<readonly ObservedPeer[]>;
  /** META.RESCUE (2.15) has lowered the quorum, for five minutes at most. */
  readonly rescue: boolean;
  /** Membership changes and other proposals that wait at the leader. Not known before 2.15. */
  readonly pending: Known<number>;
}

export interface MetaClaim {
  readonly server: string;
  /** null: it knows no leader. */
  readonly leader: string | null;
  readonly size: number;
}

/** A member of a Raft group: of the meta group, of a stream's or a consumer's. */
export interface ObservedPeer {
  /**
   * null: a ghost, which servers know only by its id ("Server name unknown at this time"). It counts for the quorum.
   */
  readonly name: string | null;
  readonly peer: string;
  /** How the group's leader sees it. The leader sees itself as current. */
  readonly standing: Known<PeerHealth>;
}
