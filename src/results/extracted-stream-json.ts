import type { ExtractedStream } from "../restore/extract/extract-streams.ts";
import { errorJson } from "./error-json.ts";

/** A stream that was put into a server's store, or why it was not. */
export function extractedStreamJson(extracted: ExtractedStream): object {
  const { status } = extracted;
  if (status === "failed") return { stream: extracted.stream, status, error: errorJson(extracted.error) };
  return extracted.report;
}
