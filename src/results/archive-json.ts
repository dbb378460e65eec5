import type { ArchiveOverview } from "../archive/read/archive-overview.ts";
import type { ArchiveVerdict } from "../archive/read/verify-archive.ts";
import type { StoredStream } from "../archive/read-backup.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { visibleJson } from "../visible-text.ts";
import { salvageJson } from "./salvage-json.ts";

/** What a backup holds: one document as text, in pieces, because it may have millions of subjects. */
export function* archiveOverviewJson(
  stored: StoredStream,
  config: StreamConfig,
  overview: ArchiveOverview,
): Generator<string> {
  const { report, subjects, gaps } = overview;
  const { live } = report;
  const before = {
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
  const after = {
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

/** Whether a backup is sound; for a damaged one, what can still be read. */
export function archiveVerdictJson(stored: StoredStream, verdict: ArchiveVerdict): object {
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
