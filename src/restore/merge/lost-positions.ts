import { ignoring } from "../../errors.ts";
import type { ConsumerState } from "../../formats/filestore/consumer-state.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { isHeld } from "../../jetstream/held-consumer.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { Context } from "../../system/context.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import { startsAtEnd } from "../plan/consumer-positions.ts";
import type { Fault, Findings } from "../plan/fault.ts";
import { recoverSkippedHint } from "../send/consumer-faults.ts";
import { awaitReplicas } from "../send/scale-up.ts";
import { reportedConsumers } from "../swap/leader-info.ts";
import type { PlannedMerge } from "./planned-merge.ts";

/**
 * Compares the consumers of a stream that a killed merge has restored, and may not have proven. Before 2.15, a consumer
 * that gets its replicas can elect an empty one. Call it before the hold ends. It changes nothing, and never throws.
 */
export async function checkLostPositions(
  context: Context,
  session: Session,
  planned: PlannedMerge,
): Promise<Partial<Findings>> {
  const { live, config, work } = planned;
  // Only such a stream is restored on one server first, and looks complete before its consumers are compared.
  const isScaled = (config.num_replicas ?? 1) > 1 && config.storage !== "memory" && !removesAcknowledged(config);
  if (!live || holderOf(live.info).stage !== "restored" || !isScaled) return {};
  if (!versionRules(session.api.hostVersion).electsEmptyConsumers) return {};
  const electing = live.reported.filter(({ config: own }) => own.durable_name && own.num_replicas !== 1);
  const names = electing.map(({ name }) => name);
  // A further swap has taken the consumers as the plan saw them.
  const late = work === "open" ? await awaitReplicas(context, session.api, config, names) : [];
  const now = work === "open" ? await reportedConsumers(session, live.info, context).catch(ignoring()) : electing;
  const sent = sentStates(planned);
  const reset = (now ?? electing).filter((one) => names.includes(one.name) && isReset(one, sent?.get(one.name)));
  // A worker may have taken all messages again meanwhile, and the counts are then as if nothing had happened.
  const isKnown = (one: ConsumerInfo): boolean =>
    Boolean(sent && now) && !late.includes(one.name) && (isHeld(one.config) || isIdle(one, sent?.get(one.name)));
  const unknown = electing.filter((one) => !reset.some(({ name }) => name === one.name) && !isKnown(one));
  const faults = reset.map((consumer) =>
    lostPosition(consumer, config.name, sent?.get(consumer.name)?.ackFloor.stream),
  );
  const why = "a restore can reset consumers on nats-server versions before 2.15";
  const note = `cannot determine whether ${formatConsumerNames(unknown)} repeated or skipped messages after the interruption (${why})`;
  return { faults, notes: unknown.length > 0 ? [note] : [] };
}

/** `floor`: it had acknowledged all messages up to this sequence. Pure. */
export function lostPosition(
  { name, config }: Pick<ConsumerInfo, "name" | "config">,
  stream: string,
  floor = 0,
): Fault {
  const lost = (effect: string): string =>
    `consumer "${name}" lost its position and will ${effect} messages (expected to resume at sequence ${floor + 1})`;
  if (startsAtEnd(config)) return { text: lost("skip"), hint: recoverSkippedHint(stream, name, config, floor + 1) };
  return {
    text: lost("repeat or skip"),
    hint: `If necessary, stop the consumer's clients and recreate the consumer at sequence ${floor + 1}. Check its current position: ${shellCommand`nats consumer info ${stream} ${name}`}`,
  };
}

/** A worker that began again would not stop just where it had been. Pure. */
const isIdle = ({ delivered, num_pending }: ConsumerInfo, sent: ConsumerState | undefined): boolean =>
  num_pending > 0 &&
  delivered.consumer_seq === (sent?.delivered.consumer ?? 0) &&
  delivered.stream_seq === (sent?.delivered.stream ?? 0);

/** Undefined if the plan has other backups than the killed merge had, whose consumers may be further on. Pure. */
function sentStates({ unfinished, backups, merge }: PlannedMerge): ReadonlyMap<string, ConsumerState> | undefined {
  if (unfinished?.backups.length !== backups.length) return undefined;
  // A reset restarts the delivery count of an in-memory consumer, but keeps its position.
  const kept = merge.older.consumers.filter(({ config }) => !config.mem_storage);
  return new Map(kept.flatMap(({ name, state }) => (state ? [[name, state] as const] : [])));
}

/** Only a reset lowers the count of deliveries. Pending deliveries are left out, because `sent` may list too many. Pure. */
function isReset({ delivered }: ConsumerInfo, sent: ConsumerState | undefined): boolean {
  if (!sent) return false;
  if (delivered.consumer_seq > 0) return delivered.consumer_seq < sent.ackFloor.consumer;
  return sent.delivered.consumer > 0 || delivered.stream_seq < sent.ackFloor.stream;
}
