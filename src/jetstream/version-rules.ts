import type { StreamConfig } from "./api-types.ts";
import { isAtLeast, type ServerVersion } from "./server-version.ts";

/**
 * How server versions differ in behaviour. See config-fields.ts and adapt-consumer.ts for the configuration fields and
 * values that they support. Source: nats-server tags, and the behaviour of released binaries.
 */
export interface VersionRules {
  /** The archive format that this server writes into a snapshot. */
  readonly writes: "v1" | "v2";
  /** The archive formats that it accepts in a restore. */
  readonly accepts: readonly ("v1" | "v2")[];
  /** Supports `window_size` (2.12.5, 2.14.0). It is not sent to others, as strict servers reject unknown fields. */
  readonly windowSize: boolean;
  /** Reports the result of a snapshot in a status header (2.10.12). Before that, success and failure look the same. */
  readonly endStatus: boolean;
  /** Streams in memory can be snapshot and restored (2.15). */
  readonly memorySnapshots: boolean;
  /** Reads `index.db` and tombstones (2.10). Older servers restore the deleted messages of a newer archive. */
  readonly readsDeletes: boolean;
  /**
   * A v1 archive may contain compressed message blocks (2.11.11; not 2.11.0). An encrypted store decompresses them.
   * Older servers cannot load them into an encrypted store, and no API tells whether a store is encrypted.
   */
  readonly acceptsCompressedBlocks: boolean;
  /**
   * After a restore without `index.db`, an encrypted store miscounts deleted messages, and reloads a whole block for
   * each read (measured on 2.10.26; same code in 2.11.11 and 2.12.0; not 2.12.8).
   */
  readonly needsIndexIfEncrypted: boolean;
  /** Does not load the blocks that a restored `index.db` lists, so an encrypted store leaves them in plaintext (2.10). */
  readonly trustsIndex: boolean;
  /** `first_seq` in a restored configuration empties the stream (2.10 only). */
  readonly firstSequenceEmptiesStream: boolean;
  /** Refuses subjects that do not contain the source of `republish` (2.9). */
  readonly checksRepublishSource: boolean;
  /** Supports `first_seq`. */
  readonly firstSequence: boolean;
  /**
   * Any data after the end of a v1 archive makes the final answer fail, although the stream is created (2.12.6 to
   * 2.14).
   */
  readonly failsOnTrailingBytes: boolean;
  /** A stream copies a source from its beginning again if the source's creation time has changed (2.15). */
  readonly remembersOrigins: boolean;
  /**
   * Rejects deletes and acks during a snapshot (up to 2.11.11 and 2.12.2), which desyncs the replicas of R3 streams.
   */
  readonly snapshotBlocksDeletes: boolean;
  /**
   * A server in a cluster that crashes soon after a restore replays the log of the meta group and repeats the restore
   * (up to 2.14). On 2.14.6 the stream is then empty; a 2.10.26 server was seen to stop serving. An update of the
   * stream after the restore prevents it.
   */
  readonly repeatsRestoresAfterCrash: boolean;
  /** A stream restored from a v2 archive knows the Nats-Msg-Id of its messages again (2.15.3; not 2.15.1). */
  readonly restoresDuplicateWindow: boolean;
  /** A stream can exceed its limits during a snapshot, and is cut back afterwards (2.9, as measured). */
  readonly limitsWaitForSnapshot: boolean;
  /** While it unpacks a v1 archive, the files count against the limits in addition to `max_bytes` (2.10.27, 2.11.1). */
  readonly reservesArchive: boolean;
  /** Writes a whole archive to its disk before it unpacks it, and so needs room for both (before 2.12.6). */
  readonly stagesArchive: boolean;
  /** A copy reads an interest stream through a durable consumer, and so misses nothing while it is there (2.14). */
  readonly copiesByDurable: boolean;
  /**
   * A source repeats an unanswered request for its consumer after 30 s, even if it has got another one since. It then
   * copies the same messages again (2.10; not 2.11.11).
   */
  readonly repeatsSourceRequests: boolean;
  /** A mirror tests the `Nats-Expected-*` headers of what it copies, and stops for good at one that fails (before 2.11.5). */
  readonly mirrorTestsExpectations: boolean;
  /** After a restart, an update and another restart, a standalone server reports a new creation time (before 2.14). */
  readonly resetsCreationTime: boolean;
  /**
   * A mirror that connects while it is ahead of its origin sets its last sequence back, and hides its later messages
   * (before 2.12.9). Source: nats-server server/stream.go (`setupMirrorConsumer`).
   */
  readonly corruptsMirrorAhead: boolean;
  /**
   * An update can turn a mirror into an ordinary stream (2.12). An older follower rejects it silently, and accepts no
   * publishes once it leads.
   */
  readonly promotesMirrors: boolean;
  /** The leader of a replicated mirror logs a gap in the sequences as one range (2.15). */
  readonly logsGapRanges: boolean;
  /** A replica applies such a range (2.14). An older one panics, and again at each restart. */
  readonly appliesGapRanges: boolean;
  /** A request can set a consumer to a sequence (2.14). An older replica of that consumer panics. */
  readonly resetsConsumers: boolean;
  /** An update can change a consumer's `mem_storage`, and keeps its position (up to 2.14.3). */
  readonly updatesConsumerStorage: boolean;
  /**
   * A new replica of a `last_per_subject` consumer lists the newest message of each subject, whatever its position. As the
   * leader, it delivers only those (seen on 2.10.26; same code in 2.11.11; not 2.12.8).
   */
  readonly replicasSkipSuperseded: boolean;
  /** Creates a stream although a minority of its servers is offline (2.12). */
  readonly placesOnOfflineServers: boolean;
  /** A cluster drops a restored consumer if somebody has created one of its name during the restore (2.15). */
  readonly dropsRestoredConsumers: boolean;
  /** A cluster keeps the stream of a restore that has lost its client, and never starts it (2.15). */
  readonly keepsAbandonedRestores: boolean;
  /** A stream can be restored without its subjects. 2.9 refuses the filters of its consumers then, and has no transforms. */
  readonly restoresClosed: boolean;
  /** A consumer that gets more replicas can elect a new one, which lacks its position (before 2.15). */
  readonly electsEmptyConsumers: boolean;
  /** A replicated consumer answers an ack of sequence 0, which changes nothing (seen from 2.10.26 on; 2.9 is silent). */
  readonly answersEmptyAcks: boolean;
  /** The ack of a sequence that a consumer has not delivered yet moves it past that sequence (2.10.17 to 2.10.25). */
  readonly acksMovePosition: boolean;
  /** Adding replicas often stops a copy until it has a new leader (seen from 2.10 to 2.15.0). */
  readonly scaleUpStopsCopies: boolean;
  /** A cluster accepts both a restore and a creation of one stream if they come at the same moment (before 2.12.5). */
  readonly restoresCollide: boolean;
  /** Deleting that stream blocks the meta group on its servers until they restart (before 2.11.9). */
  readonly hangsAfterCollision: boolean;
  /** Counts a Raft vote that is flagged as coming from an empty log (2.12). Older servers read it as a refusal. */
  readonly readsFlaggedVotes: boolean;
  /**
   * A new consumer whose `opt_start_seq` is beyond the stream's end starts at the next message, and keeps its configuration
   * (before 2.11, except 2.10.19 to 2.10.21).
   */
  readonly clampsStartSequence: boolean;
  /** Answers `$SYS.REQ.USER.INFO`, and can have an auth callout (2.10). */
  readonly namesUsers: boolean;
  /**
   * A single server takes a stream's missing `inactive_threshold` for 0 when `consumer_limits` change, so any consumer that
   * it would remove by itself makes it refuse the change (2.10 to 2.12.11, and 2.14.0 to 2.14.2).
   */
  readonly takesNoLimitForZero: boolean;
  /** MQTT clears a retained message by storing an empty one, and deleting that (2.12.8; not 2.11.11). */
  readonly storesClearedRetained: boolean;
  /** The `Nats-Msg-Id` of an MQTT message of QoS 2 is the sequence that it had in `$MQTT_qos2in` (seen from 2.15.2 on). */
  readonly numbersQos2Messages: boolean;
}

