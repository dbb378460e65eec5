import { bucketKind } from "../../../archive/read/bucket-content.ts";
import type { PastDrillReport } from "../../../drill/restore/sign-report.ts";
import type { RaisedAlarm } from "../../../maintenance/overview/alarm.ts";
import { passedText } from "../../../maintenance/overview/partial-drills.ts";
import type { StoredAlarms } from "../../../maintenance/overview/stored-alarms.ts";
import { consumerAccidents, consumerAccidentText } from "../../../repository/losses/consumer-accident.ts";
import { listReports, readIntactReport } from "../../../repository/reports/reports.ts";
import type { Repository } from "../../../repository/repository.ts";
import type { RestoreRecord } from "../../../repository/restores/restore-records.ts";
import { restoreText } from "../../../repository/restores/restore-text.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { type LossRecord, lossText } from "../../../repository/snapshots/loss-record.ts";
import type { Unexpected } from "../../../repository/snapshots/snapshot.ts";
import type { FormerConsumer, StreamRecord } from "../../../repository/snapshots/stream-record.ts";
import { wholeStart } from "../../../source/tail/decide-start.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { countText } from "../../../text/text.ts";
import { spanText } from "../../../time/duration.ts";
import type { BackupPoint, StreamDocument, StreamEvent, StreamRow } from "../api.ts";
import type { PastSurprise } from "../stream-histories.ts";

export interface StreamSource {
  readonly row: StreamRow;
  readonly isReleased?: boolean | undefined;
  /** Its last backup. */
  readonly record: Pick<StreamRecord, "config" | "consumers">;
  readonly former?: readonly FormerConsumer[] | undefined;
  readonly points: readonly BackupPoint[];
  readonly unexpected: readonly PastSurprise[];
  /** The records of its open losses. */
  readonly losses?: readonly LossRecord[] | undefined;
  readonly restores: readonly RestoreRecord[];
  readonly drills: readonly PastDrillReport[];
  readonly alarms: readonly PastAlarm[];
  readonly momentsSince?: string | undefined;
}

const kinds: Readonly<Record<Unexpected["code"], StreamEvent["kind"]>> = {
  vanished: "vanished",
  "created-anew": "created-anew",
  "went-back": "went-back",
  failed: "failed",
  "messages-lost": "purge",
  "consumers-missing": "failed",
  "consumer-ahead": "alarm",
  differed: "differed",
  incomplete: "failed",
  restarted: "went-back",
};

/** Pure. */
export function streamDocument(source: StreamSource): StreamDocument {
  const { row, record, points, unexpected, restores, drills, alarms, momentsSince } = source;
  const key = keyOf(row);
  const kind = bucketKind(record.config);
  const isOwn = (one: { readonly account: string | null; readonly stream: string | null }): boolean =>
    one.account === row.account && one.stream === row.stream;
  const open = (source.losses ?? []).map((loss) => ({
    code: loss.kind,
    at: loss.detectedAt,
    text: lossText(loss),
    before: loss.backupAt,
  }));
  const isOpen = (note: PastSurprise): boolean => open.some(({ code, at }) => code === note.code && at === note.at);
  const own = [...unexpected.filter((note) => isOwn(note) && !isOpen(note)), ...open];
  // Retention deletes the snapshot that reported a closed loss. Then its alarm is the only trace of it.
  const reported = new Set(own.map(({ code, at }) => `${code} ${key} ${at}`));
  // A run reports a loss at its end, shortly after the backup that shows the removal.
  const lossFound = new Set(
    own.filter(({ code }) => code === "messages-lost").map((loss) => points.findLast(({ at }) => at <= loss.at)?.at),
  );
  const restored = restores.filter(isOwn);
  const [first] = points;
  const concerns = (alarm: PastAlarm): boolean =>
    isOwn(alarm) || (alarm.stream === null && alarm.account === row.account && alarm.since > (first?.at ?? ""));
  const events: StreamEvent[] = [
    ...own.map(({ at, code, text, before }) => ({ at, kind: kinds[code], text, before })),
    ...restored.map((one): StreamEvent => ({ at: one.at, kind: "restored", text: restoreText(one) })),
    ...(record.config.retention === "limits" ? removalsIn(points, record.config) : []).filter(
      ({ at, before = "" }) => !lossFound.has(at) && !restored.some((one) => before < one.at && one.at <= at),
    ),
    ...alarms.filter((alarm) => concerns(alarm) && !reported.has(alarm.id)).map(alarmEvent),
    ...drills.flatMap(({ at, report }): readonly StreamEvent[] => {
      const drilled = report.streams.find((one) => keyOf(one) === key);
      if (!drilled) return [];
      const [difference = passedText([drilled])] = drilled.differences;
      return [{ at, kind: drilled.differences.length > 0 ? "failed-drill" : "drill", text: difference }];
    }),
  ];
  return {
    row,
    ...(source.isReleased && { isReleased: true }),
    kind: kind === "key-value" ? "bucket" : (kind ?? "stream"),
    retention: String(record.config.retention ?? "limits"),
    supportsTail: wholeStart({ ...record, copy: undefined, isAlone: true }, { tail: true }) === undefined,
    backups: points,
    ...(momentsSince && { momentsSince }),
    consumers: record.consumers.map(({ name, config, ack_floor, num_ack_pending, num_pending }) => ({
      name,
      ackFloor: ack_floor.stream_seq,
      unacknowledged: num_ack_pending,
      undelivered: num_pending,
      filters: [config.filter_subjects ?? config.filter_subject ?? []].flat().map(String),
    })),
    lostConsumers: consumerAccidents(row, source.former ?? []).map((one) => ({
      name: one.consumer,
      text: consumerAccidentText(one),
    })),
    events: events.sort((a, b) => (a.at < b.at ? -1 : 1)),
  };
}

