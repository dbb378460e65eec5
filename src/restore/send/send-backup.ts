import { isDeepStrictEqual } from "node:util";
import { readArchiveIndex } from "../../archive/outline-of.ts";
import { smallArchiveBytes } from "../../archive/prove-archive.ts";
import type { EditedStream } from "../../formats/edit/stream-editor.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { changedMeanwhile, type EncodeOptions, encodeArchive } from "../../source/encode-archive.ts";
import { clockOf, currentDate } from "../../system/context.ts";
import { readInTurns } from "../../system/files/read-in-turns.ts";
import { lateConsumers } from "../plan/interest-last.ts";
import { continuesAfter, type PreparedRestore, withContent } from "../plan/prepare-restore.ts";
import { ContentSurvey, verifyRestore } from "../plan/read-content.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { isSentAsV1 } from "../plan/sent-format.ts";
import { compressesBlocks, isCompressed, sendsIndex } from "../plan/store-compression.ts";
import { type BlockEnds, blockEndsOf } from "./encrypt-blocks.ts";
import { EndGate, type RunningProof } from "./end-gate.ts";
import { consumerChanges } from "./scale-up.ts";
import { type Link, type SendOptions, sendArchive } from "./send-archive.ts";

export interface SendBackupOptions extends SendOptions {
  /** Streams that are restored together with this one, with the last sequence that each has in its backup. */
  readonly restored?: ReadonlyMap<string, number> | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

/** Verifying the backup led to another plan. The server has not got the end of the archive. */
export class PlanChanged extends Error {
  readonly verified: PreparedRestore;

