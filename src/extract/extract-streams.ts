import type { StoredStream } from "../archive/read-backup.ts";
import { asRelightError, RelightError } from "../errors.ts";
import { restoreOrder } from "../restore/plan/schedule.ts";
import { type ExtractOptions, type ExtractReport, extractArchive } from "./extract-archive.ts";
import type { StreamCache } from "./observe-store.ts";

export type ExtractedStream = { readonly stream: string } & (
  | { readonly status: "extracted" | "planned"; readonly report: ExtractReport }
  | { readonly status: "failed"; readonly error: RelightError }
);

export interface ExtractStreamsOptions extends Omit<ExtractOptions, "name" | "together"> {
  /** Called with the result of each stream as soon as it is known. */
  readonly onResult?: (result: ExtractedStream) => void;
}

/**
 * Extracts the streams of an account's backup. Each has its own result; a failure does not stop the others, a
 * cancellation does. All are verified and planned before the first one is written, so that streams that copy from
 * others continue where they were.
 */
export async function extractStreams(
  streams: readonly StoredStream[],
  { onResult, ...options }: ExtractStreamsOptions,
): Promise<ExtractedStream[]> {
  const results: ExtractedStream[] = [];
  const settle = (result: ExtractedStream): void => {
    results.push(result);
    onResult?.(result);
  };
  const failed = (stream: string, thrown: unknown): void => {
    const error = options.signal?.aborted ? new RelightError("CANCELLED", "cancelled") : asRelightError(thrown);
    settle({ stream, status: "failed", error });
  };
  const streamCache: StreamCache = new Map();
  const together = new Map<string, number>();
  const planned: { readonly stored: StoredStream; readonly report: ExtractReport }[] = [];
  for (const stored of streams) {
    if (options.signal?.aborted) break;
    try {
      const report = await extractArchive(stored, { ...options, streamCache, dryRun: true });
      together.set(report.stream, report.streamLastSequence);
      planned.push({ stored, report });
    } catch (error) {
      failed(stored.stream, error);
    }
  }
  // Origins first: a stream that copies from a failed one must not be told that its origin exists.
  const ordered = restoreOrder(
    planned.map((one) => ({ ...one, config: one.stored.config ?? { name: one.report.stream } })),
  );
  for (const { stored, report: planned } of ordered) {
    if (options.signal?.aborted) break;
    try {
      const report = await extractArchive(stored, { ...options, streamCache, together });
      settle({ stream: report.stream, status: report.status, report });
    } catch (error) {
      together.delete(planned.stream);
      failed(planned.stream, error);
    }
  }
  if (options.signal?.aborted && !results.some((one) => one.status === "failed" && one.error.code === "CANCELLED")) {
    throw new RelightError("CANCELLED", "extraction was cancelled; streams that were already extracted were kept");
  }
  return results;
}
