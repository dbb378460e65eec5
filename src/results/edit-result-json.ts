import type { ConvertedStream } from "../archive/edit/convert-account.ts";
import type { EditResult } from "../archive/edit/edit-archive.ts";
import type { ExtractReport } from "../extract/extract-archive.ts";
import type { ExtractedStream } from "../extract/extract-streams.ts";
import type { ManifestEdit } from "../formats/directory/manifest.ts";
import type { EditReport } from "../formats/edit/archive-edit.ts";
import { errorJson, type FailedJson, type Result } from "./error-json.ts";
import { type SalvageJson, salvageJson } from "./salvage-json.ts";

export interface EditResultJson
  extends Omit<ManifestEdit, "obfuscated">,
    Pick<EditReport, "messages" | "bytes" | "consumers"> {
  /** Name of the stream in the result. */
  readonly stream: string;
  readonly format: ExtractReport["format"];
  /** Where the result is; null with --dry-run. */
  readonly directory: string | null;
  /** With --obfuscate. */
  readonly key_file: string | null;
  readonly first_seq: number;
  /** The sequence after which the stream continues. */
  readonly last_seq: number;
  readonly notes: readonly string[];
  /** With --salvage: what the source has lost. */
  readonly salvage?: SalvageJson | undefined;
}

/** A backup that was made from that of the stream `source`. */
export function editResultJson(
  { report, plan, directory, keyFile, notes }: EditResult,
  source: string,
): EditResultJson {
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

export type ConvertedStreamJson = Result<
  ({ readonly status: "converted" } & EditResultJson) | ({ readonly stream: string } & FailedJson)
>;

/** One stream of an account's backup that was converted. */
export function convertedStreamJson(converted: ConvertedStream): ConvertedStreamJson {
  const { stream, status } = converted;
  if (status === "failed") return { stream, status, error: errorJson(converted.error) };
  const { result, salvage } = converted;
  return { status, ...editResultJson(result, stream), salvage: salvage && salvageJson(salvage) };
}

export type ExtractedStreamJson = Result<ExtractReport | ({ readonly stream: string } & FailedJson)>;

/** A stream that was put into a server's store, or why it was not. */
export function extractedStreamJson(extracted: ExtractedStream): ExtractedStreamJson {
  const { status } = extracted;
  if (status === "failed") return { stream: extracted.stream, status, error: errorJson(extracted.error) };
  return extracted.report;
}
