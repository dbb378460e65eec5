import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { RelightError } from "../errors.ts";
import { type ArchivedConsumer, type ArchiveReport, refuseIncomplete } from "../formats/archive/archive-report.ts";
import { problemsSinceStart, stateAtStart } from "../formats/archive/losses-at-start.ts";
import { type ArchiveFacts, archiveFacts, consumerFacts } from "../formats/directory/archive-facts.ts";
import type { Manifest } from "../formats/directory/manifest.ts";
import { withAddedConsumers } from "../formats/edit/edit-consumers.ts";
import { type KnownMessages, withLimits } from "../formats/edit/with-limits.ts";
import { releaseRows } from "../formats/filestore/pending-columns.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { isLongLivedConsumer } from "../jetstream/held-consumer.ts";
import { clockOf, type EventContext } from "../system/context.ts";
import { fileSystemError } from "../system/files/file-system-error.ts";
import { countText, groupDigits } from "../text/text.ts";
import { archivedConsumers } from "./captured-state.ts";
import { ArchiveCheck } from "./check/archive-check.ts";
import { readFrom } from "./format-of.ts";
import type { StoredStream } from "./read-backup.ts";

export interface ProvenArchive {
  readonly facts: ArchiveFacts;
  /** Messages older than `expiredBefore`. */
  readonly expired: number;
}

export interface CheckingEvent {
  readonly kind: "checking";
  readonly stream: string;
  readonly bytes: number;
  readonly totalBytes: number;
}

export interface ProveOptions extends EventContext<CheckingEvent> {
  /** Count messages that are older than this, in nanoseconds since 1970. */
  readonly expiredBefore?: bigint | undefined;
  /** Called when the check of a large archive has started. */
  readonly onStart?: (check: ArchiveCheck) => void;
}

/** Smaller files are hashed faster than a thread can start. */
export const smallArchiveBytes = 8 * 1024 * 1024;

/**
 * Verifies that an archive is complete, before anything is sent. If a manifest says that it was verified before,
 * comparing the hash is enough. Otherwise the whole archive is decoded, and every checksum in it is checked.
 *
 * Throws ARCHIVE_DAMAGED (entry and offset in the message), BACKUP_INVALID, CANCELLED.
 */
export async function proveArchive(stored: StoredStream, options: ProveOptions): Promise<ProvenArchive> {
  const { manifest, archive, archiveBytes, stream } = stored;
  const facts = factsOfManifest(stored, options.expiredBefore);
  const expected = manifest?.archive.sha256;
  if (facts && archiveBytes <= smallArchiveBytes) {
    const found = createHash("sha256").update(await readWhole(archive));
    if (found.digest("hex") !== expected) throw wrongHash(stored);
    return { facts, expired: 0 };
  }
  const check = facts
    ? ArchiveCheck.hash(archive, archiveBytes)
    : ArchiveCheck.start(
        archive,
        {
          expiredBefore: options.expiredBefore,
          streamName: stream || undefined,
        },
        { hashes: expected !== undefined },
      );
  const onAbort = (): void => void check.cancel();
  options.signal?.addEventListener("abort", onAbort, { once: true });
  const stopReporting = clockOf(options).every(100, () => {
    const bytes = Math.min(check.encodedBytes, archiveBytes);
    options.onEvent?.({ kind: "checking", stream, bytes, totalBytes: archiveBytes });
  });
  try {
    if (archiveBytes > smallArchiveBytes) options.onStart?.(check);
    if (facts) {
      if ((await check.hashed()) !== expected) throw wrongHash(stored);
      return { facts, expired: 0 };
    }
    check.available(archiveBytes);
    const { report: found, sha256 } = await check.finish();
    const report = limitedReport(stored, found);
    if (!stored.salvaged) refuseIncomplete(problemsSinceStart(report, stateAtStart(stored.state)));
    if (expected !== undefined && expected !== sha256) throw wrongHash(stored);
    const proven = { facts: archiveFacts(report), expired: report.expired };
    // A conversion of the archive reads them again.
    for (const { state } of report.consumers) if (state) [state.pending, state.redelivered].forEach(releaseRows);
    return proven;
  } catch (error) {
    throw namingFile(stored, error);
  } finally {
    stopReporting();
    options.signal?.removeEventListener("abort", onAbort);
  }
}

/** Reads without the thread pool, which is slow for thousands of small files. Signals and pings come first. */
async function readWhole(path: string): Promise<Uint8Array> {
  await setImmediate();
  try {
    return readFileSync(path);
  } catch (error) {
    throw fileSystemError(`cannot read ${path}`, error);
  }
}