/** Rules that name something a server can do. Every other boolean rule names a behaviour that Relight must allow for. */
const capabilities: ReadonlySet<string> = new Set<keyof VersionRules>([
  "acceptsCompressedBlocks",
  "appliesGapRanges",
  "clampsStartSequence",
  "copiesByDurable",
  "endStatus",
  "firstSequence",
  "memorySnapshots",
  "namesUsers",
  "placesOnOfflineServers",
  "promotesMirrors",
  "readsDeletes",
  "resetsConsumers",
  "updatesConsumerStorage",
  "restoresClosed",
  "restoresDuplicateWindow",
  "windowSize",
]);

/** The rules that are safe for this version and for each of its `alternatives`. Pure. */
export function versionRules(version: ServerVersion): VersionRules {
  const rules = (version.alternatives ?? []).map(rulesOfRelease).reduce(combineRules, rulesOfRelease(version));
  if (!version.plainArchives) return rules;
  return { ...rules, accepts: ["v1"], acceptsCompressedBlocks: false, memorySnapshots: false };
}

/** The archive formats remain those of the oldest server. */
function combineRules(oldest: VersionRules, other: VersionRules): VersionRules {
  const combined: Record<string, unknown> = { ...oldest };
  for (const [rule, applies] of Object.entries(other)) {
    if (typeof applies !== "boolean") continue;
    combined[rule] = capabilities.has(rule) ? combined[rule] && applies : combined[rule] || applies;
  }
  return combined as unknown as VersionRules;
}

