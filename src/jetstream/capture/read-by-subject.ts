import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { linkLimit } from "../link-limit.ts";
import { averageMessageBytes, messagesInBudget, withinBudget } from "./answer-budget.ts";
import type { CaptureSink } from "./capture-sink.ts";
import { getMessage, type StoredMessage, take } from "./read-by-message-get.ts";

export interface SubjectReading extends Context {
  /** Subjects that are not needed. */
  readonly except: ReadonlySet<string>;
  /** Messages up to this sequence are not needed. */
  readonly after: number;
  readonly sink: Pick<CaptureSink, "take">;
}

const maxConcurrency = 64;
/** The messages wait in memory until they can be sorted. */
const maxBytes = 64 * 1024 * 1024;

/**
 * Asks the leader for the last message of each subject, which works however fast the subject is overwritten. Returns
 * false, and passes nothing on, if the answers are too large for the link or for memory. Throws what the API throws.
 */
export async function readBySubject(
  api: JetStreamApi,
  info: StreamInfo,
  { except, after, sink, signal }: SubjectReading,
): Promise<boolean> {
  // No answer can be twice as large as the whole stream.
  if (2 * info.state.bytes + JSON.stringify(info).length > linkLimit(api, info)) return false;
  const stream = info.config.name;
  const messageBytes = averageMessageBytes(info);
  const concurrency = Math.min(maxConcurrency, messagesInBudget(messageBytes));
  const found: StoredMessage[] = [];
  let bytes = 0;
  for await (const subjects of subjectPages(api, stream)) {
    await inParallel(Object.keys(subjects), concurrency, async (subject) => {
      signal?.throwIfAborted();
      if (except.has(subject) || bytes > maxBytes) return;
      const message = await withinBudget(api, messageBytes, () => getMessage(api, stream, { last_by_subj: subject }));
      if (message === undefined || message.seq <= after) return;
      found.push(message);
      bytes += subject.length + (message.hdrs?.length ?? 0) + (message.data?.length ?? 0);
    });
    if (bytes > maxBytes) return false;
  }
  for (const message of found.sort((a, b) => a.seq - b.seq)) take({ sink }, message);
  return true;
}

/** The number of messages of each subject, page by page. Throws what the API throws. */
export async function* subjectPages(
  api: JetStreamApi,
  stream: string,
): AsyncGenerator<Readonly<Record<string, number>>> {
  for (let offset = 0, total = 1; offset < total;) {
    const query = { subjects_filter: ">", offset };
    const page = await api.request<StreamInfo & { readonly total?: number }>(`STREAM.INFO.${stream}`, query);
    const subjects = (page.state.subjects ?? {}) as Readonly<Record<string, number>>;
    if (Object.keys(subjects).length === 0) return;
    yield subjects;
    offset += Object.keys(subjects).length;
    total = page.total ?? page.state.num_subjects ?? 0;
  }
}
