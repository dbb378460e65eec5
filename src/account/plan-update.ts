import { Flag } from "../hints/flag.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { ConsumerInfo, StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import { comparedStream, describeFields, differingFields } from "../jetstream/compared-config.ts";
import { isAtLeast, type ServerVersion } from "../jetstream/server-version.ts";
import { limitRefusals } from "../restore/plan/account-limits.ts";
import { configRefusals, sourceRefusals } from "../restore/plan/config-refusals.ts";
import { planConfig } from "../restore/plan/plan-config.ts";
import type { Refusal, RestoreTarget } from "../restore/plan/restore-plan.ts";
import { countText } from "../text/text.ts";
import { consumerConflicts } from "./consumer-conflicts.ts";
import { fixedStreamFields } from "./fixed-settings.ts";
import type { MeasuredLosses } from "./measure-losses.ts";
import { planConsumerUpdates } from "./plan-consumer-updates.ts";
import { planStreamLosses } from "./plan-losses.ts";
import type { LiveStream, UpdateLoss, UpdateOptions, UpdatePlan, WantedStream } from "./update-plan.ts";

export interface PlannedConfig {
  readonly config: StreamConfig;
  /** Differences from the backup, and the reasons. */
  readonly notes: readonly string[];
}

/** The new configuration of an existing stream, from its backup and the options of the user. Pure. */
export function planLiveConfig(
  backup: StreamConfig,
  info: StreamInfo,
  target: RestoreTarget,
  options: UpdateOptions,
): PlannedConfig {
  const notes: string[] = [];
  const { first_seq: first = 0, ...rest } = backup;
  const { state } = info;
  const facts = { messages: state.messages, firstSequence: state.first_seq, streamLastSequence: state.last_seq };
  // Do not change first_seq: with another value the server would empty the stream at its next start.
  const same = first === (info.config.first_seq ?? 0);
  const config = planConfig(
    { config: same ? rest : backup, facts },
    target,
    { ...options, ifExists: "fail" },
    { changes: notes, warnings: [] },
  );
  return { config: same && first > 0 ? { ...config, first_seq: first } : config, notes };
}

/** Plans the update of an existing stream and its consumers, with all losses and refusals. Pure. */
export function planUpdate(
  wanted: WantedStream,
  live: LiveStream,
  target: RestoreTarget,
  { planned, measured }: { readonly planned: PlannedConfig; readonly measured: MeasuredLosses },
): UpdatePlan {
  const { info } = live;
  const { config } = planned;
  const { version } = target;
  const before = comparedStream(info.config);
  const after = comparedStream(config);
  const fields = differingFields(before, after);
  const consumers = planConsumerUpdates(wanted.consumers, live, config, version);
  const refusals: Refusal[] = [];
  const losses = [...consumers.losses];
  if (fields.length > 0) {
    refusals.push(...streamRefusals(wanted.config, config, live, target));
    const fixed = fixedStreamFields(before, after, version);
    if (fixed.length > 0) refusals.unshift(fixedFieldsRefusal(config.name, describeFields(fixed, info.config, config)));
    const created = consumers.updates.filter(({ action }) => action === "create");
    losses.unshift(...planStreamLosses(live, { config, consumers: created }, measured, version));
    losses.push(...lostPositions(live, config, version));
  }
  refusals.push(...consumers.refusals);
  if (fields.length > 0 || consumers.updates.length > 0) {
    refusals.push(...consumerConflicts(config, live, consumers.updates));
  }
  const forGood = fixedStreamFields(after, before, version);
  const changes = [...describeFields(fields, info.config, config), ...consumers.changes];
  const actionIfAllowed = changes.length > 0 ? "update" : "unchanged";
  return {
    stream: config.name,
    action: refusals.length > 0 ? "refuse" : actionIfAllowed,
    config,
    changesStream: fields.length > 0,
    consumers: consumers.updates,
    changes,
    notes: [
      ...(forGood.length > 0 ? [`irreversible changes: ${forGood.join(", ")}`] : []),
      ...planned.notes.map((note) => `differs from the backup: ${note}`),
      ...consumers.notes,
    ],
    losses,
    refusals,
  };
}

