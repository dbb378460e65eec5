import { hasConsumerExpired } from "../../backup/loss/former-consumers.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import { timeText } from "../../text/text.ts";

/** A consumer that has lost its position. */
export interface ConsumerAccident extends Pick<StreamEntry, "account" | "stream"> {
  readonly consumer: string;
  /** `ahead`: it is or was ahead of its stream, and so skips messages. */
  readonly kind: FormerConsumer["cause"];
  /** The time of the last backup with its old position; RFC 3339. Null: there is none. */
  readonly backup: string | null;
  /** With the kind `ahead`: a server lost the consumer's state. */
  readonly isStateLost?: true;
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
      return {
        account,
        stream,
        consumer,
        kind: last.cause,
        backup: first.backup ?? null,
        ...(last.isStateLost && { isStateLost: last.isStateLost }),
      };
    },
  );
}

const happened: Readonly<Record<ConsumerAccident["kind"], string>> = {
  deleted: "was deleted",
  "created-anew": "was deleted and recreated",
  "went-back": "was rolled back to an earlier position",
  ahead: "moved past the end of the stream",
};

/** 'Consumer "ship" of ORDERS was deleted after its backup of ...'. Pure. */
export function consumerAccidentText({ stream, consumer, kind, backup, isStateLost }: ConsumerAccident): string {
  const when = backup === null ? "" : ` after the backup at ${timeText(backup)}`;
  if (isStateLost) return `Consumer "${consumer}" of ${stream} lost its position${when}, and may have skipped messages`;
  return `Consumer "${consumer}" of ${stream} ${happened[kind]}${when}${kind === "ahead" ? ", so it skips messages" : ""}`;
}
