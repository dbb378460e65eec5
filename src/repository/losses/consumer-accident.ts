import { countText, timeText } from "../../text/text.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { FormerConsumer } from "../snapshots/stream-record.ts";

/** Whether the server may have removed it, as it does with the consumer of an instance that has ended. Pure. */
export const hasConsumerExpired = ({ cause, config }: FormerConsumer): boolean =>
  cause === "deleted" && Number(config.inactive_threshold ?? 0) > 0;

/** A consumer that has lost its position. */
export interface ConsumerAccident extends Pick<StreamEntry, "account" | "stream"> {
  readonly consumer: string;
  /** `ahead`: it is or was ahead of its stream, and so skips messages. `skipped`: it has passed messages without receiving them. */
  readonly kind: FormerConsumer["cause"];
  /** The time of the last backup with its old position; RFC 3339. Null: there is none. */
  readonly backup: string | null;
  /** With the kind `ahead`: a server lost the consumer's state. */
  readonly isStateLost?: true;
  /** Set if it has passed messages without receiving them, or an interest stream has dropped its backlog: how many. */
  readonly skipped?: number | undefined;
}

/** One for each consumer, the last one first. One that has expired counts only once an application wants it again. Pure. */
export function consumerAccidents(
  { account, stream }: Pick<StreamEntry, "account" | "stream">,
  former: readonly FormerConsumer[],
): readonly ConsumerAccident[] {
  return Array.from(
    Map.groupBy(former.filter((one) => !hasConsumerExpired(one)).toReversed(), ({ name }) => name),
    ([consumer, own]) => {
      const last = own[0] as FormerConsumer;
      const first = own.at(-1) as FormerConsumer;
      const skipped = own.reduce((sum, one) => sum + (one.backlog?.messages ?? one.skipped ?? 0), 0);
      return {
        account,
        stream,
        consumer,
        kind: last.cause,
        backup: first.backup ?? null,
        ...(last.isStateLost && { isStateLost: last.isStateLost }),
        ...(skipped > 0 && { skipped }),
      };
    },
  );
}

const happened: Readonly<Record<ConsumerAccident["kind"], string>> = {
  deleted: "was deleted",
  "created-anew": "was deleted and recreated",
  "went-back": "was rolled back to an earlier position",
  ahead: "moved past the end of the stream",
  skipped: "skipped messages",
};

/** 'Consumer "ship" of ORDERS was deleted after its backup of ...'. Pure. */
export function consumerAccidentText(accident: Omit<ConsumerAccident, "account">): string {
  const { stream, consumer, kind, backup, isStateLost, skipped } = accident;
  const when = backup === null ? "" : ` after the backup at ${timeText(backup)}`;
  if (isStateLost) return `Consumer "${consumer}" of ${stream} lost its position${when}, and may have skipped messages`;
  const subject = `Consumer "${consumer}" of ${stream}`;
  if (kind === "ahead") return `${subject} ${happened[kind]}${when}, so it skips messages`;
  if (!skipped) return `${subject} ${happened[kind]}${when}`;
  const messages = countText(skipped, "message");
  if (kind === "skipped")
    return `${subject} passed ${messages}${when} without receiving ${skipped === 1 ? "it" : "them"}`;
  // The old consumer may have received some of them after its last backup.
  return `${subject} ${happened[kind]}${when}, and may have missed ${messages}`;
}