  constructor(verified: PreparedRestore) {
    super("the plan has changed");
    this.verified = verified;
  }
}

const pieceBytes = 512 * 1024;

/**
 * Whether the backup can be verified while it is sent. A server creates nothing before the end of a v1 archive, which is
 * held back. A cluster reserves the name at once, so an archive on disk is verified first there.
 */
export function verifiesWhileSending({ api }: Session, { plan, backup, content }: PreparedRestore): boolean {
  const isV1 = plan.route === "as-v1" || (plan.route === "as-is" && plan.format === "v1");
  const isNameFree = plan.action === "create" || plan.action === "merge";
  if (!isNameFree || !isV1 || content.basis !== "described") return false;
  return backup.archive === undefined || (api.topology === "standalone" && backup.storedBytes > smallArchiveBytes);
}

interface VerifyingOptions extends SendBackupOptions {
  readonly onVerified: (verified: PreparedRestore) => void;
  /** Called before the end of an archive that has an index is sent. */
  readonly onIndex: (blockEnds: BlockEnds) => void;
}

/**
 * Sends the backup, and waits until the server has created the stream. An archive file is sent unchanged if possible.
 * Any other backup is encoded on the fly.
 *
 * Invariant: the server receives the end of the archive only after the whole backup is verified and `onVerified` was
 * called. Throws {@link PlanChanged}, and the errors of the source and of `restoreStream`.
 */
export async function sendBackup(
  session: Session,
  prepared: PreparedRestore,
  config: StreamConfig,
  options: VerifyingOptions,
): Promise<void> {
  const { source, backup, plan, content } = prepared;
  const isVerified = content.basis === "verified";
  const verification = backup.archive && !isVerified ? startFileVerification(prepared, options) : undefined;
  const onProgress = throttledProgress(prepared, options);

  // `sendArchive` calls one of the next two functions once it has a connection.
  const encode = ({ compress, inUse, beforeEnd }: Link): AsyncIterable<Uint8Array> => {
    // A backup without an archive file is verified from the messages that pass through the encoder.
    const survey = backup.archive || isVerified ? undefined : new ContentSurvey(prepared);
    return encodeArchive(source, {
      ...encodingOf(session, prepared, config, options.restored),
      compress,
      inUse,
      signal: options.signal,
      onRead: onProgress,
      watch: survey,
      onIndex: options.onIndex,
      beforeEnd: async (edited) => {
        await verification?.done;
        if (survey)
          acceptVerified(prepared, withContent(prepared, { ...survey.content(edited), isSentAsV1: true }), options);
        if (isVerified) requireSameMessageCount(prepared, edited);
        await beforeEnd();
      },
    });
  };
  const readFile = (path: string, { inUse }: Link): AsyncIterable<Uint8Array> => {
    // A piece may be sent as several chunks, but a chunk is never larger than a piece.
    const size = Math.min(Math.max(pieceBytes, options.chunkSize ?? 0), Math.max(backup.storedBytes, 1));
    const pieces = readInTurns(path, { pieceBytes: size, pieces: inUse + 2 });
    return verification ? holdBackEnd(pieces, verification) : pieces;
  };

  const file = unchangedFile(prepared);
  if (file) options.onIndex(file.blockEnds);
  const payload =
    file === undefined
      ? { isInChunks: true, archive: encode }
      : { isInChunks: false, archive: (link: Link) => readFile(file.path, link), onProgress };
  const size = { facts: content.facts, storedBytes: backup.storedBytes };
  const onSent = (): void => options.onEvent?.({ kind: "finishing", stream: plan.stream });
  try {
    await sendArchive(session, { ...payload, config, size, onSent }, options);
  } catch (error) {
    // Prefer the verification's error: damage or a changed plan is the root cause of the server's error.
    await verification?.done;
    throw error;
  }
}

/** The blocks of an archive that an interrupted run has sent. It may read the backup again. Throws what the source throws. */
export async function findSentBlocks(
  session: Session,
  prepared: PreparedRestore,
  config: StreamConfig,
  { restored }: SendBackupOptions,
): Promise<BlockEnds> {
  const file = unchangedFile(prepared);
  if (file) return file.blockEnds;
  const encoding = encodingOf(session, prepared, config, restored);
  let blockEnds: BlockEnds = [];
  if (encoding.format !== "v1" || !encoding.index) return blockEnds;
  const onIndex = (ends: BlockEnds): void => {
    blockEnds = ends;
  };
  for await (const _piece of encodeArchive(prepared.source, { ...encoding, compress: false, onIndex }));
  return blockEnds;
}

/** The verification of an archive file, which runs concurrently with its transfer. */
interface FileVerification extends RunningProof {
  readonly done: Promise<void>;
}

function startFileVerification(prepared: PreparedRestore, options: VerifyingOptions): FileVerification {
  let progress: RunningProof | undefined;
  const onStart = (proof: RunningProof): void => {
    progress = proof;
  };
  const verifying = verifyRestore(prepared, { signal: options.signal, onStart });
  const done = verifying.then((verified) => acceptVerified(prepared, verified, options));
  // Avoids an unhandled rejection until the transfer awaits the result.
  done.catch(() => {});
  return {
    done,
    get bytesBeforeEnd() {
      return progress?.bytesBeforeEnd ?? 0;
    },
  };
}

function holdBackEnd(pieces: AsyncIterable<Uint8Array>, verification: FileVerification): AsyncIterable<Uint8Array> {
  const gate = new EndGate(verification);
  verification.done.then(
    () => gate.open(),
    () => gate.shut(),
  );
  return gate.through(pieces);
}

/** Throws {@link PlanChanged} if the running transfer does not match the verified plan. */
function acceptVerified(initial: PreparedRestore, verified: PreparedRestore, options: VerifyingOptions): void {
  const decisions = ({ plan }: PreparedRestore): unknown => [plan.action, plan.route, plan.config, plan.consumerEdit];
  if (!isDeepStrictEqual(decisions(verified), decisions(initial))) throw new PlanChanged(verified);
  options.onVerified(verified);
}

/** Emits at most one event every 100 ms, and always the final one. */
function throttledProgress({ plan, backup }: PreparedRestore, options: SendBackupOptions): (bytes: number) => void {
  const clock = clockOf(options);
  const totalBytes = backup.storedBytes;
  let reportedAt = Number.NEGATIVE_INFINITY;
  return (bytes) => {
    if (clock.monotonic() - reportedAt < 100 && bytes < totalBytes) return;
    reportedAt = clock.monotonic();
    options.onEvent?.({ kind: "sending", stream: plan.stream, bytes, totalBytes });
  };
}

/** The archive file, if it can be sent as it is and reading can encrypt all of its blocks afterwards. */
function unchangedFile(
  prepared: PreparedRestore,
): { readonly path: string; readonly blockEnds: BlockEnds } | undefined {
  const path = prepared.backup.archive?.path;
  if (path === undefined || !isSentUnchanged(prepared)) return undefined;
  if (!isSentAsV1(prepared.plan) || !versionRules(prepared.target.version).trustsIndex) return { path, blockEnds: [] };
  try {
    const index = readArchiveIndex(path, Kernels.create());
    if (index === "unknown") return undefined;
    const blockEnds = index === "none" ? [] : blockEndsOf(index);
    return blockEnds && { path, blockEnds };
  } catch {
    // Encoding reads the same file, and reports why it cannot.
    return undefined;
  }
}

function isSentUnchanged(prepared: PreparedRestore): boolean {
  const { plan, backup, edit, content } = prepared;
  if (plan.expected.streamLastSequence > content.facts.streamLastSequence) return false;
  // With `sync_interval: always`, a server times out on the large S2 blocks of its own v2 archives. Ours are smaller.
  if (plan.format === "v2" && isCompressed(plan.config)) return false;
  const { leaveOut, change } = plan.consumerEdit;
  const consumerEdits = [leaveOut, change, lateConsumers(prepared), backup.archive?.unarchived ?? []];
  return plan.route === "as-is" && !edit && consumerEdits.every(({ length }) => length === 0);
}

function encodingOf(
  { api }: Session,
  prepared: PreparedRestore,
  sent: StreamConfig,
  restored: SendBackupOptions["restored"],
): Omit<EncodeOptions, "compress"> {
  const { plan, backup, edit, content, target } = prepared;
  const { readsDeletes, remembersOrigins } = versionRules(target.version);
  const origins = (plan.config.sources ?? []).flatMap((source) => {
    const name = source.external ? originInHeaders(source) : source.name;
    const lastSequence = restored?.get(name);
    return lastSequence === undefined ? [] : [[name, lastSequence] as const];
  });
  const late = lateConsumers(prepared).map(({ name }) => ({ name, reason: "created after the stream is restored" }));
  return {
    format: plan.route === "as-v1" ? "v1" : plan.format,
    config: plan.config,
    created: backup.created ?? currentDate(prepared.options).toISOString(),
    cut: edit?.spec,
    known: content.edited,
    continuesAfter: continuesAfter(prepared),
    consumerEdit: {
      leaveOutConsumers: [...plan.consumerEdit.leaveOut, ...late],
      changeConsumers: consumerChanges(prepared, sent),
    },
    emptyAsIn29: !readsDeletes,
    compressBlocks: compressesBlocks(plan.config, target.version),
    // The read-back of a failed attempt may have shown an older server than the plan knows, which needs the index.
    index: sendsIndex(plan.config, target.version.plainArchives ? api.hostVersion : target.version),
    forcesIndexRewrite: true,
    restoredOrigins: remembersOrigins && origins.length > 0 ? Object.fromEntries(origins) : undefined,
  };
}

function requireSameMessageCount({ source, facts }: PreparedRestore, { report }: EditedStream): void {
  if (report.messages !== facts.messages) throw changedMeanwhile(source);
}
