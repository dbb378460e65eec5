import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { ConsumerOutcome } from "../../source/backup-source.ts";
import { idleLimit } from "../plan/plan-lifetimes.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";

export interface RestoreOutcome {
  /** Differences that make the restore a failure. */
  readonly mismatches: readonly string[];
  readonly notes: readonly string[];
  readonly consumers: readonly ConsumerOutcome[];
  /** New messages that arrived after the restore. */
  readonly arrived: number;
  /** The one of `notes` that tells of them. */
  readonly arrivedNote?: string | undefined;
  /** Consumers that have delivered less than the archive says. A client or an election has reset them. */
  readonly overtaken?: readonly string[];
}

/** Compares the restored stream with the plan and the archive. Pure. */
export function verifyRestored(
  plan: RestorePlan,
  facts: ArchiveFacts,
  info: StreamInfo,
  consumers: readonly ConsumerInfo[],
): RestoreOutcome {
  const mismatches: string[] = [];
  const notes: string[] = [];
  const { expected } = plan;
  const { state } = info;
  const arrived = Math.max(0, state.last_seq - expected.streamLastSequence);
  const anew = plan.route === "by-message" || plan.route === "through-mirror";
  const isQueue = (plan.config.retention ?? "limits") !== "limits";
  if (state.messages < expected.atLeast - (isQueue ? deliveriesSince(anew ? [] : facts.consumers, consumers) : 0)) {
    mismatches.push(`the stream has ${state.messages} messages, but the archive has ${expected.messages}`);
  } else if (state.messages < expected.messages) {
    notes.push(
      `${expected.messages - state.messages} of ${expected.messages} messages were removed: ` +
        "by max_age, limits or a TTL, or because they were acknowledged",
    );
  } else if (state.messages > expected.messages + arrived) {
    mismatches.push(
      `the stream has ${state.messages} messages, but the archive has ${expected.messages}: deleted messages came back`,
    );
  }
  if (state.last_seq < expected.streamLastSequence) {
    mismatches.push(`the last sequence is ${state.last_seq}, but was ${expected.streamLastSequence}`);
  }
  if (state.messages === expected.messages && expected.messages > 0 && state.first_seq !== expected.firstSequence) {
    mismatches.push(`the first sequence is ${state.first_seq}, but was ${expected.firstSequence}`);
  }
  const outcomes = facts.consumers
    .filter(({ name }) => expected.consumers.includes(name))
    .map((consumer) =>
      consumerOutcome(consumer, anew ? consumers.map((info) => effectivePosition(info, state.first_seq)) : consumers),
    );
  for (const outcome of outcomes) {
    if (outcome.outcome === "missing") mismatches.push(outcome.text);
    // The clients of a merged stream keep running.
    else if (outcome.outcome !== "exact" && (outcome.outcome !== "ahead" || plan.action !== "merge"))
      notes.push(outcome.text);
  }
  const archived = new Map(facts.consumers.map(({ name, state }) => [name, state?.delivered]));
  const inexact = new Set(outcomes.filter(({ outcome }) => outcome !== "exact").map(({ name }) => name));
  const overtaken = consumers
    .filter(({ name, delivered: { consumer_seq, stream_seq } }) => {
      const was = !anew && inexact.has(name) && archived.get(name);
      return was && (consumer_seq < was.consumer_seq || stream_seq < was.stream_seq);
    })
    .map(({ name }) => name);
  return { mismatches, notes, consumers: outcomes, arrived, ...(overtaken.length > 0 && { overtaken }) };
}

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

function consumerOutcome(archived: ArchiveFacts["consumers"][number], live: readonly ConsumerInfo[]): ConsumerOutcome {
  const { name, state } = archived;
  const info = live.find((consumer) => consumer.name === name);
  if (!info) {
    // The server deletes idle consumers: ephemeral ones soon, durable ones after their inactive_threshold.
    const limit = idleLimit(archived);
    if (!archived.config.durable_name) {
      return { name, outcome: "no-state", text: `ephemeral consumer "${name}" has expired again` };
    }
    return limit !== undefined && limit < soonNs
      ? {
          name,
          outcome: "no-state",
          text: `consumer "${name}" has expired again: no client used it for ${limit / 1e9} s`,
        }
      : { name, outcome: "missing", text: `consumer "${name}" is missing` };
  }
  if (!state) return { name, outcome: "no-state", text: `consumer "${name}" starts where its deliver policy says` };
  const [floor, delivered] = [info.ack_floor.stream_seq, info.delivered.stream_seq];
  const [wantFloor, wantDelivered] = [state.ack_floor.stream_seq, state.delivered.stream_seq];
  if (floor === wantFloor && delivered === wantDelivered) {
    if (archived.setBackFrom !== undefined) {
      const text = `consumer "${name}" is set back from ${archived.setBackFrom} to ${delivered}, the end of the restored stream`;
      return { name, outcome: "behind", text };
    }
    return { name, outcome: "exact", text: `consumer "${name}" is where it was` };
  }
  const was = `(delivered ${wantDelivered} → ${delivered}, ack floor ${wantFloor} → ${floor})`;
  return floor < wantFloor || delivered < wantDelivered
    ? {
        name,
        outcome: "behind",
        text: `consumer "${name}" is behind where it was ${was}; some messages will be delivered again`,
      }
    : { name, outcome: "ahead", text: `consumer "${name}" is ahead of where it was ${was}` };
}