/**
 * The facts from the manifest, which are valid if the hash of the archive is unchanged. Undefined if there is no
 * manifest, or if messages may be older than `expiredBefore`.
 */
function factsOfManifest({ manifest }: StoredStream, expiredBefore: bigint | undefined): ArchiveFacts | undefined {
  const facts = manifest?.content;
  // The manifest has no ages of single messages, but if the oldest one is new enough, none has expired.
  if (!facts || expiredBefore === undefined) return facts;
  const young = facts.firstTime !== null && BigInt(Date.parse(facts.firstTime)) * 1_000_000n > expiredBefore;
  return young ? facts : undefined;
}

/** The error if an archive is not the one that its manifest describes. */
export function wrongHash(stored: StoredStream): RelightError {
  return new RelightError(
    "ARCHIVE_DAMAGED",
    `SHA-256 checksum mismatch: ${stored.archive} has changed since it was verified`,
    {
      context: { path: stored.archive },
    },
  );
}

/** The error if there is no configuration. A v2 archive does not contain it. */
export function noConfiguration({ path }: StoredStream): RelightError {
  return new RelightError("BACKUP_INVALID", `no stream configuration found in ${path}`, {
    context: { path },
    hint: "Specify the directory that contains both the v2 archive and backup.json, which stores the stream configuration. Commands that only read messages do not require backup.json.",
  });
}

/** Adds the name of the file to an error of the decoder. */
export function namingFile(stored: StoredStream, error: unknown): unknown {
  if (!(error instanceof RelightError) || error.message.startsWith(stored.archive)) return error;
  const code = error.code === "SNAPSHOT_INCOMPLETE" ? "ARCHIVE_DAMAGED" : error.code;
  if (code !== "ARCHIVE_DAMAGED" && code !== "ARCHIVE_UNSUPPORTED") return error;
  return new RelightError(code, `${stored.archive}: ${error.message}`, {
    cause: error,
    context: { ...error.context, path: stored.archive },
  });
}

/**
 * Throws ARCHIVE_DAMAGED if the number of messages differs from the manifest: the archive may have been replaced by
 * another valid one.
 */
export function sameAsProven({ archive, manifest }: StoredStream, messages: number): void {
  if (!manifest || manifest.content.messages === messages) return;
  throw new RelightError(
    "ARCHIVE_DAMAGED",
    `${archive} has changed since it was verified: expected ${countText(manifest.content.messages, "message")} but found ${groupDigits(messages)}`,
    { context: { path: archive } },
  );
}

/**
 * Up to 2.14 a snapshot has only the consumers whose files are on the stream's leader. It lacks consumers in memory,
 * and those with fewer replicas on other servers. The manifest has them, so restores and edits add them from there.
 * It also has the position that captures of 1.3.0 left out for a `last_per_subject` consumer without a delivery.
 */

/** The durable and the held consumers whose position only the manifest has. Pure. */
export function unarchivedConsumers(manifest: Manifest | undefined): ArchivedConsumer[] {
  if (manifest === undefined) return [];
  const withoutPosition = new Set(
    manifest.content.consumers
      .filter(({ state, config }) => !state && config.deliver_policy === "last_per_subject")
      .map(({ name }) => name),
  );
  const absent = manifest.consumers.filter(
    ({ name, archived, config }) => (archived === "absent" || withoutPosition.has(name)) && isLongLivedConsumer(config),
  );
  return archivedConsumers(absent, manifest.content.streamLastSequence);
}

/** The facts of the archive once those consumers are added. Pure. */
export function withUnarchived(facts: ArchiveFacts, manifest: Manifest | undefined): ArchiveFacts {
  const added = unarchivedConsumers(manifest).map(consumerFacts);
  return added.length === 0 ? facts : { ...facts, consumers: withAddedConsumers(facts.consumers, added) };
}

/** Facts about the messages from the files next to the archive. */
export function knownMessages({ manifest, state }: StoredStream): KnownMessages {
  if (manifest) return { messages: manifest.content.messages, first: manifest.content.firstSequence };
  const count = (value: unknown): number | undefined => (typeof value === "number" ? value : undefined);
  return { messages: count(state?.messages), first: count(state?.first_seq) };
}

/**
 * Removes messages from the report that limits had deleted, if the archive has no index that says so. Throws
 * FILE_SYSTEM.
 */
export function limitedReport(stored: StoredStream, report: ArchiveReport): ArchiveReport {
  return withLimits(report, {
    read: (take) => readFrom(stored.archive, take),
    kernels: () => Kernels.create(),
    known: knownMessages(stored),
  });
}
