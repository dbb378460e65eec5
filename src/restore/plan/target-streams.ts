import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { Occupant } from "./account-limits.ts";
import { configuredOrigins } from "./copying-rules.ts";
import type { RestoreTarget } from "./restore-plan.ts";

interface StreamIndex {
  readonly byName: ReadonlyMap<string, StreamInfo>;
}

const indexes = new WeakMap<readonly StreamInfo[], StreamIndex>();

/** Saves each of thousands of plans a search through all streams. The list must not change afterwards. */
export function targetStreams({ streams }: RestoreTarget): StreamIndex {
  const index = indexes.get(streams) ?? {
    byName: new Map(streams.map((info) => [info.config.name, info])),
  };
  indexes.set(streams, index);
  return index;
}

/** What a killed restore has left under the stream's name, and takes room until it is deleted. Pure. */
export const leftoverOf = ({ leftovers }: RestoreTarget, config: StreamConfig): Occupant | undefined =>
  leftovers?.has(config.name) ? (leftovers.get(config.name) ?? { config, state: { bytes: 0 } }) : undefined;

/** The configuration that another stream will have when the planned one is restored. Pure. */
export const futureConfig = (target: RestoreTarget, name: string): StreamConfig | undefined =>
  target.coming?.get(name) ?? targetStreams(target).byName.get(name)?.config;

/** The subjects of a stream and of all that it copies from, and the names of those that are not there. Pure. */
export function reachingSubjects(
  config: StreamConfig,
  target: RestoreTarget,
): { readonly subjects: readonly string[]; readonly absent: readonly string[] } {
  const reached = new Map<string, StreamConfig | undefined>([[config.name, config]]);
  for (const one of reached.values()) {
    for (const { name, external } of one ? configuredOrigins(one) : []) {
      // A stream of another account or domain can have any subject.
      if (external) return { subjects: [">"], absent: [] };
      if (!reached.has(name)) reached.set(name, futureConfig(target, name));
    }
  }
  return {
    subjects: [...reached.values()].flatMap((one) => one?.subjects ?? []),
    absent: [...reached.keys()].filter((name) => !reached.get(name)),
  };
}
