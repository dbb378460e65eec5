import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import type { ConsumerOutcome } from "../../source/backup-source.ts";
import type { Fault } from "../plan/fault.ts";
import { idleLimit } from "../plan/plan-lifetimes.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { consumersSentOnDisk, isSentAsV1 } from "../plan/sent-format.ts";
import { type ComparedConsumer, toComparedConsumer } from "./compare/compare-consumers.ts";
import { compareStream } from "./compare/compare-stream.ts";
import { type Deviation, judgeDeviations } from "./compare/deviation.ts";
import { type ConsumerJump, findChangedSettings, findJump } from "./consumer-faults.ts";

export interface RestoreOutcome {
  /** Differences that make the restore a failure. */
  readonly mismatches: readonly string[];
  readonly notes: readonly string[];
  /** The stream has its messages, but something around it is known to be wrong. */
  readonly faults?: readonly Fault[] | undefined;
  readonly consumers: readonly ConsumerOutcome[];
  /** New messages that arrived after the restore. */
  readonly arrived: number;
  /** The one of `notes` that tells of them. */
  readonly arrivedNote?: string | undefined;
  /** Consumers that have delivered less than the archive says. A client or an election has reset them. */
  readonly overtaken?: readonly string[];
  /** Those of them that have delivered nothing, so no client is at work there. */
  readonly unstarted?: readonly string[];
  /** Consumers that have restarted beyond their position. */
  readonly jumps?: readonly ConsumerJump[];
}

/** Says what the plan and the archive expect of the restored stream, and judges what deviates. Pure. */
export function verifyRestored(
  plan: RestorePlan,
  facts: ArchiveFacts,
  info: StreamInfo,
  consumers: readonly ConsumerInfo[],
): RestoreOutcome {
  const { expected } = plan;
  const { state } = info;
  const arrived = Math.max(0, state.last_seq - expected.streamLastSequence);
  const isRecreated = plan.route === "by-message" || plan.route === "through-mirror";
  const isQueue = removesAcknowledged(plan.config);
  const taken = isQueue ? deliveriesSince(isRecreated ? [] : facts.consumers, consumers) : 0;
  const counters = {
    messages: { backedUp: expected.messages, fewest: expected.atLeast - taken, most: expected.messages + arrived },
    firstSequence: expected.firstSequence,
    lastSequence: expected.streamLastSequence,
  };
  const wanted = facts.consumers.filter(({ name }) => expected.consumers.includes(name));
  const found = isRecreated ? consumers.map((one) => effectivePosition(one, state.first_seq)) : consumers;
  const deviations = compareStream(
    { counters, consumers: wanted.map(archivedPosition) },
    { info, consumers: found.map(toComparedConsumer) },
  );
  const byConsumer = Map.groupBy(deviations, ({ consumer }) => consumer);
  const judged = judgeDeviations(byConsumer.get(undefined) ?? [], { "removed-messages": "note" });
  const mismatches = [...judged.differences];
  const notes = [...judged.notes];
  const outcomes = wanted.map((one) => consumerOutcome(one, byConsumer.get(one.name)?.[0]));
  for (const outcome of outcomes) {
    if (outcome.outcome === "missing") mismatches.push(outcome.text);
    // The clients of a merged stream keep running.
    else if (outcome.outcome !== "exact" && (outcome.outcome !== "ahead" || plan.action !== "merge"))
      notes.push(outcome.text);
  }
  const archived = new Map(facts.consumers.map(({ name, state }) => [name, state?.delivered]));
  const inexact = new Set(outcomes.filter(({ outcome }) => outcome !== "exact").map(({ name }) => name));
  const sentOnDisk = new Set(consumersSentOnDisk(plan));
  const overtaken = consumers.filter(({ name, config, delivered: { consumer_seq, stream_seq } }) => {
    // One in memory loses its position in a v1 archive without any race.
    const wasSent = !config.mem_storage || !isSentAsV1(plan) || sentOnDisk.has(name);
    const was = !isRecreated && wasSent && inexact.has(name) && archived.get(name);
    return was && (consumer_seq < was.consumer_seq || stream_seq < was.stream_seq);
  });
  const unstarted = overtaken.filter(({ delivered }) => delivered.consumer_seq === 0);
  const reset = overtaken.length > 0 && { overtaken: overtaken.map(nameOf), unstarted: unstarted.map(nameOf) };
  const actual = new Map(consumers.map((consumer) => [consumer.name, consumer]));
  const pairs = wanted.flatMap((consumer) => {
    const restored = actual.get(consumer.name);
    return restored ? [[consumer, restored] as const] : [];
  });
  const jumps = pairs.flatMap((pair) => findJump(...pair, info, isRecreated) ?? []);
  const faults = pairs.flatMap((pair) => findChangedSettings(plan.stream, ...pair) ?? []);
  const findings = { ...(jumps.length > 0 && { jumps }), ...(faults.length > 0 && { faults }) };
  return { mismatches, notes, consumers: outcomes, arrived, ...reset, ...findings };
}

