import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import { RelightError } from "../../errors.ts";
import type { ArchiveFacts } from "./archive-facts.ts";

/** The name of Relight's own file in a backup directory. The `nats` CLI ignores it. */
export const manifestName = "relight.json";
export const manifestVersion = 1;

export interface ManifestFile {
  readonly name: string;
  readonly bytes: number;
  /** Lower-case hexadecimal. @pattern ^[0-9a-f]{64}$ */
  readonly sha256: string;
}

export interface ManifestConsumer {
  readonly name: string;
  readonly config: { readonly [key: string]: unknown };
  readonly delivered: { readonly consumer_seq: number; readonly stream_seq: number };
  readonly ack_floor: { readonly consumer_seq: number; readonly stream_seq: number };
  readonly num_ack_pending: number;
  readonly num_redelivered: number;
  /** Absent in edited backups. */
  readonly num_pending?: number;
  /**
   * What the archive has of the consumer. `exact`: its current state. `behind`: an older state than this record, which
   * was read from the consumer's leader (messages are delivered again after a restore). `absent`: nothing.
   */
  readonly archived: "exact" | "behind" | "absent";
}

export interface ManifestServer {
  readonly version: string;
  readonly name?: string | undefined;
  readonly cluster?: string | undefined;
  readonly leader?: string | undefined;
  readonly domain?: string | undefined;
}

/**
 * What was backed up, when and from where, and what was verified. It is written last: if it exists, the backup was
 * found complete. Times are RFC 3339; sequences and sizes are numbers; sizes are in bytes.
 */
export interface Manifest {
  readonly relight: typeof manifestVersion;
  readonly tool: string;
  readonly stream: string;
  /** Absent, like `server`, if the source of an edited backup did not have it. */
  readonly created?: string | undefined;
  readonly server?: ManifestServer | undefined;
  /** The cluster that had the stream. In a supercluster, `server` may be in another one. */
  readonly cluster?: string | undefined;
  readonly archive: ManifestFile & { readonly format: "v1" | "v2" };
  /** Every file of the directory but the manifest. @minItems 2 */
  readonly files: readonly ManifestFile[];
  /** The server's answer at the start of the snapshot. @ref common.json#/$defs/streamConfig */
  readonly config: { readonly [key: string]: unknown };
  /** @ref common.json#/$defs/streamState */
  readonly state: { readonly [key: string]: unknown };
  /** The content found in the archive. */
  readonly content: ArchiveFacts;
  readonly consumers: readonly ManifestConsumer[];
  readonly times: { readonly started: string; readonly finished: string; readonly seconds: number };
  /** How many snapshots were asked for. @minimum 1 */
  readonly attempts: number;
  readonly verified: {
    readonly at: string;
    /** The checks that passed, as text. */
    readonly checks: readonly string[];
  };
  /** What changed in the stream during the backup. */
  readonly moved: readonly string[];
  readonly notes: readonly string[];
  /** Set if the backup was made from another one. */
  readonly edit?: ManifestEdit;
  /** Only in the file: the SHA-256 of the other fields, in their order, as compact JSON. @pattern ^[0-9a-f]{64}$ */
  readonly checksum?: string;
}

/** What an edit did with the messages and consumers of the source. */
export interface ManifestEdit {
  /** Name of the stream in the source. */
  readonly source: string;
  readonly source_messages: number;
  /** Number of dropped messages, by the first filter that rejected them. */
  readonly dropped: DropCounts;
  readonly dropped_consumers: readonly { readonly name: string; readonly reason: string }[];
  readonly dropped_pending: number;
  readonly obfuscated: boolean;
}

/**
 * Parses a manifest. Throws BACKUP_INVALID, naming `path`, if it is not a manifest, was changed after it was written
 * (by its own `checksum`), or has a newer version.
 */
export function parseManifest(text: string, path: string): Manifest {
  let value: Partial<Manifest> & { readonly checksum?: string };
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new RelightError("BACKUP_INVALID", `${path} is not valid JSON`, { cause: error, context: { path } });
  }
  if (typeof value !== "object" || value === null || typeof value.relight !== "number") {
    throw new RelightError("BACKUP_INVALID", `${path} is not a Relight manifest`, { context: { path } });
  }
  if (value.relight > manifestVersion) {
    throw new RelightError(
      "BACKUP_INVALID",
      `${path} was written by a newer version of Relight (manifest version ${value.relight})`,
      {
        context: { path },
        hint: "Upgrade Relight to the version that created the backup, or later.",
      },
    );
  }
  const archive = value.archive;
  if (
    typeof value.stream !== "string" ||
    typeof archive !== "object" ||
    archive === null ||
    typeof archive.name !== "string" ||
    typeof archive.bytes !== "number" ||
    !/^[0-9a-f]{64}$/.test(archive.sha256 ?? "")
  ) {
    throw new RelightError("BACKUP_INVALID", `${path} is missing required fields`, { context: { path } });
  }
  const { checksum, ...manifest } = value;
  if (checksum !== checksumOf(manifest as Manifest)) {
    throw new RelightError("BACKUP_INVALID", `checksum mismatch: ${path} was modified after it was written`, {
      context: { path },
      hint: "Move the manifest out of the backup directory and retry. Relight will then verify only the checksums embedded in the archive, if any.",
    });
  }
  return manifest as Manifest;
}

/** Formats a manifest with a checksum of itself, as restores rely on it. */
export function formatManifest(manifest: Manifest): string {
  return `${JSON.stringify({ ...manifest, checksum: checksumOf(manifest) }, undefined, 2)}\n`;
}

/** Returns the SHA-256 in lower-case hexadecimal of the manifest without its checksum, as compact JSON. */
function checksumOf(manifest: Manifest): string {
  return bytesToHex(sha256(utf8ToBytes(JSON.stringify(manifest))));
}

/** The reason why a message was dropped: the first of these filters that rejected it, in this order. */
export type DropReason = "sequence" | "time" | "subject" | "header" | "payload" | "per-subject" | "key-removed";

/** How many messages each filter dropped. */
export type DropCounts = Partial<Record<DropReason, number>>;
