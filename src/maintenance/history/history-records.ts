// The audit log has two sources: its own objects, and the reports that other code already stores. A copy gets both as
// objects of the log, because a report would change what the copy's status says.

import {
  type DatedName,
  type HistoryRecord,
  historyPrefix,
  listDated,
  type OperationStamp,
} from "../../repository/history/history-record.ts";
import { listReports, type ReportName, type TimedReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, restoreKind } from "../../repository/restores/restore-records.ts";
import { restoreText } from "../../repository/restores/restore-text.ts";
import { isUnreadable, splitKey } from "../../repository/snapshots/latest-entries.ts";
import { snapshotId } from "../../repository/snapshots/snapshot.ts";
import { findingsText } from "../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../repository/verify/verification-reports.ts";
import { countText, groupDigits } from "../../text/text.ts";
import { type EntryKind, restoreKinds } from "./history-entries.ts";

/** A record that has not been read yet. */
export interface ListedRecord extends DatedName {
  /** The object's name without its folder. It is the same in a copy. */
  readonly id: string;
  /** Undefined if the object is deleted, damaged or withheld. Throws the store's other errors. */
  readonly read: () => Promise<HistoryRecord | undefined>;
}

export interface HistorySearch {
  readonly since?: Date | undefined;
  /** An existing listing. */
  readonly reports?: readonly ReportName[] | undefined;
  /** Records of other kinds may be left out. */
  readonly kinds?: readonly EntryKind[] | undefined;
}

/** Oldest first. Throws the store's errors. */
export async function listHistory(
  repository: Repository,
  { since, reports, kinds }: HistorySearch = {},
): Promise<readonly ListedRecord[]> {
  const read = (name: string): Promise<unknown> =>
    repository.readNote(name).catch((error: unknown) => {
      if (!isUnreadable(error)) throw error;
    });
  const [own, allReports] = await Promise.all([
    listDated(repository, historyPrefix, since),
    reports ?? listReports(repository, undefined, since && `reports/${snapshotId(since, "")}`),
  ]);
  const records = new Map<string, ListedRecord>();
  for (const report of allReports) {
    const convert = findConverter(report.kind);
    if (!convert || (since && report.time < since)) continue;
    const readConverted = async (): Promise<HistoryRecord | undefined> => {
      const content = await read(report.name);
      return content === undefined ? undefined : convert(content as never, report);
    };
    records.set(report.id, { ...report, read: readConverted });
  }
  for (const { name, time } of own) {
    const id = name.slice(historyPrefix.length);
    records.set(id, { id, name, time, read: () => read(name) as Promise<HistoryRecord | undefined> });
  }
  const wanted = [...records.values()].filter(({ id }) => !kinds || mayBeOfKind(id, kinds));
  return wanted.sort((a, b) => Number(a.time) - Number(b.time));
}

/** Goes by the name. The reports of an undo and a recovery are named "restore", and "page-change" may be any kind. */
function mayBeOfKind(id: string, kinds: readonly EntryKind[]): boolean {
  const [, , named] = id.split("-");
  return (
    named === "page" || kinds.some((kind) => named === kind || (named === restoreKind && restoreKinds.includes(kind)))
  );
}

function findConverter(kind: string): ((content: never, report: ReportName) => HistoryRecord) | undefined {
  if (kind === restoreKind) return fromRestore;
  if (kind === "page-change") return fromPageChange;
  return kind.startsWith("verification") ? fromVerification : undefined;
}

type RestoreReport = TimedReport & Partial<OperationStamp> & { readonly streams: readonly RestoreRecord[] };

function fromRestore(
  { streams, durationMs, operation, kind, by, repository }: RestoreReport,
  report: ReportName,
): HistoryRecord {
  return {
    operation: operation ?? report.id,
    kind: kind ?? "restore",
    by,
    repository,
    at: report.time.toISOString(),
    // The operation stores its end itself.
    result: operation === undefined ? "ok" : "started",
    durationMs,
    streams: streams.map((record) => {
      const { account, stream, undoes = [], removals = [], movedConsumers = [], isElsewhere } = record;
      const closes = isElsewhere ? [] : [...undoes, ...removals, ...movedConsumers];
      return { account, stream, text: restoreText(record), closes };
    }),
    snapshots: [...new Set(streams.flatMap(({ safety }) => safety ?? []))],
  };
}

/** How releases up to 1.4.0 stored the start and the end of a job of the web UI. */
interface PageChange {
  readonly id: string;
  readonly user: string;
  readonly what: string;
  readonly command: string;
  readonly state: "begun" | "done" | "failed";
  readonly text: string;
}

const kindsOfCommands = { undo: "undo", release: "release", cluster: "recovery" } as const;

function fromPageChange({ id, user, what, command, state, text }: PageChange, { time }: ReportName): HistoryRecord {
  return {
    operation: id,
    kind: kindsOfCommands[command.split(" ")[1] as keyof typeof kindsOfCommands] ?? "restore",
    by: { via: "web", user },
    at: time.toISOString(),
    result: ({ begun: "started", done: "ok", failed: "failed" } as const)[state],
    web: { what, command, text },
  };
}

/** "Checked 5 snapshots, and read 2 of 6 packs". */
export const verificationText = ({ snapshots, packs, read }: VerifiedRepository): string =>
  `Checked ${countText(snapshots, "snapshot")}, and read ${groupDigits(read)} of ${countText(packs, "pack")}`;

function fromVerification(verified: VerifiedRepository & TimedReport, { id, time }: ReportName): HistoryRecord {
  const findings = findingsText(verified);
  const affected = new Set(
    [...verified.damages, ...(verified.unavailable ?? [])].flatMap(({ streams }) => streams ?? []),
  );
  return {
    operation: id,
    kind: "verification",
    at: time.toISOString(),
    result: findings ? "failed" : "ok",
    durationMs: verified.durationMs,
    summary: `${verificationText(verified)}: ${[findings || (verified.accepted?.length ? "only accepted damage found" : "no errors found"), ...verified.damages.slice(0, 3).map(({ object }) => object)].join(", ")}`,
    streams: [...affected].map(splitKey),
  };
}