/** Reasons why a server would refuse the new configuration of the stream. */
function streamRefusals(
  backup: StreamConfig,
  config: StreamConfig,
  live: LiveStream,
  target: RestoreTarget,
): Refusal[] {
  const { info } = live;
  const edit = `Edit the stream manually: ${shellCommand`nats stream edit ${config.name}`}`;
  const refusals = configRefusals(config, target, {
    config: edit,
    subjects: "Change the subjects of one of the overlapping streams.",
  });
  // Only a restore has the option --config, which the hints of the following refusals suggest.
  refusals.push(...sourceRefusals(backup, target.version).map((one) => ({ ...one, hint: edit })));
  // Ignore limits that the stream already exceeds: other settings can still change.
  const facts = { decodedBytes: info.state.bytes, consumers: [] };
  const broken = limitRefusals(info.config, facts, target.account, info).map(({ code }) => code);
  const limits = limitRefusals(config, facts, target.account, info).filter(({ code }) => !broken.includes(code));
  const isOfConfig = ({ code }: Refusal): boolean =>
    ["account-reservation", "account-consumers", "account-max-bytes"].includes(code);
  refusals.push(...limits.map((one) => (isOfConfig(one) ? { ...one, hint: edit } : one)));
  const moves = config.placement != null && differs("placement", info.config, config);
  if (moves && target.clustered && differs("num_replicas", info.config, config)) {
    refusals.push({
      code: "move-and-scale",
      text: "placement and num_replicas cannot be changed in the same update",
      hint: `Run the command with ${Flag.replicas} ${info.config.num_replicas ?? 1} first. After the stream has moved, rerun without that flag.`,
    });
  }
  return refusals;
}

const differs = (field: string, before: StreamConfig, after: StreamConfig): boolean =>
  differingFields(comparedStream(before), comparedStream(after)).includes(field);

function fixedFieldsRefusal(stream: string, fixed: readonly string[]): Refusal {
  return {
    code: "fixed",
    text: `some settings cannot be changed on an existing stream (${fixed.join("; ")})`,
    hint:
      `Pass ${Flag.ifExists} replace to replace the stream after a safety backup. To keep the ` +
      `current messages, first back up the stream: ${shellCommand`relight stream backup ${stream} ./now`}. Then apply the new settings with ` +
      `relight stream restore ./now --config <backup.json or stream_${stream}.json of this backup> ${Flag.ifExists} replace.`,
  };
}

/**
 * Consumers that may lose state when their stream gets fewer replicas, or moves. Seen on clusters of 2.9.25 to 2.14.6:
 * a consumer with another leader than its stream moves to the stream's leader. With a single replica it loses its
 * unacknowledged messages, and on 2.9 its position. With more it can lose the deliveries of the last second. Pure.
 */
function lostPositions({ info, consumers }: LiveStream, config: StreamConfig, version: ServerVersion): UpdateLoss[] {
  const { config: before, cluster } = info;
  const had = before.num_replicas ?? 1;
  const gets = config.num_replicas ?? 1;
  const fields = differingFields(comparedStream(before), comparedStream(config));
  if (!cluster?.leader || isAtLeast(version, 2, 15)) return [];
  if (gets < had) {
    return consumers
      .filter((consumer) => consumer.cluster?.leader !== cluster.leader)
      .flatMap((consumer) => {
        const { num_replicas: own } = consumer.config;
        const alone = Boolean(own) && Number(own) < had;
        const text = lostState(consumer, alone, version);
        if (text === undefined) return [];
        const edit = shellCommand`nats consumer edit ${before.name} ${consumer.name} --replicas ${had}`;
        return [
          lossOf(consumer, `num_replicas ${gets}: ${text}${alone ? `. To prevent this, first run: ${edit}` : ""}`),
        ];
      });
  }
  const moves = fields.includes("placement") && config.placement != null;
  if (!moves || had > 1 || isAtLeast(version, 2, 11)) return [];
  return consumers.map((consumer) =>
    lossOf(consumer, "placement: the consumer may restart from the first message after the stream moves"),
  );
}

const lossOf = ({ name }: ConsumerInfo, text: string): UpdateLoss => ({
  by: `consumer ${name}`,
  messages: null,
  text: `consumer "${name}": ${text}`,
});

function lostState(consumer: ConsumerInfo, alone: boolean, version: ServerVersion): string | undefined {
  const { num_ack_pending: pending, delivered } = consumer;
  if (alone && !isAtLeast(version, 2, 10))
    return delivered.stream_seq > 0 ? "the consumer will restart from the first message" : undefined;
  return pending > 0 ? `${countText(pending, "unacknowledged message")} may not be redelivered` : undefined;
}
