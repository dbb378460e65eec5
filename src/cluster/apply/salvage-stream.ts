import { join } from "node:path";
import { buildManifest } from "../../backup/stream/build-manifest.ts";
import { captureArchive } from "../../backup/stream/capture-archive.ts";
import { evaluateBackup } from "../../backup/stream/evaluate-backup.ts";
import { RelightError } from "../../errors.ts";
import { archiveName, backupJsonName, formatBackupJson } from "../../formats/directory/backup-json.ts";
import { formatManifest, type Manifest, manifestName } from "../../formats/directory/manifest.ts";
import { isAtLeast } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { StagedDirectory, writeDurably } from "../../system/files/staged-directory.ts";

export interface SalvageOptions extends Context {
  readonly stream: string;
  readonly directory: string;
  /** The highest last sequence seen on a living replica. Null if none reported one. */
  readonly lastSeq: number | null;
  readonly tool: string;
  readonly onMessages?: (messages: number) => void;
}

/**
 * Saves a stream without a leader to a backup directory. Uses direct gets, which living replicas still answer. Compares
 * the archive with what the replica says it holds. Consumers are not saved, because they have no leader either.
 *
 * Throws SNAPSHOT_INCOMPLETE, SNAPSHOT_UNSUPPORTED (no direct get), SNAPSHOT_STALLED, SOURCE_CHANGED, FILE_SYSTEM,
 * CANCELLED, and what the API throws. It leaves no files behind then.
 */
export async function salvageStream(session: Session, options: SalvageOptions): Promise<Manifest> {
  const { stream, lastSeq, signal } = options;
  const started = new Date(clockOf(options).now());
  const before = await session.api.streamInfo(stream);
  if (lastSeq !== null && before.state.last_seq < lastSeq) {
    throw new RelightError(
      "SNAPSHOT_INCOMPLETE",
      `the responding replica of "${stream}" is out of date (last sequence ${before.state.last_seq}, expected ` +
        `${lastSeq})`,
      { context: { stream }, hint: "Retry the command. A different replica may respond." },
    );
  }
  await using staged = await StagedDirectory.create(options.directory, { isReplaceable: () => false });
  const received = await captureArchive(session, {
    stream,
    path: staged.path,
    fileName: archiveName,
    expectedBytes: before.state.bytes,
    consumerInfos: [],
    exact: false,
    methods: isAtLeast(session.api.hostVersion, 2, 11) ? ["direct-get", "single-direct-get"] : ["single-direct-get"],
    why: "because the stream has no leader (consumers are not included)",
    signal,
    onEvent: (event) => {
      if (event.kind === "progress") options.onMessages?.(event.messages);
    },
  });
  const after = await session.api.streamInfo(stream);
  const verdict = evaluateBackup({ before, after, state: received.state, report: received.checked.report });
  if (!verdict.complete) {
    throw new RelightError(
      "SNAPSHOT_INCOMPLETE",
      `failed to read all messages from "${stream}": ${verdict.problems.join("; ")}`,
    );
  }
  const backupJson = formatBackupJson({ config: received.config, state: received.state });
  await writeDurably(join(staged.path, backupJsonName), backupJson);
  const manifest = buildManifest({
    tool: options.tool,
    session,
    before,
    after,
    received,
    verdict,
    movements: [],
    notes: [...(received.notes ?? []), ...verdict.notes],
    attempts: 1,
    started,
    consumers: { consumers: [], missing: [] },
    consumersRequested: false,
    backupJson,
  });
  await writeDurably(join(staged.path, manifestName), formatManifest(manifest));
  signal?.throwIfAborted();
  await staged.commit();
  return manifest;
}
