import type { ConsumerProgress, PositionLoss } from "../../backup/loss/consumer-state-loss.ts";
import type { LossReport } from "../../restore/plan/loss-report.ts";
import type { StreamCounters } from "./cluster-state.ts";

/**
 * What Relight remembers of a cluster between commands: plain JSON data. A dead server cannot tell which R1 streams it
 * had, and an R1 stream that was re-created empty looks healthy. Only the ledger shows either.
 */
export interface Ledger {
  readonly format: "relight-cluster-ledger";
  readonly formatVersion: 1;
  /** When it was last merged with a cluster state; null: never. */
  readonly updatedAt: string | null;
  /** Sorted by name. */
  readonly servers: readonly LedgerServer[];
  /** Sorted by account and name. */
  readonly streams: readonly LedgerStream[];
  /**
   * By key: when a stream was accepted as it is, or changed on request. What older backups have beyond that is not
   * missing.
   */
  readonly accepted?: Readonly<Record<string, string>> | undefined;
  /** The entries of `accepted` that no person gave: Relight saw that the stream was deleted on request. */
  readonly deletedOnRequest?: Readonly<Record<string, string>> | undefined;
  /** Checks that no finished run has reported yet. */
  readonly checks?: readonly ManualCheck[] | undefined;
  /** By key: what became of the data of lost streams. No finished run has reported it yet, or the stream is not back. */
  readonly unreported?: Readonly<Record<string, LossReport>> | undefined;
  /** The last report of a recovery that this ledger was written to, or has taken over. */
  readonly shared?: SharedMark | undefined;
}

/** Something that a person has to check after a step. */
export interface ManualCheck {
  /** Its id, like that of a step: "ask:flow:APP/COPY". */
  readonly step: string;
  readonly text: string;
  readonly hint: string;
}

/** Names a report in a repository. */
export interface SharedMark {
  /** The repository's id. */
  readonly repository: string;
  /** One more than that of the report before. It orders the reports, because the clocks of hosts may differ. */
  readonly revision: number;
  readonly id: string;
  /** Keys of the streams for which the report lists work. */
  readonly pending: readonly string[];
}

export interface LedgerServer {
  readonly name: string;
  readonly peer: string;
  readonly cluster: string | null;
  readonly tags: readonly string[];
  /** When it last answered Relight; null: it never did. */
  readonly lastSeen: string | null;
  /** The first probe in which it did not answer any more; null: it answers. Older ledgers do not say. */
  readonly missedAt?: string | null;
  /** When Relight removed it from the meta group; null: never. */
  readonly removedAt: string | null;
  /**
   * The process that answered last, and the first probe that saw it. A restart changes the id. null: it never answered.
   */
  readonly process?: { readonly id: string; readonly since: string } | null;
}

