import { ignoring } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { isHeld } from "../../jetstream/held-consumer.ts";
import { holderOf } from "../../jetstream/holder.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { History } from "../../source/merge/history.ts";
import type { Context } from "../../system/context.ts";
import { consumerNames } from "../plan/consumer-names.ts";
import type { Findings } from "../plan/fault.ts";
import { awaitReplicas } from "../send/scale-up.ts";
import { reportedConsumers } from "../swap/find-led.ts";
import type { ConsumerCheck } from "../swap/swap-order.ts";
import type { LiveHistory } from "./live-history.ts";

/**
 * What a killed merge has sent, for a stream whose consumers it may not have compared. Before 2.15, a consumer that gets
 * its replicas can elect an empty one, and then counts its deliveries from 0.
 */
export interface SentPositions {
  /** By consumer: it had acknowledged so many deliveries. */
  readonly deliveries: ReadonlyMap<string, number>;
  /** The backups and the journal have every message of the stream. */
  readonly isRepeatable: boolean;
}

/** `older`: what the journal names. Undefined if no election can have reset a consumer of `live`. Pure. */
export function sentPositions(
  older: History,
  live: LiveHistory,
  config: StreamConfig,
  version: ServerVersion,
): SentPositions | undefined {
  // Only such a stream is restored on one server first, and is complete before its consumers are compared.
  const isScaled = (config.num_replicas ?? 1) > 1 && config.storage !== "memory" && !removesAcknowledged(config);
  if (!isScaled || !versionRules(version).electsEmptyConsumers || holderOf(live.info).stage !== "restored") return;
  const positioned = older.consumers.flatMap(({ name, config: own, state }) =>
    own.durable_name && !own.mem_storage && state?.ackFloor.consumer ? [[name, state.ackFloor.consumer] as const] : [],
  );
  if (positioned.length === 0) return;
  return { deliveries: new Map(positioned), isRepeatable: live.sequences.difference(older.sequences).count === 0 };
}

const resetOf = ({ deliveries }: SentPositions, reported: readonly ConsumerInfo[]): ConsumerInfo[] =>
  reported.filter(({ name, delivered }) => delivered.consumer_seq < (deliveries.get(name) ?? 0));

/**
 * The consumers that get their positions back if the stream is restored again. None if one of them has delivered since,
 * or if a pull waits: the deletion would end its worker. Pure.
 */
export function toRestoreAgain(sent: SentPositions, reported: readonly ConsumerInfo[]): string[] {
  const reset = resetOf(sent, reported);
  const isUnused =
    reset.every(({ delivered }) => delivered.consumer_seq === 0) && !reported.some((one) => one.num_waiting > 0);
  return sent.isRepeatable && isUnused ? reset.map(({ name }) => name) : [];
}

/** Pure. */
export const restoredAgainWarning = (names: readonly string[]): string =>
  `${consumerNames(names.map((name) => ({ name })))}: reset while the stream got its replicas, so the stream is restored again. ` +
  "What other consumers have got since the interrupted run, they get once more";

/** Waits until the consumers of a closed stream have their replicas, and compares them. Never throws. */
export async function checkPositions(
  context: Context,
  session: Session,
  sent: SentPositions,
  { live, config }: { readonly live: LiveHistory; readonly config: StreamConfig },
): Promise<ConsumerCheck> {
  const compared = live.reported.filter(({ name }) => sent.deliveries.has(name));
  const names = compared.map(({ name }) => name);
  const late = await awaitReplicas(context, session.api, config, names);
  const reported = await reportedConsumers(session, live.info, context).catch(ignoring());
  const reset = resetOf(sent, reported ?? compared);
  // A worker may have taken all messages again meanwhile, and the counts are then as if nothing had happened.
  const unknown = compared.filter(
    ({ name, config: own }) =>
      !reset.some((one) => one.name === name) && (!reported || late.includes(name) || !isHeld(own)),
  );
  return { ...findingsOf(config.name, reset, unknown), toRestoreAgain: toRestoreAgain(sent, reported ?? []) };
}

function findingsOf(stream: string, reset: readonly ConsumerInfo[], unknown: readonly ConsumerInfo[]): Findings {
  const faults = reset.map(({ name }) => ({
    text: `consumer "${name}" was reset while the stream got its replicas, and has begun again where its deliver policy says`,
    hint: `It may repeat or skip messages. See where it is: ${shellCommand`nats consumer info ${stream} ${name}`}`,
  }));
  const why =
    "before nats-server 2.15, adding replicas can reset a consumer, and the interrupted run has not checked that";
  const notes = unknown.length > 0 ? [`it is unknown whether ${consumerNames(unknown)} repeated messages: ${why}`] : [];
  return { faults, notes };
}
