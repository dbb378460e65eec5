import { bucketKind } from "../../operations/archive-read/bucket-content.ts";
import type { RepositoryFacts } from "../../operations/repository-overview/facts.ts";
import type { PastDrillReport } from "../../operations/restore-drill/sign-report.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import type { Unexpected } from "../../repository/snapshot.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";
import type { BackupPoint, StreamDocument, StreamEvent, StreamRow } from "../api.ts";

export interface StreamSource {
  readonly row: StreamRow;
  /** Its last backup. */
  readonly record: Pick<StreamRecord, "config">;
  readonly points: readonly BackupPoint[];
  readonly unexpected: readonly (Unexpected & { readonly at: string })[];
  readonly drills: readonly PastDrillReport[];
  readonly alarms: NonNullable<RepositoryFacts["newest"]["alarms"]>["content"]["lasting"];
}

const kinds: Readonly<Record<Unexpected["code"], StreamEvent["kind"]>> = {
  ...{ vanished: "vanished", "created-anew": "created-anew", "went-back": "went-back", failed: "failed" },
  "messages-lost": "purge",
  "consumers-missing": "failed",
};

/** Pure. */
export function streamDocument({ row, record, points, unexpected, drills, alarms }: StreamSource): StreamDocument {
  const key = keyOf(row);
  const kind = bucketKind(record.config);
  const isOwn = (one: { readonly account: string | null; readonly stream: string | null }): boolean =>
    one.account === row.account && one.stream === row.stream;
  const events: StreamEvent[] = [
    ...unexpected.filter(isOwn).map(({ at, code, text }) => ({ at, kind: kinds[code], text })),
    ...(record.config.retention === "limits" ? purgesIn(points) : []),
    ...alarms.flatMap(({ since, kind, text, ...one }): readonly StreamEvent[] => {
      return isOwn(one) && kind !== "history" ? [{ at: since, kind: "alarm", text }] : [];
    }),
    ...drills.flatMap(({ at, report }): readonly StreamEvent[] => {
      const drilled = report.streams.find((one) => keyOf(one) === key);
      if (!drilled) return [];
      const [difference = "everything came back"] = drilled.differences;
      return [{ at, kind: "drill", text: difference }];
    }),
  ];
  return {
    ...{ row, kind: kind === "key-value" ? "bucket" : (kind ?? "stream"), backups: points },
    events: events.sort((a, b) => (a.at < b.at ? -1 : 1)),
  };
}

/** Limits remove messages little by little: where more than half are gone at once, somebody has purged. */
function purgesIn(points: readonly BackupPoint[]): readonly StreamEvent[] {
  return points.flatMap(({ at, messages, lastSequence }, index): readonly StreamEvent[] => {
    const before = points[index - 1];
    if (!before || lastSequence < before.lastSequence || messages >= before.messages / 2) return [];
    return [{ at, kind: "purge", text: `${before.messages - messages} messages fewer than at the backup before` }];
  });
}
