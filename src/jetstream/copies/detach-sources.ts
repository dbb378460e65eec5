import { nuid } from "@nats-io/nats-core";
import type { StreamConfig, StreamSource } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";

/** The key in a stream's metadata that holds its sources while some are detached, so that a kill loses none. */
const detachedKey = "relight.detached-sources";
/** A server gives a stream without subjects and sources its name as a subject, which another stream may have. */
const unusedSubjects = "_RELIGHT.DETACHED.";

export const isDetached = ({ metadata }: StreamConfig): boolean => metadata?.[detachedKey] !== undefined;

/** The configuration without some sources. Needs metadata, which servers have from 2.10 on. Pure. */
export function withoutSources(given: StreamConfig, isMeant: (source: StreamSource) => boolean): StreamConfig {
  const config = withAllSources(given);
  const all = config.sources ?? [];
  const sources = all.filter((source) => !isMeant(source));
  const needsSubject = sources.length === 0 && (config.subjects ?? []).length === 0;
  // A stream without sources gets a duplicate window if it has none.
  const noted = { sources: all, duplicate_window: config.duplicate_window ?? 0 };
  return {
    ...config,
    sources,
    ...(needsSubject && { subjects: [`${unusedSubjects}${nuid.next()}`] }),
    metadata: { ...config.metadata, [detachedKey]: JSON.stringify(noted) },
  };
}

/** The configuration as it was before {@link withoutSources}. Pure. */
export function withAllSources(config: StreamConfig): StreamConfig {
  const { [detachedKey]: noted, ...metadata } = config.metadata ?? {};
  if (noted === undefined) return config;
  const subjects = (config.subjects ?? []).filter((subject) => !subject.startsWith(unusedSubjects));
  return { ...config, subjects, metadata, ...(JSON.parse(noted) as Partial<StreamConfig>) };
}

/**
 * Detaches sources and attaches them again. The server then asks their origins at once, for the messages after the last
 * one that the stream has of each. Throws what the API throws.
 */
export async function reconnectSources(
  api: JetStreamApi,
  config: StreamConfig,
  isMeant: (source: StreamSource) => boolean,
): Promise<void> {
  try {
    await api.updateStream(withoutSources(config, isMeant));
  } finally {
    // Also after a timeout, whose outcome is unknown.
    await api.updateStream(withAllSources(config));
  }
}
