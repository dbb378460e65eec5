import type { ConvertedStream } from "../archive/edit/convert-account.ts";
import type { EditResult } from "../archive/edit/edit-archive.ts";
import { errorJson } from "./error-json.ts";
import { salvageJson } from "./salvage-json.ts";

/** A backup that was made from that of the stream `source`. */
export function editResultJson({ report, plan, directory, keyFile, notes }: EditResult, source: string): object {
  return {
    source,
    stream: plan.config.name,
    format: plan.format,
    directory: directory ?? null,
    key_file: keyFile ?? null,
    messages: report.messages,
    source_messages: report.sourceMessages,
    bytes: report.bytes,
    first_seq: report.firstSequence,
    last_seq: report.lastSequence,
    dropped: report.dropped,
    consumers: report.consumers,
    dropped_consumers: report.droppedConsumers,
    dropped_pending: report.droppedPending,
    notes,
  };
}

/** One stream of an account's backup that was converted. */
export function convertedStreamJson(converted: ConvertedStream): object {
  const { stream, status } = converted;
  if (status === "failed") return { stream, status, error: errorJson(converted.error) };
  const { result, salvage } = converted;
  return { status, ...editResultJson(result, stream), salvage: salvage && salvageJson(salvage) };
}
