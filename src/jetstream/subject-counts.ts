import { ignoring } from "../errors.ts";
import type { StreamInfo } from "./api-types.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

/** The number of messages by subject. */
export type SubjectCounts = ReadonlyMap<string, number>;

/** One response of the server lists this many. */
const maxSubjects = 100_000;

/** Undefined if the stream has too many subjects, or the request fails. Never throws. */
export async function readSubjectCounts(
  api: Pick<JetStreamApi, "request">,
  { config, state }: StreamInfo,
): Promise<SubjectCounts | undefined> {
  if ((state.num_subjects ?? 0) > maxSubjects) return undefined;
  const listed = await api
    .request<StreamInfo>(`STREAM.INFO.${config.name}`, { subjects_filter: ">" })
    .catch(ignoring());
  return listed && new Map(Object.entries((listed.state.subjects ?? {}) as Readonly<Record<string, number>>));
}
