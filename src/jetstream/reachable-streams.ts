import { isRelightError, type RelightError } from "../errors.ts";
import { surveyLeaderVersions } from "./accounts/survey-versions.ts";
import { isUnansweredList } from "./api-error.ts";
import type { JetStreamApi, StreamList } from "./jetstream-api.ts";

/** The streams to request by name if the account cannot be listed. */
export interface KnownStreams {
  /** Streams that existed when last seen. One that does not respond is reported in `missing`. */
  readonly expected: readonly string[];
  /** Streams that may exist. One that does not respond is left out. */
  readonly possible?: readonly string[] | undefined;
}

export interface ReachableStreams extends StreamList {
  /** Why the account could not be listed. If set, a stream that is absent from this list may still exist. */
  readonly listError?: RelightError | undefined;
}

/**
 * Lists an account's streams. Only the meta leader answers a list request, but each stream's own leader keeps serving
 * the stream. So without a meta leader, this requests the known streams by name. `only`: see `JetStreamApi.streams`.
 *
 * Throws what listing throws, unless a known stream responds.
 */
export async function listReachableStreams(
  api: JetStreamApi,
  { expected, possible = [] }: KnownStreams,
  only?: (name: string) => boolean,
): Promise<ReachableStreams> {
  try {
    const list = await api.streams(only);
    await surveyLeaderVersions(api, list.streams);
    return list;
  } catch (listError) {
    const isConnected = api.connection.info !== undefined;
    if (!isConnected || !isRelightError(listError) || !isUnansweredList(listError)) throw listError;
    const names = [...new Set([...expected, ...possible])].filter((name) => only?.(name) ?? true);
    const { streams, missing, offline } = await api.streamsByName(names);
    if (streams.length === 0) throw listError;
    const expectedNames = new Set(expected);
    return {
      streams,
      missing: missing.filter((name) => expectedNames.has(name)),
      offline,
      others: [...expectedNames].filter((name) => only?.(name) === false),
      listError,
    };
  }
}
