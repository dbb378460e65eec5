import { shellCommand } from "../hints/shell-command.ts";
import { adaptConsumer, withFields } from "../jetstream/adapt-consumer.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig } from "../jetstream/api-types.ts";
import { comparedConsumer, describeFields, differingFields } from "../jetstream/compared-config.ts";
import { subjectsOf } from "../jetstream/consumer-filters.ts";
import { withoutHold } from "../jetstream/held-consumer.ts";
import type { ServerVersion } from "../jetstream/server-version.ts";
import type { Refusal } from "../restore/plan/restore-plan.ts";
import { startNote, startWithin, withExistingStart } from "../restore/send/publish/start-within.ts";
import { uncovered } from "./consumer-conflicts.ts";
import { fixedConsumerFields } from "./fixed-settings.ts";
import type { ConsumerUpdate, LiveStream, UpdateLoss, WantedStream } from "./update-plan.ts";

export interface ConsumerUpdates {
  readonly updates: readonly ConsumerUpdate[];
  readonly changes: readonly string[];
  readonly notes: readonly string[];
  readonly losses: readonly UpdateLoss[];
  readonly refusals: readonly Refusal[];
}

/** Plans the updates of the consumers. `stream`: the new configuration of their stream. Pure. */
export function planConsumerUpdates(
  wanted: WantedStream["consumers"],
  live: LiveStream,
  stream: StreamConfig,
  version: ServerVersion,
): ConsumerUpdates {
  const updates: ConsumerUpdate[] = [];
  const changes: string[] = [];
  const notes: string[] = [];
  const losses: UpdateLoss[] = [];
  const refusals: Refusal[] = [];
  const present = new Map(live.consumers.map((info) => [info.name, info]));
  for (const { name, config: given } of wanted) {
    const info = present.get(name);
    const sent = consumerToSend(name, given, stream, version);
    notes.push(...sent.notes);
    if (sent.refusal !== undefined) {
      const hint = "Restore to a newer server, or remove the consumer from the backup.";
      refusals.push({ code: "consumer", text: `consumer "${name}": ${sent.refusal}`, hint });
      continue;
    }
    const config = withExistingStart(info?.config, sent.config);
    if (live.missing.includes(name)) {
      const hint = "Start the server that hosts the consumer, then rerun the command.";
      refusals.push({ code: "consumer-offline", text: `consumer "${name}" exists but did not respond`, hint });
      continue;
    }
    if (!info) {
      const { last_seq: last } = live.info.state;
      updates.push({ name, action: "create", config: startWithin(config, last) });
      changes.push(`consumer "${name}" created${startNote(config, last)}`);
      continue;
    }
    const before = comparedConsumer(info.config, live.info.config);
    const after = comparedConsumer(config, stream);
    const fields = differingFields(before, after);
    if (fields.length === 0) continue;
    updates.push({ name, action: "update", config });
    changes.push(`consumer "${name}": ${describeFields(fields, info.config, config).join("; ")}`);
    losses.push(...consumerLosses(info, before, after));
    const fixed = fixedConsumerFields(before, after, version, info);
    if (fixed.length > 0) refusals.push(fixedFieldsRefusal(info, fixed));
  }
  const others = [...present.keys(), ...live.missing].filter((name) => !wanted.some((one) => one.name === name));
  const durable = others.filter((name) => present.get(name)?.config.durable_name !== undefined || !present.has(name));
  if (durable.length > 0) notes.push(`skipped consumers that are not in the backup: ${durable.join(", ")}`);
  return { updates, changes, notes, losses, refusals };
}

/** A consumer's configuration, adapted to a server version and a stream. */
export interface SentConsumer {
  readonly config: ConsumerConfig;
  /** Differences from the backup. */
  readonly notes: readonly string[];
  /** Why servers of this version refuse it. */
  readonly refusal: string | undefined;
}

/** Removes the server's metadata and a swap's hold, and adapts the rest to the server version and the stream. Pure. */
export function consumerToSend(
  name: string,
  config: ConsumerConfig,
  stream: StreamConfig,
  version: ServerVersion,
): SentConsumer {
  const { metadata, ...rest } = withoutHold(config);
  const own = Object.entries(metadata ?? {}).filter(([key]) => !key.startsWith("_nats."));
  const wanted = { ...rest, durable_name: name, ...(own.length > 0 ? { metadata: Object.fromEntries(own) } : {}) };
  const { fields, notes, refusal } = adaptConsumer(wanted, { stream, version });
  return { config: withFields(wanted, fields), notes: notes.map((note) => `consumer "${name}": ${note}`), refusal };
}

function fixedFieldsRefusal(
  { name, stream_name: stream, push_bound: bound }: ConsumerInfo,
  fixed: readonly string[],
): Refusal {
  const listens = fixed.length === 1 && fixed[0] === "deliver_subject" && bound === true;
  return {
    code: "consumer-fixed",
    text: `consumer "${name}": ${fixed.join(", ")} cannot be changed${listens ? " while a client is subscribed" : ""}`,
    hint: listens
      ? "Stop the subscribed client, then rerun the command."
      : `Delete the consumer (${shellCommand`nats consumer rm ${stream} ${name}`}) and rerun the command. The recreated consumer will start according to its deliver policy.`,
  };
}

function consumerLosses(info: ConsumerInfo, before: Fields, after: Fields): UpdateLoss[] {
  const losses: UpdateLoss[] = [];
  const by = `consumer ${info.name}`;
  const add = (text: string): void =>
    void losses.push({ by, messages: null, text: `consumer "${info.name}": ${text}` });
  const gone = uncovered(subjectsOf(before), subjectsOf(after));
  if (gone.length > 0) {
    add(`the new filter no longer covers ${gone.join(", ")}, so messages that no other consumer needs will be deleted`);
  }
  const most = before.max_deliver ?? Number.POSITIVE_INFINITY;
  const times = after.max_deliver ?? Number.POSITIVE_INFINITY;
  if (Number(times) < Number(most) && info.num_ack_pending > 0) {
    add(`unacknowledged messages that have reached the new max_deliver (${times}) will not be redelivered`);
  }
  const idle = before.inactive_threshold ?? Number.POSITIVE_INFINITY;
  const now = after.inactive_threshold;
  if (now !== undefined && Number(now) < Number(idle)) {
    add(
      `the server will delete the consumer and its position after ${Number(now) / 1e9} s of inactivity (inactive_threshold)`,
    );
  }
  return losses;
}

type Fields = Readonly<Record<string, unknown>>;