export interface LedgerStream {
  readonly account: string;
  readonly name: string;
  readonly created: string | null;
  /** Other creation times of the same stream, newest last: after a restore each replica has its own. */
  readonly createdToo?: readonly string[];
  readonly raftGroup: string | null;
  readonly replicas: number | null;
  readonly storage: "file" | "memory" | null;
  /** Where its replicas were when it was last seen with a leader. */
  readonly servers: readonly string[];
  /** Streams that it mirrors or sources: "ORDERS" in the same account, else "ACCOUNT/ORDERS". */
  readonly origins: readonly string[];
  /**
   * The baseline: what it held when Relight last saw it whole. It never goes back by itself; `acceptStream` resets it.
   */
  readonly counters: StreamCounters | null;
  readonly countersAt: string | null;
  readonly seenAt: string;
  readonly consumers: readonly LedgerConsumer[];
  /** Since when it has had no leader although its peers answer; null: it has one. */
  readonly leaderlessSince: string | null;
  /** Since when it has had a replica that is behind; null: it has none. */
  readonly behindSince: string | null;
  /** Since when it has been moving; null: it is not. */
  readonly movingSince: string | null;
  /** When Relight made its leader step down because of that; null: it did not. */
  readonly stepDownAt: string | null;
  /** How many replicas it had before Relight scaled it down, and must get back; null: none are pending. */
  readonly scaledFrom: number | null;
  /** When Relight deleted what was left under its name, to restore it; null: it did not. */
  readonly deletedAt: string | null;
  /**
   * When Relight saw that the stream was deleted on request, which is no loss: see `deletedStreams`. null: it was not.
   */
  readonly goneOnRequestAt?: string | null;
  /**
   * When Relight began a restore that has not ended. If that was cut off, the stream may be incomplete. null: none is
   * open.
   */
  readonly restoringAt: string | null;
  /**
   * A newer stream with messages that took the name of this one, for example because a person created it again. Both
   * are remembered until one of them is restored or accepted. null: there is none.
   */
  readonly anew?: LedgerHistory | null;
  /**
   * Creation times of the streams that it was restored from, newest last. Their backups count as backups of this
   * stream.
   */
  readonly restoredFrom?: readonly string[];
  /** The restore that is pending because Relight gave up the last replica for a backup; null: none. */
  readonly owed?: PendingRestore | null;
  /** Consumers that it had before it was restored, and that were not seen since. */
  readonly owedConsumers?: readonly PendingConsumer[] | undefined;
  /** While a loss is open, the baseline and the consumers' positions stay as they were before it. */
  readonly loss?: StreamLoss | undefined;
  /** When the last loss that has ended was found. The ledger of another host may still have it open. */
  readonly endedLossAt?: string | undefined;
}

/**
 * A stream went back, as after a power cut. Publishers soon use the lost sequences again, and then only this note shows
 * the loss. It goes when the messages are there again, the stream is restored, or a person accepts it.
 */
export interface StreamLoss {
  /** The first probe that showed it. */
  readonly foundAt: string;
  /** False: it may still prove to be a passing answer. */
  readonly isCertain: boolean;
  /** The sequences that are known to be lost. null: it is not known where they begin. */
  readonly firstSeq: number | null;
  readonly lastSeq: number;
  /** Messages that arrived between the baseline and this time may be lost too. It is the restart, if that is known. */
  readonly until: string;
  /** Consumers that were ahead of the stream. They skip new messages up to their position. */
  readonly consumers?: readonly string[] | undefined;
  /** Set if only consumers showed the loss: they had delivered `lastSeq` by this time, on the servers' clock. */
  readonly deliveredBy?: string | undefined;
}

export type PendingConsumer = Pick<LedgerConsumer, "name" | "ackFloor">;

/**
 * Noted before the last replica of a stream is given up. The cluster puts an empty stream in its place, which looks
 * whole: only this note tells that a restore is still to come. It goes when the backup was restored and verified, or
 * when everything in it is there again.
 */
export interface PendingRestore {
  readonly since: string;
  /** Why the replica was given up: "n4 was removed". */
  readonly because: string;
  /** The directory or file of the backup. */
  readonly backup: string;
  /** When the backed-up stream was created. `takenAt`: when it was backed up. */
  readonly created: string | null;
  readonly takenAt: string;
  readonly lastSeq: number;
  readonly messages: number;
  /** Backups of messages that arrived since, in order. The restore merges them in. */
  readonly meanwhile?: readonly {
    readonly backup: string;
    readonly messages: number;
    readonly lastSeq: number;
    /** The time of its first message. */
    readonly firstTime?: string;
    /** The merge that saved it rewinds consumers, so the run that finishes it does too. */
    readonly keepOrder?: true;
  }[];
  /** The last held snapshot with such messages. The notes of a merge in its repository name all of them. */
  readonly snapshot?: string;
}

/** One stream of several that had the same name, one after the other. */
export interface LedgerHistory {
  readonly created: string;
  readonly createdToo?: readonly string[];
  readonly counters: StreamCounters;
  readonly countersAt: string;
}

