// Reads the servers with raw requests, and shares no code with Relight.
import { setTimeout as sleep } from "node:timers/promises";
import { askLeader } from "../../ask-leader.ts";
import { jsRequest } from "../../js-request.ts";
import { fetchAvailable } from "../../pull.ts";
import type { Damage } from "./cause-accident.ts";
import type { Tenant } from "./installation.ts";
import { type Copy, consumerName, readPayloads, type Scene } from "./scene.ts";

/** A copy that lost its origin retries with a backoff of up to 2 minutes. */
const copyTimeoutMs = 150_000;

/** The properties of a decoy, each as JSON. */
export type DecoyState = Readonly<Record<"config" | "created" | "cluster" | "messages" | "consumer", string>>;

interface ConsumerFacts {
  readonly ack_floor: { readonly stream_seq: number };
  readonly num_pending: number;
}

export async function readDecoy({ connection }: Tenant, stream: string): Promise<DecoyState> {
  const { info, messages } = await askLeader(connection, stream);
  const consumer = await jsRequest<ConsumerFacts>(connection, `CONSUMER.INFO.${stream}.${consumerName}`);
  return {
    config: JSON.stringify(info.config),
    created: JSON.stringify(info.created),
    cluster: JSON.stringify(info.cluster?.name ?? null),
    messages: JSON.stringify(messages),
    consumer: JSON.stringify([consumer.ack_floor.stream_seq, consumer.num_pending]),
  };
}

/** A decoy that was on the lost disk has been restored too, so only its messages and its consumer must be the same. */
export function compareDecoy(before: DecoyState, after: DecoyState, wasRestored: boolean): string[] {
  const properties = wasRestored ? (["messages", "consumer"] as const) : (Object.keys(before) as (keyof DecoyState)[]);
  const changed = properties.filter((property) => before[property] !== after[property]);
  return changed.length === 0 ? [] : [`changed: ${changed.join(", ")}`];
}

export interface ExpectedMessages {
  /** Each must occur as often as it is listed. */
  readonly required: readonly string[];
  /** Each may occur once, if it is not required. */
  readonly optional?: readonly string[];
  readonly allowsDuplicates?: boolean;
}

/** Reports gaps, duplicates and foreign messages. Pure. */
export function compareMessages(actual: readonly string[], expected: ExpectedMessages): string[] {
  const { required, optional = [], allowsDuplicates = false } = expected;
  const allowed = [...required, ...subtract(optional, required)];
  const surplus = subtract(actual, allowed);
  const findings = {
    missing: subtract(required, actual),
    duplicated: allowsDuplicates ? [] : surplus.filter((message) => allowed.includes(message)),
    unexpected: surplus.filter((message) => !allowed.includes(message)),
  };
  return Object.entries(findings)
    .filter(([, messages]) => messages.length > 0)
    .map(([finding, messages]) => `${messages.length} ${finding} (${abbreviate(messages)})`);
}

/** Checks the victim stream's messages, its cluster and its consumer. This consumes the consumer's messages. */
export async function judgeTarget(scene: Scene, damage: Damage): Promise<string[]> {
  const { connection } = scene.installation.victim;
  const { info, messages } = await askLeader(connection, scene.stream);
  const stored = messages.map(({ data }) => atob(data ?? ""));
  const faults = compareMessages(stored, damage);
  const requiredAsStored = stored.filter((message) => damage.required.includes(message));
  if (faults.length === 0 && requiredAsStored.join() !== damage.required.join()) faults.push("messages out of order");
  if (scene.homeCluster !== undefined && info.cluster?.name !== scene.homeCluster)
    faults.push(`moved from cluster ${scene.homeCluster} to ${info.cluster?.name}`);
  if (faults.length > 0) return faults;
  const deliveries = await fetchAvailable(connection, scene.stream, consumerName, 1_000);
  const delivered = deliveries.map(({ payload }) => Buffer.from(payload).toString());
  const pending = subtract(stored, scene.acknowledged);
  return compareMessages(delivered, { required: pending }).map((fault) => `deliveries to its consumer: ${fault}`);
}

/** Waits until the copy has the last required message, which is the newest one of its origin, and then checks it. */
export async function judgeCopy(
  { tenant, stream, otherMessages }: Copy,
  expected: ExpectedMessages,
): Promise<string[]> {
  const newest = expected.required.at(-1) ?? "";
  const deadline = Date.now() + copyTimeoutMs;
  let copied = await readPayloads(tenant, stream);
  while (!copied.includes(newest) && Date.now() < deadline) {
    await sleep(1_000);
    const { state } = await jsRequest<{ state: { messages: number } }>(tenant.connection, `STREAM.INFO.${stream}`);
    if (state.messages !== copied.length) copied = await readPayloads(tenant, stream);
  }
  return compareMessages(copied, { ...expected, required: [...otherMessages, ...expected.required] });
}

/** The difference of two multisets. */
export function subtract(messages: readonly string[], removed: readonly string[]): string[] {
  const remaining = [...messages];
  for (const message of removed) {
    const index = remaining.indexOf(message);
    if (index >= 0) remaining.splice(index, 1);
  }
  return remaining;
}

function abbreviate(messages: readonly string[]): string {
  return messages.length <= 2 ? messages.join(", ") : `${messages[0]} ... ${messages.at(-1)}`;
}
