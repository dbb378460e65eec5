import type { ArchiveOverview } from "../archive/read/archive-overview.ts";
import type { Gaps } from "../archive/read/gaps.ts";
import type { ArchiveVerdict, Finding } from "../archive/read/verify-archive.ts";
import type { StoredStream } from "../archive/read-backup.ts";
import type { ArchiveProblem } from "../formats/archive/archive-report.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import type { ManifestConsumer } from "../formats/directory/manifest.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { visibleJson } from "../text/visible-text.ts";
import { type SalvageJson, salvageJson } from "./salvage-json.ts";

export interface ArchiveOverviewJson {
  readonly stream: string;
  readonly path: string;
  readonly format: "v1" | "v2";
  readonly archive_bytes: number;
  readonly decoded_bytes: number;
  readonly config: StreamConfig;
  readonly messages: number;
  /** As a file store counts them, where that is known exactly. */
  readonly bytes: number | null;
  readonly first_seq: number;
  readonly first_ts: string | null;
  readonly last_seq: number;
  readonly last_ts: string | null;
  /** The stream's last sequence, which can be higher than its last message's. */
  readonly stream_last_seq: number;
  /** The number of messages of each subject. */
  readonly subjects: Readonly<Record<string, number>>;
  readonly gaps: Gaps;
  readonly consumers: readonly (Pick<ManifestConsumer, "name" | "config" | "num_ack_pending"> & {
    readonly delivered: ManifestConsumer["delivered"] | null;
    readonly ack_floor: ManifestConsumer["ack_floor"] | null;
  })[];
  readonly problems: readonly Pick<ArchiveProblem, "code" | "severity" | "message">[];
}

/** What a backup holds: one document as text, in pieces, because it may have millions of subjects. */
export function* archiveOverviewJson(
  stored: StoredStream,
  config: StreamConfig,
  overview: ArchiveOverview,
): Generator<string> {
  const { report, subjects, gaps } = overview;
  const { live } = report;
  const before: Omit<ArchiveOverviewJson, "subjects" | keyof typeof after> = {
    stream: config.name,
    path: stored.path,
    format: report.format,
    archive_bytes: stored.archiveBytes,
    decoded_bytes: report.decodedBytes,
    config,
    messages: live.messages,
    bytes: live.bytes ?? null,
    first_seq: live.firstSequence,
    first_ts: isoTime(live.firstTime),
    last_seq: live.lastSequence,
    last_ts: isoTime(live.lastTime),
    stream_last_seq: report.lastSequence,
  };
  const after: Pick<ArchiveOverviewJson, "gaps" | "consumers" | "problems"> = {
    gaps,
    consumers: report.consumers.map(({ name, config: consumer, state }) => ({
      name,
      config: consumer,
      delivered: state ? { consumer_seq: state.delivered.consumer, stream_seq: state.delivered.stream } : null,
      ack_floor: state ? { consumer_seq: state.ackFloor.consumer, stream_seq: state.ackFloor.stream } : null,
      num_ack_pending: state?.pending.length ?? 0,
    })),
    problems: report.problems.map(({ code, severity, message }) => ({ code, severity, message })),
  };
  yield `${visibleJson(before).slice(0, -1)},"subjects":{`;
  let comma = "";
  for (const { subject, messages } of subjects.most()) {
    yield `${comma}${visibleJson(subject)}:${messages}`;
    comma = ",";
  }
  yield `},${visibleJson(after).slice(1)}\n`;
}

export interface ArchiveVerdictJson {
  readonly type: "verdict";
  readonly stream: string;
  readonly path: string;
  readonly sound: boolean;
  readonly findings: readonly Finding[];
  readonly format: "v1" | "v2" | null;
  readonly messages: number | null;
  readonly first_seq: number | null;
  readonly last_seq: number | null;
  readonly stream_last_seq: number | null;
  /** Of a damaged archive: how many can still be read, before the damage and behind it. */
  readonly readable_messages: number | null;
  readonly salvage: SalvageJson | null;
}

/** Whether a backup is sound; for a damaged one, what can still be read. */
export function archiveVerdictJson(stored: StoredStream, verdict: ArchiveVerdict): ArchiveVerdictJson {
  const { sound, findings, report, readable } = verdict;
  return {
    type: "verdict",
    stream: stored.stream || (report?.stream?.name ?? ""),
    path: stored.path,
    sound,
    format: report?.format ?? null,
    messages: report?.live.messages ?? null,
    first_seq: report?.live.firstSequence ?? null,
    last_seq: report?.live.lastSequence ?? null,
    stream_last_seq: report?.lastSequence ?? null,
    readable_messages: readable?.report.live.messages ?? null,
    salvage: readable ? salvageJson(readable.salvage) : null,
    findings,
  };
}
