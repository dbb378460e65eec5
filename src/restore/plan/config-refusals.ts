import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { Flag } from "../../hints/flag.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { filterStreamConfig } from "../../jetstream/config-fields.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { configFaults } from "./config-faults.ts";
import { overlapCandidates } from "./overlap-candidates.ts";
import type { Refusal, RestoreTarget } from "./restore-plan.ts";
import { futureConfig } from "./target-streams.ts";

/** Hints that depend on the command. */
export interface ConfigHints {
  readonly config: string;
  readonly subjects: string;
}

/** Why a server cannot add a stream with this configuration to its existing streams. Pure. */
export function configRefusals(config: StreamConfig, target: RestoreTarget, hints: ConfigHints): Refusal[] {
  const refusals: Refusal[] = [];
  const refuse = (code: string, text: string, hint: string): void => {
    refusals.push({ code, text, hint });
  };
  if ((config.num_replicas ?? 1) > 1 && !target.clustered) {
    refuse(
      "replicas",
      `the stream requires ${config.num_replicas} replicas, but the server is not clustered`,
      `Pass ${Flag.replicas} 1.`,
    );
  }
  for (const { text, hint } of configFaults(config, target.version, (name) => futureConfig(target, name))) {
    const server = `nats-server ${target.version.text}`;
    refuse("config", `${server} would reject the configuration: ${text}`, `${hints.config} ${hint}`);
  }
  for (const other of overlapCandidates(target.streams, config.subjects ?? [])) {
    if (other.config.name === config.name) continue;
    for (const subject of config.subjects ?? []) {
      const clash = other.config.subjects?.find((theirs) => subjectsOverlap(subject, theirs));
      if (clash === undefined) continue;
      refuse(
        "subjects",
        `subject "${subject}" overlaps with "${clash}" of stream "${other.config.name}"`,
        hints.subjects,
      );
    }
  }
  return refusals;
}

/**
 * Refuses to drop fields of mirror and sources: they decide which messages are copied. `given`: with all fields. Pure.
 */
export function sourceRefusals(given: StreamConfig, version: ServerVersion): Refusal[] {
  const lost = filterStreamConfig(given, version).dropped.filter((field) => /^(mirror|sources)\./.test(field));
  if (lost.length === 0) return [];
  return [
    {
      code: "source-fields",
      text: `nats-server ${version.text} does not support ${lost.join(", ")}, so the stream would copy the wrong messages`,
      hint: `Pass ${Flag.streamConfig} with a mirror or sources that this server supports, or with neither.`,
    },
  ];
}
