import type { ArchiveFacts, ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { held, isHeld, isKeptConsumer, isMarked, withoutHold } from "../../jetstream/held-consumer.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { formatConsumerNames } from "./consumer-names.ts";
import { type CodedRemark, type Remark, remarkText, withRemarkCodes } from "./remarks.ts";
import type { RestoreSource } from "./restore-plan.ts";
import { isShortLived, thresholdLimit } from "./workers-in-use.ts";

/**
 * How long a server keeps an ephemeral consumer without a subscriber. Source: nats-server server/consumer.go
 * (`JsDeleteWaitTimeDefault`).
 */
const ephemeralNs = 5_000_000_000;

export interface LifetimesPlan {
  readonly change: readonly ConsumerChange[];
  readonly changes: readonly string[];
  readonly warnings: readonly string[];
}

/** How long a server keeps an idle consumer, in ns; undefined: forever. Pure. */
export function idleLimit({ config }: Pick<ConsumerFacts, "config">): number | undefined {
  return Number(config.inactive_threshold ?? 0) || (config.durable_name ? undefined : ephemeralNs);
}

/** The same without a swap's hold. A consumer without a threshold gets the one of its stream's limits. Pure. */
export function ownIdleLimit({ config }: Pick<ConsumerFacts, "config">, stream: StreamConfig): number | undefined {
  const inherited = thresholdLimit(stream);
  return idleLimit({ config: withoutHold(config) }) ?? (Number.isFinite(inherited) ? inherited : undefined);
}

/** A restore sets a short threshold back only when a worker has returned. */
const keptLimit = (consumer: ConsumerFacts): number | undefined =>
  isShortLived(consumer) ? idleLimit(consumer) : undefined;

/** A swap keeps the threshold in the description too. The release would restore it from there. */
function liftedFields({ config }: ConsumerFacts): ConsumerChange["fields"] {
  if (!isKeptConsumer(config)) return { inactive_threshold: null };
  const { description = null } = isHeld(config) ? held(config, 0) : withoutHold(config);
  return { inactive_threshold: null, description };
}

/**
 * Warns of consumers that the server deletes, with their positions, if their programs stay down for too long after the
 * restore, and of pauses. `lift`: remove the limit (inactive_threshold) of durable consumers. `now`: ms since 1970.
 * Pure.
 */
export function planLifetimes(
  { consumers, lastTime }: Pick<ArchiveFacts, "consumers" | "lastTime">,
  stream: StreamConfig,
  { lift, now, inUse = [] }: Pick<RestoreSource, "inUse"> & { readonly lift: boolean; readonly now: number },
): LifetimesPlan {
  const change: ConsumerChange[] = [];
  const changes: string[] = [];
  const warnings: Remark[] = [];
  for (const consumer of consumers.filter(({ config }) => config.durable_name)) {
    const { name, config } = consumer;
    const limit = ownIdleLimit(consumer, stream);
    if (limit !== undefined && lift) {
      change.push({ name, fields: liftedFields(consumer) });
      changes.push(
        `consumer "${name}" is restored without its inactive_threshold. To set it again once the client is running: ` +
          shellCommand`nats consumer edit ${stream.name} ${name} --inactive-threshold ${limit / 1e9}s`,
      );
    } else if (limit !== undefined && !inUse.includes(name)) {
      const span = spanText((keptLimit(consumer) ?? limit) / 1e6);
      const text =
        `consumer "${name}" will be deleted unless a client uses it within ${span} of the restore ` +
        `(inactive_threshold). Its position would be lost. Pass ${Flag.liftInactiveThreshold} to prevent this`;
      warnings.push({ code: "idle-consumer", text, detail: `"${name}" after ${span}` });
    }
    const until = Date.parse(String(config.pause_until ?? ""));
    // A pause that ended before the last message does not matter.
    if (until > now)
      warnings.push(`consumer "${name}" will remain paused until ${timeText(new Date(until).toISOString())}`);
    else if (until > Date.parse(lastTime ?? "")) {
      warnings.push(
        `consumer "${name}" was paused until ${timeText(new Date(until).toISOString())} and will resume delivery immediately`,
      );
    }
  }
  // MQTT's servers make new ones when they need them.
  const awaited = isMqttStream(stream.name) ? [] : consumers;
  const ephemeral = awaited.filter(({ name, config }) => !config.durable_name && !inUse.includes(name));
  const byLimit = Map.groupBy(ephemeral, (one) => keptLimit(one) ?? ownIdleLimit(one, stream) ?? ephemeralNs);
  for (const [limit, alike] of byLimit) {
    const names = formatConsumerNames(alike);
    const span = spanText(limit / 1e6);
    const text = `ephemeral ${names} will be deleted unless a client subscribes within ${span} of the restore`;
    warnings.push({ code: "ephemeral-consumer", text, detail: `${names} within ${span}` });
  }
  return withRemarkCodes({ change, changes, warnings: warnings.map(remarkText) }, warnings);
}

/** After the restore: the time at which the server deletes idle consumers. `since`: ms since 1970. Pure. */
export function deletionNotes(consumers: readonly ConsumerFacts[], since: number): CodedRemark[] {
  return consumers.flatMap((consumer): CodedRemark[] => {
    const limit = consumer.config.durable_name && !isMarked(consumer.config) ? idleLimit(consumer) : undefined;
    if (limit === undefined) return [];
    const until = new Date(since + limit / 1e6)
      .toISOString()
      .replace(/\.\d+Z$/, " UTC")
      .replace("T", " ");
    const text = `consumer "${consumer.name}" will be deleted at ${until} unless a client uses it first. Its position would be lost`;
    return [{ code: "consumer-deadline", text, detail: `"${consumer.name}" at ${until}` }];
  });
}
