// The stored form of the audit log. See docs/design/history.md.
import { ignoring } from "../../errors.ts";
import type { Reports } from "../reports/reports.ts";
import { snapshotId, timeOf } from "../snapshots/snapshot.ts";
import { listOwn } from "../store/object-names.ts";

export const operationKinds = [
  "restore",
  "undo",
  "recovery",
  "release",
  "hold",
  "forget",
  "prune",
  "export",
  "key",
  "site",
  "damage",
] as const;
export type OperationKind = (typeof operationKinds)[number];

/** `started`: no end is recorded, so the operation is running or was killed. */
export type OperationResult = "started" | "ok" | "incomplete" | "failed";

/** The writer states all of this itself, so anybody with a key can forge it. */
export interface Actor {
  readonly via: "cli" | "agent" | "web" | "library";
  /** The operating system's user, or the one who is signed in to the web UI. */
  readonly user: string;
  readonly host?: string | undefined;
  /** The key that opened the repository. */
  readonly key?: { readonly id: string; readonly name?: string | undefined } | undefined;
}

export interface StreamChange {
  readonly account: string;
  readonly stream: string;
  /** What was done to it, as a clause. */
  readonly text?: string | undefined;
  /** The accidents that this has ended, each by the time of the last backup before it. */
  readonly closes?: readonly string[] | undefined;
}

/** It must contain no secret, and nothing from a message: not even its subject, which is the name of a KV key. */
export interface OperationDetails {
  readonly summary?: string | undefined;
  readonly streams?: readonly StreamChange[] | undefined;
  /** Ids. */
  readonly snapshots?: readonly string[] | undefined;
}

/** A job of the web UI, as its user saw it. */
export interface WebJob {
  readonly what: string;
  /** The same on the command line. */
  readonly command: string;
  /** The result, as a sentence. */
  readonly text: string;
}

/** What identifies an operation in each of its records. */
export interface OperationStamp {
  readonly operation: string;
  readonly kind: OperationKind | "verification";
  /** Earlier releases did not record it. */
  readonly by?: Actor | undefined;
  /** Where it happened. A copy has the entries of its source beside its own. */
  readonly repository?: { readonly id: string; readonly address: string } | undefined;
}

/** The start, a part or the end of an operation. Times are RFC 3339, by the store's clock. */
export interface HistoryRecord extends OperationStamp, OperationDetails {
  readonly at: string;
  readonly result: OperationResult;
  /** The code of the error. Its message could quote a subject. */
  readonly error?: string | undefined;
  readonly durationMs?: number | undefined;
  readonly web?: WebJob | undefined;
}

export const historyPrefix = "history/";
export const historyDays = 400;

export interface DatedName {
  readonly name: string;
  readonly time: Date;
}

/** Lists a folder whose names begin with a time, oldest first. Throws the store's errors. */
export async function listDated({ store }: Reports, prefix: string, since?: Date): Promise<readonly DatedName[]> {
  const objects = await listOwn(store, prefix, since && prefix + snapshotId(since, ""));
  return objects.flatMap(({ name }) => {
    const time = timeOf(name.slice(prefix.length));
    return time && !(since && time < since) ? { name, time } : [];
  });
}

/** Writing the same id again changes nothing. Throws the store's errors. */
export async function writeHistoryRecord(
  repository: Reports,
  record: HistoryRecord,
  id = `${snapshotId(new Date(record.at))}-${record.kind}`,
): Promise<void> {
  await repository.writeNote(historyPrefix + id, record).catch(ignoring("OBJECT_EXISTS"));
}
