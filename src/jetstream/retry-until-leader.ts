import type { RelightError } from "../errors.ts";
import type { Context } from "../system/context.ts";
import { type Patience, retry } from "../system/until.ts";
import { silentStream } from "./api-error.ts";
import type { StreamInfo } from "./api-types.ts";
import { isLeaderResponse } from "./leader-response.ts";

/**
 * Repeats a question about a stream until its leader has answered, or the answer has no stream. Throws STREAM_OFFLINE if
 * it gets no leader, and what `ask` throws.
 */
export async function retryUntilLeader<Answer extends { readonly info: StreamInfo | undefined }>(
  context: Context,
  { stream, patience }: { readonly stream: string; readonly patience: Patience },
  ask: () => Promise<Answer>,
  isPassing: (error: unknown) => boolean = () => false,
): Promise<Answer> {
  let unled: RelightError | undefined;
  const askOnce = async (): Promise<Answer> => {
    const answer = await ask();
    if (!answer.info || isLeaderResponse(answer.info)) return answer;
    unled = silentStream(stream, "no leader elected");
    throw unled;
  };
  return await retry(context, patience, askOnce, (error) => error === unled || isPassing(error));
}
