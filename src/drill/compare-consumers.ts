import { countMessages } from "../formats/sequence-difference.ts";
import type { ConsumerInfo } from "../jetstream/api-types.ts";
import type { StreamContent } from "./stream-content.ts";

/**
 * Compares consumers with their earlier state. With `restored`, a consumer may resume at its acknowledgement floor, and
 * a note reports that. Pure.
 */
export function compareConsumers(
  before: readonly ConsumerInfo[],
  after: Pick<StreamContent, "consumers" | "silentConsumers">,
  { restored, notes }: { readonly restored: boolean; readonly notes: string[] },
): readonly string[] {
  const differences = after.silentConsumers.map((name) => `consumer ${name} does not answer`);
  const there = new Map(after.consumers.map((consumer) => [consumer.name, consumer]));
  for (const was of before) {
    const is = there.get(was.name);
    there.delete(was.name);
    if (!is) {
      if (!after.silentConsumers.includes(was.name)) differences.push(`consumer ${was.name} is missing`);
      continue;
    }
    const changes = changesOf(was, is);
    if (changes.length === 0) continue;
    if (restored && standsAtFloor(was, is)) {
      notes.push(
        `consumer ${was.name} resumes at its acknowledgement floor: ${countMessages(was.num_ack_pending)} delivered again`,
      );
    } else differences.push(`consumer ${was.name}: ${changes.join(", ")}`);
  }
  for (const name of there.keys()) differences.push(`consumer ${name} was not there before`);
  return differences;
}

function changesOf(was: ConsumerInfo, is: ConsumerInfo): readonly string[] {
  const facts: readonly (readonly [string, (consumer: ConsumerInfo) => number])[] = [
    ["delivered up to", ({ delivered }) => delivered.stream_seq],
    ["acknowledged up to", ({ ack_floor }) => ack_floor.stream_seq],
    ["unacknowledged", ({ num_ack_pending }) => num_ack_pending],
  ];
  return facts.flatMap(([name, of]) => (of(was) === of(is) ? [] : [`${name} ${of(is)} instead of ${of(was)}`]));
}

/**
 * A cluster's snapshot has no list of unacknowledged messages, so the consumer resumes at its acknowledgement floor.
 */
function standsAtFloor(was: ConsumerInfo, is: ConsumerInfo): boolean {
  const floor = was.ack_floor.stream_seq;
  return is.delivered.stream_seq === floor && is.ack_floor.stream_seq === floor && is.num_ack_pending === 0;
}
