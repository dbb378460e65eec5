import type { ConsumerInfo } from "../jetstream/api-types.ts";
import { timeText } from "../text/text.ts";
import type { ConsumerOutcome } from "./backup-source.ts";
import type { StreamReader } from "./stream-reader.ts";
import type { StreamState } from "./stream-state.ts";

/**
 * The consumers that may not be where they were at a moment. Only backups know their positions, so a consumer is exact
 * only if the backups before and after the moment agree. Pure.
 */
export function consumersOfMoment(
  { entry: { takenAt }, until, seenUntil }: StreamState,
  { record, between }: StreamReader,
): readonly ConsumerOutcome[] {
  // Without a cutoff time, the state is exactly one backup.
  if (until === undefined) return [];
  const describe = ({ name }: ConsumerInfo, outcome: ConsumerOutcome["outcome"], text: string): ConsumerOutcome => {
    return { name, outcome, text: `consumer "${name}" ${text}` };
  };
  const hasOnlyLaterBackup = seenUntil !== undefined;
  if (hasOnlyLaterBackup) {
    return record.consumers
      .filter(({ delivered }) => delivered.stream_seq > 0)
      .map((consumer) =>
        describe(
          consumer,
          "ahead",
          `uses its position from a later backup (${timeText(takenAt)}) and may skip messages`,
        ),
      );
  }
  const later = new Map(between?.later.consumers.map((consumer) => [consumer.name, consumer]));
  const rewound = record.consumers.flatMap((consumer) => {
    const inLaterBackup = later.get(consumer.name);
    if (inLaterBackup && positionOf(inLaterBackup) === positionOf(consumer)) return [];
    const back = `uses its position from ${timeText(takenAt)} (ack floor ${consumer.ack_floor.stream_seq})`;
    return [
      describe(consumer, "behind", `${back}. ${describeProgress(consumer, inLaterBackup, between !== undefined)}`),
    ];
  });
  const earlierNames = new Set(record.consumers.map(({ name }) => name));
  const created = [...later.values()]
    .filter(({ name }) => !earlierNames.has(name))
    .filter((consumer) => consumer.config.durable_name && Date.parse(consumer.created) <= until.getTime())
    .map((consumer) =>
      describe(consumer, "missing", `is missing because it was created after the backup from ${timeText(takenAt)}`),
    );
  return [...rewound, ...created];
}

function describeProgress(consumer: ConsumerInfo, inLaterBackup: ConsumerInfo | undefined, hasLater: boolean): string {
  if (!hasLater) return "Messages acknowledged after that time will be redelivered";
  if (inLaterBackup === undefined) return "The consumer was deleted before the next backup";
  const floor = inLaterBackup.ack_floor.stream_seq;
  const moved =
    floor === consumer.ack_floor.stream_seq
      ? "The position had changed by the next backup"
      : `The ack floor in the next backup is ${floor}`;
  return `${moved}, so messages may be redelivered`;
}

const positionOf = ({ delivered, ack_floor, num_ack_pending }: ConsumerInfo): string =>
  `${delivered.stream_seq} ${ack_floor.stream_seq} ${num_ack_pending}`;