function alarmEvent({ since, endedAt, until, text }: PastAlarm): StreamEvent {
  const end =
    endedAt && !until
      ? ` (resolved after ${spanText(Date.parse(endedAt) - Date.parse(since), { roundUp: true, inWords: true })})`
      : "";
  return { at: since, kind: "alarm", text: text + end };
}

/** Finds purges and deletions by comparing each backup with the one before it. */
function removalsIn(points: readonly BackupPoint[], config: StreamRecord["config"]): readonly StreamEvent[] {
  const limits = [config.max_msgs, config.max_bytes, config.max_age, config.max_msgs_per_subject];
  // A mirror may skip sequences, which looks like a removal.
  const keepsAll =
    !limits.some((limit) => Number(limit) > 0) && !config.allow_msg_ttl && !config.allow_rollup_hdrs && !config.mirror;
  return points.flatMap(({ at, messages, lastSequence }, index): readonly StreamEvent[] => {
    const before = points[index - 1];
    if (!before || lastSequence < before.lastSequence) return [];
    // Limits remove messages all the time. With limits, only a sharp drop shows that a person removed some.
    const removed = before.messages - messages + (keepsAll ? lastSequence - before.lastSequence : 0);
    const isPurge = removed > before.messages / 2;
    if (removed <= 0 || !(isPurge || keepsAll)) return [];
    const text = `${countText(removed, "message")} removed since the previous backup`;
    return [{ at, kind: isPurge ? "purge" : "deleted", text, before: before.at }];
  });
}

/** Timelines do not show the alarms of older reports. */
const maxReports = 500;

interface PastAlarm extends Omit<RaisedAlarm, "hint"> {
  /** RFC 3339; undefined: the alarm is still open. */
  readonly endedAt?: string;
}

/** The alarms that have ended. Each report is read once. */
export class PastAlarms {
  readonly #repository: Repository;
  #known = new Map<string, readonly PastAlarm[]>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Throws what the repository throws. */
  async list(): Promise<readonly PastAlarm[]> {
    const reports = (await listReports(this.#repository, "alarms")).slice(-maxReports);
    const found = new Map<string, readonly PastAlarm[]>();
    await inParallel(reports, 16, async (report) => {
      const read = async (): Promise<readonly PastAlarm[]> => {
        const content = await readIntactReport<StoredAlarms>(this.#repository, report);
        return content?.ended.map((alarm) => ({ ...alarm, endedAt: report.time.toISOString() })) ?? [];
      };
      found.set(report.id, this.#known.get(report.id) ?? (await read()));
    });
    this.#known = found;
    return [...found.values()].flat();
  }
}
