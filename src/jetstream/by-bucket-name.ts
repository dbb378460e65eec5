import { isRelightError } from "../errors.ts";
import { streamMeant } from "../text/bucket-names.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

/** Does the work with the typed name, or with the stream of the bucket of that name. Throws what the work throws. */
export async function byBucketName<Result>(
  api: JetStreamApi,
  typed: string,
  work: (stream: string) => Promise<Result>,
): Promise<Result> {
  try {
    return await work(typed);
  } catch (error) {
    const names = isRelightError(error, "STREAM_NOT_FOUND") ? await api.streamNames().catch(() => []) : [];
    const meant = streamMeant(
      typed,
      names.map((stream) => ({ stream })),
    );
    if (meant === typed) throw error;
    return await work(meant);
  }
}
