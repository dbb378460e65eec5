import type { ArchiveFacts, ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";
import { adaptConsumer } from "../../jetstream/adapt-consumer.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { limitsFor } from "./account-limits.ts";
import { ConsumerFit } from "./consumer-fit.ts";
import { formatConsumerNames } from "./consumer-names.ts";
import { skipsIfRestarted } from "./consumer-positions.ts";
import { consumersAhead } from "./consumers-ahead.ts";
import type { ConsumersPlan, RestoreTarget } from "./restore-plan.ts";

/**
 * Which consumers to leave out or change so that this server accepts the archive. `rewritten`: the archive is converted
 * in any case. Pure.
 */
export function planConsumers(
  facts: ArchiveFacts,
  config: StreamConfig,
  target: RestoreTarget,
  rewritten: boolean,
): ConsumersPlan {
  const leaveOut: { name: string; reason: string }[] = [];
  const change: ConsumerChange[] = [];
  const warnings: string[] = [];
  const ahead = consumersAhead(facts);
  if (ahead.length > 0) {
    warnings.push(
      `${formatConsumerNames(ahead)} ${ahead.length === 1 ? "was" : "were"} ahead of the backup and will resume after its last sequence number ` +
        `(${facts.streamLastSequence})`,
    );
  }
  const fit = new ConsumerFit(config, target, facts.consumers.length);
  for (const consumer of facts.consumers) {
    if (rewritten && isOwnConsumer(consumer.config)) {
      leaveOut.push({ name: consumer.name, reason: "temporary consumer created by Relight" });
      continue;
    }
    if (rewritten && isOrdered(consumer)) {
      leaveOut.push({ name: consumer.name, reason: "ordered consumers are recreated by their clients" });
      continue;
    }
    const home = { stream: config, version: target.version, limits: limitsFor(target.account, config) };
    const { fields, notes, refusal } = adaptConsumer(consumer.config, home);
    const reason = isStreamName(consumer.name)
      ? (refusal ?? fit.reasonAgainst(consumer.name, consumer.config))
      : "invalid consumer name";
    if (reason !== undefined) {
      leaveOut.push({ name: consumer.name, reason });
      warnings.push(`consumer "${consumer.name}" is skipped: ${reason}${howToCreate(consumer)}`);
      continue;
    }
    if (mayStartAgain(consumer, target)) change.push({ name: consumer.name, fields, keepsStart: true });
    else if (Object.keys(fields).length > 0) change.push({ name: consumer.name, fields });
    for (const note of notes) warnings.push(`consumer "${consumer.name}": ${note}`);
  }
  return { leaveOut, change, warnings: [...warnings, ...fit.warnings] };
}

/**
 * In a cluster before 2.15, a restored consumer that has had no delivery can start by its policy again, at once or after
 * a restart. It then skips the messages that wait for it. Pure.
 */
export function mayStartAgain(
  consumer: ConsumerFacts,
  { clustered, version }: Pick<RestoreTarget, "clustered" | "version">,
): boolean {
  const { config, state } = consumer;
  const isUnstarted = state?.delivered.consumer_seq === 0 && !isOrdered({ config });
  const isForgotten = clustered && versionRules(version).electsEmptyConsumers;
  return isUnstarted && isForgotten && skipsIfRestarted(consumer);
}

/** A consumer that is left out loses its position: says where a new one has to start. */
function howToCreate({ state }: ConsumerFacts): string {
  const floor = state?.ack_floor.stream_seq ?? 0;
  return floor === 0 ? "" : `. Create a replacement that starts at sequence ${floor + 1} (the ack floor was ${floor})`;
}

/**
 * Ordered consumers of bucket watchers and readers, which no client will use again. Source: nats.go
 * `jetstream/ordered.go`.
 */
export const isOrdered = ({ config }: Pick<ConsumerFacts, "config">): boolean =>
  !config.durable_name && config.ack_policy === "none" && config.mem_storage === true;

/**
 * Changes the delivery subjects of push consumers if a stream is restored next to its original. Otherwise the programs
 * of the original would receive old messages again. Pure.
 */
export function planPushCopies(
  consumers: readonly ConsumerFacts[],
  { original, copy }: { readonly original: string; readonly copy: string },
): { readonly change: readonly ConsumerChange[]; readonly changes: readonly string[] } {
  const change: ConsumerChange[] = [];
  const changes: string[] = [];
  for (const { name, config } of consumers) {
    if (!config.deliver_subject) continue;
    const subject = `_RELIGHT.DELIVER.${copy}.${name}`;
    change.push({ name, fields: { deliver_subject: subject } });
    changes.push(
      `consumer "${name}" delivers to ${subject} instead of ${config.deliver_subject}, so that clients of "${original}" do not receive its messages`,
    );
  }
  return { change, changes };
}
