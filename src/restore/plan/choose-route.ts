import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { consumersLostInV1, consumersLostInV2 } from "./consumer-positions.ts";
import { consumersAhead } from "./consumers-ahead.ts";
import type { Refusal, RestorePlan, RestoreSource, RestoreTarget } from "./restore-plan.ts";
import { maxBytesMeanwhile } from "./share-quota.ts";
import { benefitsFromCompression, isCompressed } from "./store-compression.ts";

/**
 * A server that rebuilds its duplicate window from a v1 archive steps through every missing sequence: too slow beyond
 * this.
 */
const largestGapForV1 = 1_000_000;

/**
 * How many missing sequences after the last message the writer records one by one: see formats/archive/v1-writer.ts.
 */
const writtenOut = 1024;

/**
 * A swap blocks publishers, and with `sync_interval: always` a server syncs each message of a v2 archive to disk. At
 * about 1 ms each, more messages than this would turn seconds of downtime into minutes or hours.
 */
const maxMessagesForV2Swap = 50_000;

/** The files with the configuration, which every v1 archive has beside its messages. */
const leastMetaBytes = 512;

/** The default duplicate window. Source: nats-server server/stream.go (`StreamDefaultDuplicatesWindow`). */
const defaultWindowNs = 120_000_000_000;

/**
 * Until when a server must reject the archived messages as duplicates, ms since 1970; undefined if that time is over.
 * Pure.
 */
export function duplicatesUntil(facts: ArchiveFacts, config: StreamConfig, now: number): number | undefined {
  const window = Number(config.duplicate_window ?? 0) || defaultWindowNs;
  const until = Date.parse(facts.lastTime ?? "") + window / 1e6;
  return now > 0 && until > now ? until : undefined;
}

/** Only a v1 archive can store the positions in the sources: see formats/archive/source-progress.ts. */
const needsSourcePositions = (config: StreamConfig, version: ServerVersion): boolean =>
  versionRules(version).remembersOrigins && (config.sources?.length ?? 0) > 0;

/** Before 2.15.3, a server rebuilds its duplicate window only from a v1 archive. */
export const v2LosesDuplicateWindow = (
  { facts, now = 0 }: RestoreSource,
  config: StreamConfig,
  version: ServerVersion,
) => !versionRules(version).restoresDuplicateWindow && duplicatesUntil(facts, config, now) !== undefined;

/** Chooses the fastest route that restores everything correctly. Pure. */
export function chooseRoute(source: RestoreSource, config: StreamConfig, target: RestoreTarget): RestorePlan["route"] {
  const { facts, isStreamed = false } = source;
  const rules = versionRules(target.version);
  const saysProgress = needsSourcePositions(config, target.version);
  if (target.version.plainArchives) return "as-v1";
  if (facts.format === "v1") {
    // The name of the stream is part of every checksum.
    if (facts.inside && facts.inside.name !== config.name) return "as-v1";
    // The safety backup of a blocked stream has other subjects inside, which a restart would bring back.
    if (facts.inside && holderOf(facts.inside).stage) return "as-v1";
    // 2.9 reads neither tombstones nor `index.db`, so deleted messages would come back.
    if (!rules.readsDeletes && (facts.resurrects > 0 || facts.lastSequenceBefore210 < facts.streamLastSequence))
      return "as-v1";
    // 2.9 does not read the last sequence of an empty stream from a record either.
    if (!rules.readsDeletes && facts.messages === 0 && facts.streamLastSequence > 0) return "as-v1";
    if (saysProgress) return "as-v1";
    // A server's snapshot has uncompressed blocks and a plaintext index. A converted archive may have no index.
    if (isCompressed(config) && !rules.needsIndexIfEncrypted) return "as-v1";
    if (consumersAhead(facts).length > 0) return "as-v1";
    if (facts.trailingZeros && rules.failsOnTrailingBytes) return "as-v1";
    // 2.9 only reads its own index. Newer servers use an archived index only if it is not newer than they are and their
    // store is not encrypted, which Relight cannot check.
    return facts.needsIndex && rules.readsDeletes ? "as-v1" : "as-is";
  }
  if (!rules.accepts.includes("v2")) return "as-v1";
  if (config.storage !== "memory" && consumersLostInV2(facts).length > 0) return "as-v1";
  // A server reserves nothing for a v2 archive beyond max_bytes.
  if (target.tight?.has(config.name) && !saysProgress) return "as-is";
  const needsV1 = saysProgress || v2LosesDuplicateWindow(source, config, target.version);
  // Clusters do not keep the creation time, and replicate in the v2 format anyway.
  const v1 =
    !target.clustered ||
    // Only v1 can be sent while it is verified: a v2 archive that breaks off leaves half a stream. But a server needs
    // room for it in addition to max_bytes.
    (isStreamed && (config.max_bytes ?? -1) <= 0) ||
    needsV1;
  const fits = config.storage !== "memory" && v1;
  return fits && facts.largestGap <= largestGapForV1 ? "as-v1" : "as-is";
}

