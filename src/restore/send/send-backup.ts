import { isDeepStrictEqual } from "node:util";
import { smallArchiveBytes } from "../../archive/prove-archive.ts";
import type { EditedStream } from "../../formats/edit/stream-editor.ts";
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

/**
 * Sends the backup, and waits until the server has made the stream. `onVerified` is called before the server gets the
 * end. Throws {@link PlanChanged}, what the source throws, and what `restoreStream` throws.
 */
export async function sendBackup(
  session: Session,
  prepared: PreparedRestore,
  config: StreamConfig,
  options: SendBackupOptions & { readonly onVerified: (verified: PreparedRestore) => void },
): Promise<void> {
  const { source, backup, plan } = prepared;
  const { stream } = plan;
  const { archive, storedBytes: totalBytes } = backup;
  const isVerified = prepared.content.basis === "verified";
  const accept = (verified: PreparedRestore): void => {
    const essence = ({ plan }: PreparedRestore): unknown => [plan.action, plan.route, plan.config, plan.consumerEdit];
    if (!isDeepStrictEqual(essence(verified), essence(prepared))) throw new PlanChanged(verified);
    options.onVerified(verified);
  };
  let running: RunningProof | undefined;
  const onStart = (proof: RunningProof): void => {
    running = proof;
  };
  const proof =
    archive && !isVerified ? verifyRestore(prepared, { signal: options.signal, onStart }).then(accept) : undefined;
  proof?.catch(() => {});
  const clock = clockOf(options);
  let reported = Number.NEGATIVE_INFINITY;
  const report = (bytes: number): void => {
    if (clock.monotonic() - reported < 100 && bytes < totalBytes) return;
    reported = clock.monotonic();
    options.onEvent?.({ kind: "sending", stream, bytes, totalBytes });
  };
  const unchanged = (path: string, { inUse }: Link): AsyncIterable<Uint8Array> => {
    // A piece may be sent as several chunks, but a chunk is never larger than a piece.
    const size = Math.min(Math.max(pieceBytes, options.chunkSize ?? 0), Math.max(totalBytes, 1));
    const whole = readInTurns(path, { pieceBytes: size, pieces: inUse + 2 });
    if (!proof) return whole;
    const gate = new EndGate({
      get bytesBeforeEnd() {
        return running?.bytesBeforeEnd ?? 0;
      },
    });
    proof.then(
      () => gate.open(),
      () => gate.shut(),
    );
    return gate.through(whole);
  };
  const encoded = ({ isNear, inUse, beforeEnd }: Link): AsyncIterable<Uint8Array> => {
    const survey = archive || isVerified ? undefined : new ContentSurvey(prepared);
    return encodeArchive(source, {
      ...encodingOf(session, prepared, config, options.restored),
      // A million small messages take 2.4 s less CPU time without compression.
      compress: !isNear,
      inUse,
      signal: options.signal,
      onRead: report,
      watch: survey,
      beforeEnd: async (edited) => {
        await proof;
        if (survey) accept(withContent(prepared, survey.content(edited)));
        if (isVerified) requireSame(prepared, edited);
        await beforeEnd();
      },
    });
  };
  const path = isSentUnchanged(prepared) ? archive?.path : undefined;
  const onSent = (): void => options.onEvent?.({ kind: "finishing", stream });
  const size = { facts: prepared.content.facts, storedBytes: totalBytes };
  try {
    await sendArchive(
      session,
      path === undefined
        ? { config, size, onSent, isInChunks: true, archive: encoded }
        : { config, size, onSent, isInChunks: false, archive: (link) => unchanged(path, link), onProgress: report },
      options,
    );
  } catch (error) {
    // Damage or another plan explains more than the server's answer.
    await proof;
    throw error;
  }
}

function isSentUnchanged(prepared: PreparedRestore): boolean {
  const { plan, backup, edit, content } = prepared;
  if (plan.expected.streamLastSequence > content.facts.streamLastSequence) return false;
  const { leaveOut, change } = plan.consumerEdit;
  const consumers = [leaveOut, change, lateConsumers(prepared), backup.archive?.unarchived ?? []];
  return plan.route === "as-is" && !edit && consumers.every(({ length }) => length === 0);
}

function encodingOf(
  { api }: Session,
  prepared: PreparedRestore,
  sent: StreamConfig,
  restored: SendBackupOptions["restored"],
): Omit<EncodeOptions, "compress"> {
  const { plan, backup, edit, content } = prepared;
  const { readsDeletes, remembersOrigins } = versionRules(api.serverVersion);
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
    index: readsDeletes,
    restoredOrigins: remembersOrigins && origins.length > 0 ? Object.fromEntries(origins) : undefined,
  };
}

function requireSame({ source, facts }: PreparedRestore, { report }: EditedStream): void {
  if (report.messages !== facts.messages) throw changedMeanwhile(source);
}
