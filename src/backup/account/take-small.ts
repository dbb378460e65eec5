import { createHash } from "node:crypto";
import { taskKernels } from "../../archive/task-kernels.ts";
import { ArchiveInspector } from "../../formats/archive/archive-inspector.ts";
import { archiveName } from "../../formats/directory/backup-json.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { requestSnapshot } from "../../jetstream/request-snapshot.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";
import { currentDate } from "../../system/context.ts";
import { needsCapture } from "../stream/capture-archive.ts";
import { evaluateBackup, findPartialWrites } from "../stream/evaluate-backup.ts";
import { lacksConsumers, listedConsumers } from "../stream/listed-consumers.ts";
import type { ReceiveOptions } from "../stream/receive-archive.ts";
import type { Taken } from "../stream/take-proven-archive.ts";

/** Maximum size of a small stream as the server reports it, in bytes. */
export const smallBytes = 256 * 1024;
/** Maximum size of its archive, which up to 2.14 also has deleted messages. */
const maxBytes = 4 * smallBytes;

export type TakeSmallOptions = Pick<
  ReceiveOptions,
  "consumers" | "check" | "chunkSize" | "windowSize" | "signal" | "clock" | "onEvent"
>;

export interface TakenSmall {
  readonly taken: Taken;
  /** As it was when the snapshot began. */
  readonly first: StreamInfo;
  readonly archive: Uint8Array;
  readonly started: Date;
}

/** Whether {@link takeSmall} can back up a stream. */
export function isSmall(session: Session, info: StreamInfo): boolean {
  const { bytes, last_seq, first_seq } = info.state;
  const exact = Number.isSafeInteger(last_seq) && Number.isSafeInteger(first_seq);
  return exact && bytes <= smallBytes && !needsCapture(session, info);
}

/**
 * Receives the backup of a small stream into memory and verifies it, on a shared connection: opening a connection and a
 * file for each would take most of the time. Undefined if anything unusual happens, so that the caller uses
 * `backupStream`.
 *
 * `listed`: the stream from the list of the account.
 */
export async function takeSmall(
  session: Session,
  connection: Wire,
  listed: StreamInfo,
  options: TakeSmallOptions,
): Promise<TakenSmall | undefined> {
  const stream = listed.config.name;
  const started = currentDate();
  const api = new JetStreamApi(connection, session.apiOptions);
  // A standalone server knows the number of consumers, so an empty list need not be requested.
  const none = !listed.cluster && listed.state.consumer_count === 0;
  const consumers = await listedConsumers({ api }, { stream, consumers: options.consumers !== false && !none });
  if (consumers.missing.length > 0) return undefined;
  const snapshot = await requestSnapshot(session, connection, listed, options);
  const { config, state } = snapshot;
  options.onEvent?.({ kind: "started", stream, messages: state.messages, bytes: state.bytes });
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of snapshot.chunks) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes <= maxBytes) continue;
    snapshot.cancel();
    return undefined;
  }
  await snapshot.ended;
  const after = await api.findStream(stream);
  const archive = chunks.length === 1 && chunks[0] ? chunks[0] : Buffer.concat(chunks);
  const inspector = new ArchiveInspector({ streamName: stream }, taskKernels());
  inspector.push(archive);
  const report = inspector.end();
  const verdict = evaluateBackup({ before: listed, after, state, report });
  if (!verdict.complete || after === undefined || lacksConsumers(report, consumers)) return undefined;
  if (findPartialWrites({ after, state, report })) return undefined;
  options.onEvent?.({
    kind: "progress",
    stream,
    receivedBytes: bytes,
    decodedBytes: report.decodedBytes,
    expectedBytes: listed.state.bytes,
    messages: report.live.messages,
  });
  const sha256 = createHash("sha256").update(archive).digest("hex");
  const received = { fileName: archiveName(report.format), config, state, checked: { report, sha256, bytes } };
  // Changes between the list and the snapshot are not changes during the backup.
  const first: StreamInfo = { ...listed, cluster: listed.cluster ?? after.cluster ?? null, config, state };
  return { taken: { received, verdict, before: first, after, attempts: 1, consumers }, first, archive, started };
}