/**
 * Whether to send a compressed stream as v2, although v1 is faster. An encrypted store decompresses the blocks of a v1
 * archive, but compresses the messages of a v2 archive. `isSwap`: a replacement or a merge. Pure.
 *
 * Some obstacles are known only once the messages have been read. A v2 archive is always verified before it is sent, and
 * the restore is then planned again.
 */
export function staysCompressedAsV2(
  source: RestoreSource,
  config: StreamConfig,
  { version, maxPayload }: RestoreTarget,
  isSwap: boolean,
): boolean {
  const { facts } = source;
  if (!isV2Possible(source, version) || !benefitsFromCompression(config, facts)) return false;
  if (isSwap && facts.messages > maxMessagesForV2Swap) return false;
  if (needsSourcePositions(config, version) || consumersLostInV2(facts).length > 0) return false;
  if (source.hasMessageIds && v2LosesDuplicateWindow(source, config, version)) return false;
  return acceptsAllAsV2(source, config, maxPayload);
}

/**
 * Whether to send the stream as v2, because only that format carries the position of an in-memory consumer. Skipped
 * messages are worse than a slower restore or a lost duplicate window. Pure.
 */
export function keepsPositionsAsV2(source: RestoreSource, config: StreamConfig, target: RestoreTarget): boolean {
  const { version, maxPayload } = target;
  if (!isV2Possible(source, version) || needsSourcePositions(config, version)) return false;
  const hasPositionsAtRisk = consumersLostInV1(source.facts.consumers, config, version).length > 0;
  return hasPositionsAtRisk && acceptsAllAsV2(source, config, maxPayload);
}

const isV2Possible = ({ facts, isSentAsV1 }: RestoreSource, version: ServerVersion): boolean =>
  facts.format === "v2" && versionRules(version).accepts.includes("v2") && !isSentAsV1;

/**
 * In a v2 archive, a server rejects messages above `max_payload` or `max_msg_size`, and applies `Nats-TTL` even if TTLs
 * are disabled. It checks none of this in a v1 archive.
 */
function acceptsAllAsV2(
  { facts, largestMessage = 0 }: RestoreSource,
  config: StreamConfig,
  maxPayload: number,
): boolean {
  const hasInactiveTtls = facts.ttlMessages > 0 && config.allow_msg_ttl !== true;
  return !hasInactiveTtls && largestMessage <= Math.min(maxPayload, limitOf(config.max_msg_size));
}

/** The bytes that a server reserves for the archive during the restore, in addition to `max_bytes`. Pure. */
export function unpackedBytes(route: RestorePlan["route"], facts: ArchiveFacts, version: ServerVersion): number {
  if (!versionRules(version).reservesArchive) return 0;
  if (route === "as-v1") return facts.bytes ?? facts.decodedBytes;
  return route === "as-is" && facts.format === "v1" ? facts.decodedBytes : 0;
}

/** The same, less the part of `max_bytes` that a tight stream gets only after its messages. Pure. */
export function bytesBeyondMaxBytes(
  { config, route }: Pick<RestorePlan, "config" | "route">,
  facts: ArchiveFacts,
  target: RestoreTarget,
): number {
  const unpacked = unpackedBytes(route, facts, target.version);
  const meanwhile = maxBytesMeanwhile(config, facts, target);
  if (meanwhile === undefined || unpacked === 0) return unpacked;
  return Math.max(0, unpacked + leastMetaBytes + Math.max(0, meanwhile) - (config.max_bytes ?? 0));
}

/**
 * Refuses a restore to 2.9 after which new messages would reuse old sequences: 2.9 finds the last sequence only in a
 * block with messages. Undefined if there is no such problem. Pure.
 */
export function sequencesRestart(facts: ArchiveFacts, target: RestoreTarget): Refusal | undefined {
  if (versionRules(target.version).readsDeletes) return undefined;
  const { messages, lastSequence, streamLastSequence, lastSequenceBefore210, format, resurrects } = facts;
  const asIs = format === "v1" && resurrects === 0 && lastSequenceBefore210 >= streamLastSequence;
  // For an empty stream, 2.9 reads the last sequence from its index.
  const written = messages === 0 || streamLastSequence - lastSequence <= writtenOut;
  if (asIs || written) return undefined;
  return {
    code: "sequences-restart",
    text:
      `nats-server ${target.version.text} does not support the purge records of newer servers. The next message would get ` +
      `sequence ${lastSequence + 1} instead of ${streamLastSequence + 1}`,
    hint: "Restore to nats-server 2.10 or newer.",
  };
}
