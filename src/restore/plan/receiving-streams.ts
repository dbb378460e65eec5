import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { republishOf } from "../../jetstream/republish-of.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { shortNameList } from "../../text/text.ts";
import type { Fault } from "./fault.ts";
import { plainPublishesWarnings, planPlainPublishes } from "./plain-publishes.ts";
import type { RestoreTarget } from "./restore-plan.ts";
import { originNames } from "./schedule.ts";

/** The streams among `streams` that store what this one republishes. Pure. */
export function republishTargets(origin: StreamConfig, streams: readonly StreamInfo[]): readonly StreamInfo[] {
  const { dest } = republishOf(origin);
  // A split or a slice makes any number of tokens.
  const pattern = dest?.replace(/\{\{\s*(?:split|slice).*$/i, ">").replace(/\{\{[^}]*\}\}|\$\d+/g, "*");
  return streams.filter(({ config }) => pattern && config.subjects?.some((one) => subjectsOverlap(one, pattern)));
}

/** The streams that get a stream's messages, also through others. Pure. */
export function receivingStreams(config: StreamConfig, streams: readonly StreamInfo[]): readonly StreamInfo[] {
  const copiesOf = ({ name }: StreamConfig) => streams.filter((one) => originNames(one.config).includes(name));
  const reached = new Set([...copiesOf(config), ...republishTargets(config, streams)]);
  // A loop over a set also visits what is added meanwhile.
  for (const one of reached)
    for (const next of [...copiesOf(one.config), ...republishTargets(one.config, streams)]) reached.add(next);
  return [...reached].filter((one) => !one.config.sealed);
}

/** The other streams whose `republish` this one stores. Pure. */
export const republishingInto = (stream: StreamInfo, streams: readonly StreamInfo[]): readonly StreamInfo[] =>
  streams.filter(({ config }) => config.name !== stream.config.name && republishTargets(config, [stream]).length > 0);

/** What a swap of a live stream means for publishers that never retry, such as the `republish` of other streams. Pure. */
export function publisherWarnings(stream: StreamInfo, target: RestoreTarget): readonly string[] {
  const config = withoutAside(stream.config);
  const plan = planPlainPublishes(config, target);
  const senders = plan.method === "lose" ? republishingInto(stream, target.streams) : [];
  return [
    ...plainPublishesWarnings(plan, config),
    ...senders.map(
      ({ config: { name } }) =>
        `this stream will miss messages that "${name}" republishes during the rebuild. Stop publishing to "${name}", or append the messages instead`,
    ),
  ];
}

/** For a swap before nats-server 2.14. The old stream's consumer stays at its origin for a while, and acknowledges nothing. Pure. */
export const queueOriginWarnings = (config: StreamConfig, streams: readonly StreamInfo[]): readonly string[] =>
  streams
    .filter((one) => originNames(config).includes(one.config.name) && one.config.retention === "workqueue")
    .map(
      ({ config: { name } }) =>
        `work queue "${name}" may fill up. Jobs copied from it in the first 10 s after the rebuild may stay in the ` +
        "queue. Stop its publishers during that time",
    );

/** What an append brings a copy or a target of `republish`. */
export interface Received {
  readonly messages: number;
  /** Undefined if the stream may change them, or if they are too many to keep. */
  readonly subjects: ReadonlySet<string> | undefined;
}

/** By the names of those streams. */
export type Reach = ReadonlyMap<string, Received>;

/**
 * For a mirror that keeps messages which its restored origin lacks. With `mirror_direct` it also answers a part of
 * the direct reads of its origin. `last`: the origin's last sequence in the backup. Pure.
 */
export function staleReadFaults(origin: string, copies: readonly StreamInfo[], last: number): Fault[] {
  const stale = copies.filter(
    ({ config, state }) => config.mirror && config.mirror_direct && state.messages > 0 && state.last_seq > last,
  );
  return stale.map(({ config: { name } }) => ({
    text:
      `some reads of "${origin}" will return messages newer than the backup. Mirror "${name}" still contains them ` +
      "and has mirror_direct enabled",
    hint: `Recreate the mirror, or disable mirror_direct: ${shellCommand`nats stream edit ${name} --no-allow-mirror-direct`}`,
  }));
}

/**
 * For a stream with sources that comes back. The server goes on after the last message that the stream has of each source,
 * also if the old stream had got further. `hasConsumers`: they keep their positions. Pure.
 */
export function copiedAgainWarnings(
  config: StreamConfig,
  streams: readonly StreamInfo[],
  hasConsumers: boolean,
): string[] {
  if (!config.sources?.length) return [];
  const receivers = receivingStreams(config, streams).filter((one) => one.config.name !== config.name);
  const names = [...(hasConsumers ? ["its consumers"] : []), ...receivers.map((one) => `"${one.config.name}"`)];
  const cause = "the stream may re-copy messages that its sources received after the backup";
  return names.length > 0 ? [`${cause}, so ${shortNameList(names)} may receive duplicates`] : [];
}

/** For a swap, after which an interest stream keeps all its messages for a while, until its copies are back. Pure. */
export function keptForCopiesWarnings(config: StreamConfig, streams: readonly StreamInfo[]): string[] {
  const limits = (["max_msgs", "max_bytes"] as const).filter((limit) => Number.isFinite(limitOf(config[limit])));
  const hasCopies = streams.some((one) => originNames(one.config).includes(config.name));
  if (config.retention !== "interest" || limits.length === 0 || !hasCopies) return [];
  const effect = config.discard === "new" ? "reject new messages" : "evict unread messages";
  return [
    "the stream will retain all messages for 3 min after it is rebuilt, while mirrors and sourcing streams " +
      `reconnect. It may reach ${limits.join(" or ")} and ${effect}. Raise the limit first, or append the messages ` +
      "instead",
  ];
}
