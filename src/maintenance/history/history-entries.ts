// Turns the stored records into the entries that people read. Everything here is pure.
import { catalogue, type ErrorCode } from "../../errors.ts";
import type { Accident } from "../../repository/daily/daily-record.ts";
import {
  type Actor,
  type HistoryRecord,
  type OperationKind,
  type OperationResult,
  operationKinds,
  type StreamChange,
} from "../../repository/history/history-record.ts";
import type { AuditClient } from "../../repository/snapshots/audit-event.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText, shortNameList } from "../../text/text.ts";

export type EntryKind = "accident" | OperationKind | "verification";
export const entryKinds: readonly EntryKind[] = ["accident", ...operationKinds, "verification"];

export const restoreKinds: readonly EntryKind[] = ["restore", "undo", "recovery"];

export interface ChangedStream extends StreamChange {
  /** When that change was recorded; RFC 3339. */
  readonly at: string;
}

/** One operation or accident. */
export interface HistoryEntry
  extends Pick<HistoryRecord, "by" | "repository" | "summary" | "error" | "durationMs" | "web"> {
  readonly id: string;
  readonly kind: EntryKind;
  /** When it began; RFC 3339. For an accident without an audit event: when a backup detected it. */
  readonly at: string;
  /** Undefined for an accident. */
  readonly result?: OperationResult | undefined;
  readonly streams: readonly ChangedStream[];
  readonly snapshots: readonly string[];
  /** Who caused an accident, if the server's audit event was recorded. */
  readonly client?: AuditClient | undefined;
}

/** One entry for each operation. `records`: oldest first. */
export function operationEntries(records: readonly HistoryRecord[]): readonly HistoryEntry[] {
  return [...Map.groupBy(records, ({ operation }) => operation)].map(([id, parts]) => {
    const [first] = parts as [HistoryRecord];
    const end = parts.findLast(({ result }) => result !== "started");
    const { kind, by, repository, result, summary, error, web } =
      end ?? parts.findLast((part) => part.web ?? part.summary) ?? first;
    // A restore's reports know more about a stream than its start and its end.
    const reports = parts.filter(({ streams }) => streams?.some(({ closes }) => closes));
    const relevant = [end ?? first, ...reports];
    const streams = new Map<string, ChangedStream>();
    for (const { at, streams: changes = [] } of relevant) {
      for (const change of changes) {
        const earlier = streams.get(keyOf(change));
        const text = earlier?.text && earlier.text !== change.text ? `${change.text}, ${earlier.text}` : change.text;
        const closes = change.closes && [...(earlier?.closes ?? []), ...change.closes];
        streams.set(keyOf(change), { account: change.account, stream: change.stream, text, closes, at });
      }
    }
    const snapshots = [...new Set(relevant.flatMap((part) => part.snapshots ?? []))];
    const spanMs = end && end !== first ? Date.parse(end.at) - Date.parse(first.at) : undefined;
    const durationMs = end?.durationMs ?? spanMs;
    return {
      id,
      kind,
      at: first.at,
      by,
      repository,
      result,
      summary,
      error,
      web,
      durationMs,
      streams: [...streams.values()],
      snapshots,
    };
  });
}

/** When it happened, or else when it was detected; RFC 3339. The time of an audit event is by the server's clock, which may be wrong. */
export const accidentTime = ({ audit, backupAt, seenAt }: Accident): string =>
  audit && audit.at >= backupAt && audit.at <= seenAt ? audit.at : seenAt;

export function accidentEntry(accident: Accident): HistoryEntry {
  const { account, stream, backupAt, consumer, text, audit } = accident;
  const at = accidentTime(accident);
  const id = [keyOf(accident), consumer, backupAt].filter(Boolean).join(" ");
  return {
    id,
    kind: "accident",
    at,
    summary: text,
    streams: [{ account, stream, at }],
    snapshots: [],
    client: audit?.client,
  };
}

const maxNamed = 3;

/** What was done, in one line. */
export function entryText({ kind, summary, web, streams, snapshots }: HistoryEntry): string {
  if (kind === "accident" || kind === "verification") return summary ?? "";
  const [first] = streams;
  const objects: string[] = [];
  if (first && streams.length === 1) objects.push(first.text ? `${keyOf(first)}: ${first.text}` : keyOf(first));
  else if (first)
    objects.push(`${countText(streams.length, "stream")}: ${shortNameList(streams.map(keyOf), maxNamed)}`);
  const isRestore = restoreKinds.includes(kind);
  if (snapshots.length > 0) {
    const noun = `${isRestore ? "Safety snapshot" : "Snapshot"}${snapshots.length > 1 ? "s" : ""}`;
    objects.push(`${noun} ${shortNameList(snapshots, maxNamed)}`);
  }
  return [summary ?? web?.what, ...objects].filter(Boolean).join(". ");
}

/** "alice@host1". A user of the web UI is none of its host's. */
export const actorText = ({ via, user, host }: Actor): string => (host && via !== "web" ? `${user}@${host}` : user);

/** The catalogue's sentence for a stored code. A later release may have stored one that this one lacks. */
export const errorMeaning = (code: string): string => catalogue[code as ErrorCode]?.meaning ?? code;
