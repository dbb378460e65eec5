import { bucketRules } from "../archive/edit/edit-plan.ts";
import { SubjectMap, type SubjectRule } from "../formats/subjects/subject-map.ts";
import { adaptConsumer, withFields } from "../jetstream/adapt-consumer.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { filterStreamConfig } from "../jetstream/config-fields.ts";
import { parseServerVersion, type ServerVersion } from "../jetstream/server-version.ts";
import type { ExtractPlanOptions, ExtractSource } from "./extract-plan.ts";

/** A version that knows all fields. */
const anyVersion: ServerVersion = { major: Number.MAX_SAFE_INTEGER, minor: 0, patch: 0, text: "any" };

export interface ExtractedConfig {
  readonly config: StreamConfig;
  /** Changes to the subjects of the messages. */
  readonly subjectRules: readonly SubjectRule[];
  /** Differences from the backup, as sentences. */
  readonly changes: string[];
  /** Fields of mirror and sources that the server does not know. */
  readonly lostOfSources: readonly string[];
}

/**
 * The configuration for a standalone server. The server does not check it when it starts, so this removes everything
 * that would empty the stream or prevent it from loading. Pure.
 */
export function extractedConfig(
  { config: given, facts }: Pick<ExtractSource, "config" | "facts">,
  { name, version, liftMaxAge }: ExtractPlanOptions,
): ExtractedConfig {
  const changes: string[] = [];
  const filtered = filterStreamConfig(given, version ?? anyVersion);
  const config: Record<string, unknown> = { ...filtered.config, name: name ?? given.name };
  if (config.name !== given.name) changes.push(`name is changed from "${given.name}" to "${config.name}"`);
  const subjectRules = bucketRules(given.name, String(config.name));
  if (subjectRules.length > 0) {
    config.subjects = new SubjectMap(subjectRules).renameStreamSubjects(given.subjects ?? []);
    for (const { from, to } of subjectRules)
      changes.push(`subjects ${from} are renamed to ${to} to match the new bucket name`);
  }
  for (const field of filtered.dropped) {
    changes.push(
      version ? `${field} is omitted (not supported by nats-server ${version.text})` : `${field} is omitted`,
    );
  }
  if (config.storage === "memory") {
    // At its start, a server ignores the files of a stream in memory.
    changes.push("storage is changed from memory to file to preserve the messages");
    config.storage = "file";
  }
  if (Number(config.num_replicas ?? 1) > 1) {
    changes.push(`num_replicas is changed from ${config.num_replicas} to 1 because the server is not clustered`);
  }
  config.num_replicas = 1;
  if (liftMaxAge && Number(config.max_age ?? 0) > 0) {
    changes.push("max_age is removed");
    config.max_age = 0;
  }
  const first = facts.messages > 0 ? facts.firstSequence : facts.streamLastSequence + 1;
  if (Number(config.first_seq ?? 0) >= first) {
    changes.push(`first_seq ${config.first_seq} is omitted because it could cause the server to purge the stream`);
    delete config.first_seq;
  }
  const lostOfSources = filtered.dropped.filter((field) => /^(mirror|sources)\./.test(field));
  return { config: config as StreamConfig, subjectRules, changes, lostOfSources };
}

/** Fields of a configuration that nats-server 2.9 does not know. Pure. */
export function fieldsNewerThan29(config: StreamConfig): readonly string[] {
  return filterStreamConfig(config, parseServerVersion("2.9.0") as ServerVersion).dropped;
}

interface SettledConsumer {
  readonly config: { readonly [key: string]: unknown };
  /** Changes to the configuration, as sentences. Metadata of the server is removed without one. */
  readonly changes: readonly string[];
}

/**
 * Adapts a consumer's configuration to a standalone server. At its start, the server drops consumers that have more
 * replicas than their stream, or unknown fields. Pure.
 */
export function settleConsumer(
  given: { readonly [key: string]: unknown },
  version: ServerVersion | undefined,
): SettledConsumer {
  const config: Record<string, unknown> = { ...given };
  const changes: string[] = [];
  if (Number(config.num_replicas ?? 0) > 1) {
    changes.push(`num_replicas is changed from ${config.num_replicas} to 1`);
    config.num_replicas = 1;
  }
  if (config.metadata && typeof config.metadata === "object") {
    const kept = Object.entries(config.metadata).filter(([key]) => !key.startsWith("_nats."));
    if (kept.length > 0) config.metadata = Object.fromEntries(kept);
    else delete config.metadata;
  }
  if (version === undefined) return { config, changes };
  const { fields, notes } = adaptConsumer(config, { stream: { name: "", num_replicas: 1 }, version });
  return { config: withFields(config, fields), changes: [...changes, ...notes] };
}
