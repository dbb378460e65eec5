import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { formatBytes } from "../../text/text.ts";
import type { Remark } from "./remarks.ts";
import type { RestorePlan } from "./restore-plan.ts";
import { isSentAsV1 } from "./sent-format.ts";

/** The block size of an encrypted store. A server never compresses a stream's last block. */
const singleBlockBytes = 2 * 1024 * 1024;

/** Pure. */
export const uncompressedBytes = (facts: ArchiveFacts): number => facts.bytes ?? facts.decodedBytes;

/** Pure. */
export const isCompressed = ({ compression, storage }: StreamConfig): boolean =>
  compression === "s2" && storage !== "memory";

/** Whether the blocks of a v1 archive are sent compressed. Pure. */
export const compressesBlocks = (config: StreamConfig, version: ServerVersion): boolean =>
  isCompressed(config) && versionRules(version).acceptsCompressedBlocks;

/** Whether the stream is compressed, and large enough for that to save disk space. Pure. */
export const benefitsFromCompression = (config: StreamConfig, facts: ArchiveFacts): boolean =>
  isCompressed(config) && uncompressedBytes(facts) > singleBlockBytes;

/**
 * Whether a v1 archive gets an `index.db`, which saves the server from reading every block. An encrypted store keeps
 * that file in plaintext, and encrypts each block only when it first reads it. No API tells whether a store is
 * encrypted, so the index is sent only to servers whose own snapshots contain one too. Pure.
 */
export function sendsIndex(config: StreamConfig, version: ServerVersion): boolean {
  const { needsIndexIfEncrypted, readsDeletes, writes } = versionRules(version);
  if (needsIndexIfEncrypted) return readsDeletes;
  return writes === "v1" && !isCompressed(config);
}

/** States the disk space of a compressed stream that the server may store uncompressed. Pure. */
export function compressionWarnings(
  {
    config,
    route,
    dependsOnMessageIds,
  }: Pick<RestorePlan, "config" | "route"> & { readonly dependsOnMessageIds: boolean },
  facts: ArchiveFacts,
  version: ServerVersion,
): readonly Remark[] {
  if (!benefitsFromCompression(config, facts)) return [];
  const size = formatBytes(uncompressedBytes(facts));
  const outcome = `will store the restored messages uncompressed, which requires ${size} of disk space`;
  const conditional = (condition: string): Remark[] => [
    { code: "uncompressed", text: `if ${condition}, the server ${outcome}`, detail: `${size} if ${condition}` },
  ];
  if (dependsOnMessageIds) return conditional("encryption at rest is enabled and messages have a Nats-Msg-Id");
  if (route === "as-v1" && versionRules(version).acceptsCompressedBlocks)
    return conditional("encryption at rest is enabled");
  if (!isSentAsV1({ route, format: facts.format })) return [];
  const server = version.plainArchives ? "the server" : `nats-server ${version.text}`;
  return [{ code: "uncompressed", text: `${server} ${outcome}`, detail: size }];
}
