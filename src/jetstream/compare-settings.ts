import type { ConsumerInfo, StreamConfig } from "./api-types.ts";
import { comparedConsumer, comparedStream, describeFields, differingFields } from "./compared-config.ts";

/** A stream without its messages. */
export interface StreamSettings {
  readonly config: StreamConfig;
  readonly consumers: readonly ConsumerInfo[];
}

/** What has changed, for a person: "max_age: none → 3600000000000". */
export interface SettingsChanges {
  readonly config: readonly string[];
  readonly consumers: readonly string[];
}

/** Each consumer of either side, by name, with its state before and after. */
export function pairConsumers(
  before: readonly ConsumerInfo[],
  after: readonly ConsumerInfo[],
): readonly (readonly [name: string, was: ConsumerInfo | undefined, is: ConsumerInfo | undefined])[] {
  const old = new Map(before.map((consumer) => [consumer.name, consumer]));
  const now = new Map(after.map((consumer) => [consumer.name, consumer]));
  const names = new Set([...before, ...after].map(({ name }) => name));
  return [...names].sort().map((name) => [name, old.get(name), now.get(name)]);
}

/** `isReported` decides which changes of an acknowledgement floor are listed. Pure. */
export function compareSettings(
  a: StreamSettings,
  b: StreamSettings,
  isReported = (was: number, is: number): boolean => was !== is,
): SettingsChanges {
  const consumers = pairConsumers(a.consumers, b.consumers).flatMap(([name, was, is]) => {
    if (!was || !is) return [`consumer "${name}" ${was ? "removed" : "added"}`];
    const fields = differingFields(comparedConsumer(was.config, a.config), comparedConsumer(is.config, b.config));
    const changes = describeFields(fields, was.config, is.config);
    const from = was.ack_floor.stream_seq;
    const to = is.ack_floor.stream_seq;
    if (isReported(from, to)) changes.push(`ack floor ${from} → ${to}`);
    return changes.length === 0 ? [] : [`consumer "${name}": ${changes.join("; ")}`];
  });
  const fields = differingFields(comparedStream(a.config), comparedStream(b.config));
  return { config: describeFields(fields, a.config, b.config), consumers };
}
