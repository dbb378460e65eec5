import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { RelightError } from "../errors.ts";
import { ArchiveInspector, type ArchiveReport } from "../formats/archive/archive-inspector.ts";
import { emptyBlockIndex } from "../formats/filestore/block-index.ts";
import { HighwayHash } from "../formats/filestore/highway-hash.ts";
import { checksumText, consumerKey } from "../formats/filestore/highway-keys.ts";
import { decodeConsumerMeta } from "../formats/filestore/meta-inf.ts";
import { serverJson } from "../formats/json/server-json.ts";
import type { ServerVersion } from "../jetstream/server-version.ts";
import type { BackupSource } from "../source/backup-source.ts";
import { encodeArchive } from "../source/encode-archive.ts";
import type { Context } from "../system/context.ts";
import { fileSystemError } from "../system/files/staged-directory.ts";
import { type ExtractPlan, extractRefusal } from "./extract-plan.ts";
import { settleConsumer } from "./extracted-config.ts";
import { findStoreUsers } from "./find-store-users.ts";
import { StagedStream } from "./staged-stream.ts";
import { inUseRefusals } from "./store-refusals.ts";
import { unpackStoreFiles } from "./unpack-store-files.ts";

export interface ExecuteExtract extends Context {
  /** It must be verified. */
  readonly source: BackupSource;
  readonly version?: ServerVersion | undefined;
  /** Called with the number of bytes of the archive that are done. */
  readonly onProgress?: ((bytes: number) => void) | undefined;
}

/**
 * Carries out a plan without refusals: writes the stream's files to a temporary directory, verifies what is written,
 * and moves the directory into place. On failure nothing is left. Returns the size of the files.
 *
 * Throws ARCHIVE_DAMAGED, RESTORE_MISMATCH, RESTORE_REFUSED (a server has started meanwhile), STREAM_EXISTS,
 * FILE_SYSTEM, and the signal's reason.
 */
export async function executeExtract(plan: ExtractPlan, options: ExecuteExtract): Promise<number> {
  await using staged = await StagedStream.create(plan.directory, plan.path, plan.owner);
  const { config, created, index, restoredOrigins, subjectRules } = plan;
  const archive = encodeArchive(options.source, {
    format: "v1",
    config,
    created,
    index,
    restoredOrigins,
    cut: { subjectRules },
    // It is decompressed again at once.
    compress: false,
    signal: options.signal,
    onRead: options.onProgress,
  });
  const inspector = new ArchiveInspector({ streamName: plan.stream });
  async function* pieces(): AsyncGenerator<Uint8Array> {
    for await (const piece of archive) {
      inspector.push(piece);
      yield piece;
    }
  }
  const bytes = await unpackStoreFiles(pieces(), staged.path);
  const report = inspector.end();
  compareWithPlan(plan, report);
  try {
    // These names are safe: `unpackStoreFiles` has checked them.
    for (const { name } of report.consumers) {
      await settle(join(staged.path, "obs", name), plan.stream, options.version);
    }
    if (plan.emptyAs29 && plan.expected.streamLastSequence > 0) {
      await emptyAsIn29(join(staged.path, "msgs"), plan.expected.streamLastSequence);
    }
  } catch (error) {
    throw fileSystemError(`cannot write ${staged.path}`, error);
  }
  options.signal?.throwIfAborted();
  // Check again, because the server may have been started during the writing.
  const refusals = inUseRefusals(plan.directory, await findStoreUsers(plan.directory));
  if (refusals.length > 0) throw extractRefusal({ ...plan, refusals });
  await staged.commit();
  return bytes;
}

/** Compares the written files with the plan. They were decoded while they were written. */
function compareWithPlan({ stream, expected }: ExtractPlan, report: ArchiveReport): void {
  const { live, problems, consumers } = report;
  const mismatches = problems.filter(({ severity }) => severity === "fatal").map(({ message }) => message);
  const compare = (what: string, is: number | string, was: number | string): void => {
    if (is !== was) mismatches.push(`${what}: expected ${was} but found ${is}`);
  };
  compare("messages", live.messages, expected.messages);
  compare("first sequence", live.firstSequence, expected.firstSequence);
  compare("last message", live.lastSequence, expected.lastSequence);
  compare("last sequence", report.lastSequence, expected.streamLastSequence);
  const names = consumers.map(({ name }) => name);
  compare("consumers", names.sort().join(", "), expected.consumers.toSorted().join(", "));
  if (mismatches.length === 0) return;
  throw new RelightError(
    "RESTORE_MISMATCH",
    `verification of extracted stream "${stream}" failed: ${mismatches.join("; ")}`,
    {
      context: { stream, mismatches },
      hint: "The extracted files were removed. Please report this as a bug and include the error message.",
    },
  );
}

/** Rewrites a consumer's configuration so that the server can load it. */
async function settle(directory: string, stream: string, version: ServerVersion | undefined): Promise<void> {
  const path = join(directory, "meta.inf");
  const { name, created, config } = decodeConsumerMeta(await readFile(path));
  const bytes = new TextEncoder().encode(
    serverJson({ Created: created, Name: name, ...settleConsumer(config, version).config }),
  );
  const hash = new HighwayHash(consumerKey(stream, name));
  hash.update(bytes);
  await writeFile(path, bytes);
  await writeFile(join(directory, "meta.sum"), checksumText(hash.digest()));
}

/** Stores the last sequence of an empty stream as nats-server 2.9 does. Throws errors of the file system. */
export async function emptyAsIn29(directory: string, lastSequence: number): Promise<void> {
  for (const name of await readdir(directory)) await rm(join(directory, name));
  await writeFile(join(directory, "1.idx"), emptyBlockIndex(lastSequence), { flag: "wx" });
  await writeFile(join(directory, "1.blk"), new Uint8Array(), { flag: "wx" });
}