export interface LedgerConsumer {
  readonly name: string;
  readonly durable: boolean;
  readonly replicas: number;
  readonly servers: readonly string[];
  readonly delivered: number | null;
  readonly ackFloor: number | null;
  /** When Relight sent a step-down because it had no leader; null: it did not, or the consumer has a leader again. */
  readonly stepDownAt?: string | null | undefined;
  /** Since when a living replica has been behind the leader; null: none is. */
  readonly behindSince?: string | null | undefined;
  /** The last intact state of a consumer that can lose its position while its stream survives. */
  readonly checkpoint?: ConsumerCheckpoint | undefined;
  /** It has lost the position in `checkpoint` with its server. */
  readonly lostPosition?: { readonly kind: PositionLoss; readonly foundAt: string } | undefined;
}

export interface ConsumerCheckpoint extends ConsumerProgress {
  readonly seenAt: string;
  /** The ids of the server processes that hold the consumer. */
  readonly processes: readonly string[];
}

export const emptyLedger: Ledger = {
  format: "relight-cluster-ledger",
  formatVersion: 1,
  updatedAt: null,
  servers: [],
  streams: [],
};

/** "APP/ORDERS": how a stream is named in plans, and by the operator. */
export const streamKey = (account: string, name: string): string => `${account}/${name}`;

export function findStream(ledger: Ledger, account: string, name: string): LedgerStream | undefined {
  return ledger.streams.find((stream) => stream.account === account && stream.name === name);
}

/** The ledger with one stream changed. */
export function updateLedgerStream(
  ledger: Ledger,
  key: string,
  change: (stream: LedgerStream) => LedgerStream,
): Ledger {
  return {
    ...ledger,
    streams: ledger.streams.map((stream) => (streamKey(stream.account, stream.name) === key ? change(stream) : stream)),
  };
}

/** The ledger with more checks. One with a known id replaces the earlier one. */
export function withChecks(ledger: Ledger, checks: readonly ManualCheck[]): Ledger {
  if (checks.length === 0) return ledger;
  const all = [...(ledger.checks ?? []), ...checks];
  return { ...ledger, checks: [...new Map(all.map((check) => [check.step, check])).values()] };
}

/** The ledger with an empty entry for a stream that it does not know yet. */
export function withEntry(
  ledger: Ledger,
  { account, name, created }: { readonly account: string; readonly name: string; readonly created: string | null },
  at: string,
): Ledger {
  if (findStream(ledger, account, name) !== undefined) return ledger;
  const entry: LedgerStream = {
    account,
    name,
    created,
    raftGroup: null,
    replicas: null,
    storage: null,
    servers: [],
    origins: [],
    counters: null,
    countersAt: null,
    seenAt: at,
    consumers: [],
    leaderlessSince: null,
    behindSince: null,
    movingSince: null,
    stepDownAt: null,
    scaledFrom: null,
    deletedAt: null,
    restoringAt: null,
  };
  const key = (one: LedgerStream): string => streamKey(one.account, one.name);
  return { ...ledger, streams: [...ledger.streams, entry].sort((a, b) => (key(a) < key(b) ? -1 : 1)) };
}

/**
 * Forgets the baseline of a stream, so that the next probe sets a new one. For a stream that was restored, that was
 * deleted or emptied on purpose, or whose loss the operator accepts.
 */
export function acceptStream(ledger: Ledger, key: string, at?: string): Ledger {
  const changed = updateLedgerStream(ledger, key, withoutBaseline);
  return at === undefined ? changed : { ...changed, accepted: { ...ledger.accepted, [key]: at } };
}

/** Forgets the baseline in the entry of one stream. */
export const withoutBaseline = (stream: LedgerStream): LedgerStream => ({
  ...stream,
  created: null,
  createdToo: [],
  counters: null,
  countersAt: null,
  consumers: [],
  deletedAt: null,
  goneOnRequestAt: null,
  restoringAt: null,
  anew: null,
  restoredFrom: [],
  owed: null,
  owedConsumers: undefined,
  ...withLoss(stream, undefined),
});

/** The fields of an entry whose open loss is now this one. */
export function withLoss(
  known: LedgerStream | undefined,
  loss: StreamLoss | undefined,
): Pick<LedgerStream, "loss" | "endedLossAt"> {
  return { loss, endedLossAt: !loss && known?.loss?.isCertain ? known.loss.foundAt : known?.endedLossAt };
}