const nameOf = ({ name }: ConsumerInfo): string => name;

/** Clients that are connected take messages from a queue as soon as it is there. Each needs a delivery. */
function deliveriesSince(archived: ArchiveFacts["consumers"], consumers: readonly ConsumerInfo[]): number {
  const floors = new Map(archived.map(({ name, state }) => [name, state?.ack_floor.consumer_seq]));
  return consumers.reduce(
    (sum, { name, delivered }) => sum + Math.max(0, delivered.consumer_seq - (floors.get(name) ?? 0)),
    0,
  );
}

/**
 * The effective position of a consumer that was created again: if it has delivered nothing, it is right before the
 * first message of the stream, whatever floor the server reports.
 */
function effectivePosition(info: ConsumerInfo, firstSequence: number): ConsumerInfo {
  if (info.delivered.consumer_seq > 0) return info;
  const stream_seq = Math.max(info.delivered.stream_seq, firstSequence - 1);
  return { ...info, delivered: { ...info.delivered, stream_seq }, ack_floor: { ...info.ack_floor, stream_seq } };
}

/** How long the verification can take on a busy server. */
const soonNs = 30_000_000_000;

type ArchivedConsumer = ArchiveFacts["consumers"][number];

const archivedPosition = ({ name, state }: ArchivedConsumer): ComparedConsumer => ({
  name,
  position: state ? { delivered: state.delivered.stream_seq, ackFloor: state.ack_floor.stream_seq } : undefined,
});

function consumerOutcome(archived: ArchivedConsumer, deviation: Deviation | undefined): ConsumerOutcome {
  const { name, state, setBackFrom } = archived;
  if (deviation?.code === "consumer-missing") {
    const expired = expiryText(archived);
    return expired ? { name, outcome: "no-state", text: expired } : { name, outcome: "missing", text: deviation.text };
  }
  if (deviation)
    return { name, outcome: deviation.code === "consumer-ahead" ? "ahead" : "behind", text: deviation.text };
  if (!state)
    return { name, outcome: "no-state", text: `consumer "${name}" will start according to its deliver policy` };
  if (setBackFrom === undefined)
    return { name, outcome: "exact", text: `consumer "${name}" is at its backed-up position` };
  const end = `${state.delivered.stream_seq}, the end of the restored stream`;
  return { name, outcome: "behind", text: `consumer "${name}" was moved back from sequence ${setBackFrom} to ${end}` };
}

/** The server deletes idle consumers: ephemeral ones soon, durable ones after their inactive_threshold. */
function expiryText(archived: ArchivedConsumer): string | undefined {
  const { name, config } = archived;
  if (!config.durable_name) return `ephemeral consumer "${name}" expired after the restore`;
  const limit = idleLimit(archived);
  if (limit === undefined || limit >= soonNs) return undefined;
  return `consumer "${name}" expired after the restore (inactive for ${limit / 1e9} s)`;
}