function rulesOfRelease(version: ServerVersion): VersionRules {
  const v2 = isAtLeast(version, 2, 15);
  const is210 = version.major === 2 && version.minor === 10;
  return {
    writes: v2 ? "v2" : "v1",
    accepts: v2 ? ["v1", "v2"] : ["v1"],
    windowSize: isAtLeast(version, 2, 12, 5),
    endStatus: isAtLeast(version, 2, 10, 12),
    memorySnapshots: v2,
    readsDeletes: isAtLeast(version, 2, 10),
    acceptsCompressedBlocks: isAtLeast(version, 2, 11, 11),
    needsIndexIfEncrypted: !isAtLeast(version, 2, 12, 8),
    trustsIndex: isAtLeast(version, 2, 10),
    checksRepublishSource: !isAtLeast(version, 2, 10),
    firstSequenceEmptiesStream: is210,
    firstSequence: isAtLeast(version, 2, 10),
    failsOnTrailingBytes: isAtLeast(version, 2, 12, 6) && !v2,
    remembersOrigins: v2,
    repeatsRestoresAfterCrash: !v2,
    restoresDuplicateWindow: isAtLeast(version, 2, 15, 3),
    limitsWaitForSnapshot: !isAtLeast(version, 2, 10),
    reservesArchive: isAtLeast(version, 2, 11, 1) || (is210 && version.patch >= 27),
    mirrorTestsExpectations: !isAtLeast(version, 2, 11, 5),
    corruptsMirrorAhead: !isAtLeast(version, 2, 12, 9),
    stagesArchive: !isAtLeast(version, 2, 12, 6),
    copiesByDurable: isAtLeast(version, 2, 14),
    repeatsSourceRequests: !isAtLeast(version, 2, 11, 11),
    resetsCreationTime: !isAtLeast(version, 2, 14),
    promotesMirrors: isAtLeast(version, 2, 12),
    logsGapRanges: v2,
    appliesGapRanges: isAtLeast(version, 2, 14),
    resetsConsumers: isAtLeast(version, 2, 14) && !version.hasUnknownMembers,
    clampsStartSequence: !isAtLeast(version, 2, 11) && !(is210 && version.patch >= 19 && version.patch <= 21),
    updatesConsumerStorage: !isAtLeast(version, 2, 14, 4),
    replicasSkipSuperseded: !isAtLeast(version, 2, 12, 8),
    placesOnOfflineServers: isAtLeast(version, 2, 12),
    dropsRestoredConsumers: v2,
    keepsAbandonedRestores: v2,
    restoresClosed: isAtLeast(version, 2, 10),
    electsEmptyConsumers: !v2,
    answersEmptyAcks: isAtLeast(version, 2, 10, 26),
    acksMovePosition: is210 && version.patch >= 17 && version.patch <= 25,
    scaleUpStopsCopies: isAtLeast(version, 2, 10) && !isAtLeast(version, 2, 15, 3),
    restoresCollide: !isAtLeast(version, 2, 12, 5),
    hangsAfterCollision: !isAtLeast(version, 2, 11, 9),
    readsFlaggedVotes: isAtLeast(version, 2, 12),
    storesClearedRetained: isAtLeast(version, 2, 12, 8),
    numbersQos2Messages: v2,
    namesUsers: isAtLeast(version, 2, 10),
    takesNoLimitForZero:
      isAtLeast(version, 2, 10) && !isAtLeast(version, 2, 14, 3) && !(version.minor === 12 && version.patch >= 12),
    snapshotBlocksDeletes:
      version.minor <= 10 ||
      (version.minor === 11 && version.patch < 12) ||
      (version.minor === 12 && version.patch < 3),
  };
}

/** Whether a server of this version can make a snapshot of the stream. */
export const hasSnapshots = (version: ServerVersion, { storage }: StreamConfig): boolean =>
  storage !== "memory" || versionRules(version).memorySnapshots;

/**
 * Whether servers before 2.15 may be in one cluster with newer ones. The two kinds do not cooperate: under a 2.15 meta
 * leader an older server never adds replicas, and an older meta leader ignores the consumers that 2.15 restores. Pure.
 */
export function mayStraddle215(version: ServerVersion): boolean {
  if (version.hasUnknownMembers) return true;
  return !isAtLeast(version, 2, 15) && (version.alternatives ?? []).some((other) => isAtLeast(other, 2, 15));
}

/**
 * Why a mirror with so many replicas cannot be filled and then become an ordinary stream; undefined if it can. A wrong
 * guess would crash a server, so every server that may get a replica must have shown its version. Pure.
 */
export function whyNoMirrorPromotion(version: ServerVersion, replicas = 1): string | undefined {
  const { promotesMirrors, logsGapRanges, appliesGapRanges } = versionRules(version);
  const hasOldServer = `the cluster still has a nats-server ${version.text}`;
  if (!promotesMirrors) return hasOldServer;
  if (replicas <= 1) return undefined;
  if (logsGapRanges && !appliesGapRanges) return hasOldServer;
  const areAllKnown = !version.hasUnknownMembers && (version.surveyedMembers ?? replicas) >= replicas;
  return areAllKnown ? undefined : "a server of the cluster is offline or did not report its version";
}
