import { type Change, isOutrun, marginMs, timeOfChange } from "../log/change.ts";
import type { LogName } from "../log/log-names.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";

/** What the plan needs to know about one stream's changes in one object. */
export interface StreamChanges {
  /** "ACCOUNT/STREAM". */
  readonly key: string;
  readonly hasMessages: boolean;
  /** "recent": expired, but so close to the stream's last backup that `latest` may build on them. */
  readonly status: "kept" | "recent" | "expired";
}

export interface ExpiryLimits {
  /** In ms. */
  readonly now: number;
  readonly momentsMsOf: (stream: Pick<Change, "account" | "stream">) => number;
  /** The last backup of each stream that is not released. */
  readonly lastEntries: ReadonlyMap<string, StreamEntry>;
  /** The time of the newest snapshot that `lastEntries` includes, in ms. */
  readonly newestSnapshot: number;
}

/** Classifies the changes of an object by stream. Pure. */
export function classifyChanges(object: LogName, changes: readonly Change[], limits: ExpiryLimits): StreamChanges[] {
  return [...Map.groupBy(changes, keyOf)].map(([key, ofStream]) => ({
    key,
    hasMessages: ofStream.some(({ segments }) => segments.length > 0),
    status: statusOf(object, ofStream, limits),
  }));
}

function statusOf(object: LogName, changes: readonly Change[], limits: ExpiryLimits): StreamChanges["status"] {
  const { now, momentsMsOf, lastEntries, newestSnapshot } = limits;
  const first = changes[0] as Change;
  if (object.until >= now - momentsMsOf(first)) return "kept";
  const lastBackup = lastEntries.get(keyOf(first));
  if (object.isMerged) return "expired";
  // The stream was released, unless it got its first backup after the snapshots were listed.
  if (lastBackup === undefined) return object.until + marginMs <= newestSnapshot ? "expired" : "kept";
  // `latest` builds on the backup before a safety snapshot.
  if (!lastBackup.isSafety && isOutrun(object, changes, lastEntries)) return "expired";
  return timeOfChange(first) < lastBackup.takenAt ? "recent" : "kept";
}

export interface ClassifiedObject {
  readonly object: LogName;
  /** Undefined if the object cannot be read. */
  readonly streams: readonly StreamChanges[] | undefined;
  /** The bucket still keeps an object that this generation has replaced. */
  readonly hasOldVersion?: boolean | undefined;
}

/**
 * Why expired changes are still in the log:
 * - "limit": the run has reached its limit of bytes. The next run continues.
 * - "locked": the store refuses to delete log objects.
 * - "old version": the bucket keeps the previous generation as a version, so another one would only add a copy.
 * - "write-only key": the key cannot copy the messages of the object's other streams.
 * - "recent": they are from the last seconds before the stream's last backup. They expire after its next backup.
 * - "unreadable": the object is damaged, so it may have changes of any stream.
 */
export type LeftReason = "limit" | "locked" | "old version" | "write-only key" | "recent" | "unreadable";

export interface ObjectTrim {
  readonly object: LogName;
  /** The streams whose changes have expired, as "ACCOUNT/STREAM". */
  readonly streams: readonly string[];
}

export interface LogTrimPlan {
  /** Oldest first. */
  readonly rewrites: readonly ObjectTrim[];
  readonly left: readonly (ObjectTrim & { readonly reason: LeftReason })[];
}

export interface TrimLimits {
  /** The last rewrite may exceed it. */
  readonly maxBytes: number;
  readonly readsMessages: boolean;
  readonly isLocked: boolean;
}

/** A rewrite takes several requests, however small the object is. */
const minCostBytes = 64 * 1024;

export const rewriteCost = ({ bytes }: LogName): number => Math.max(bytes, minCostBytes);

/** Decides which log objects to write again without expired changes. `objects`: oldest first. Pure. */
export function planLogTrim(objects: readonly ClassifiedObject[], limits: TrimLimits): LogTrimPlan {
  const rewrites: ObjectTrim[] = [];
  const left: LogTrimPlan["left"][number][] = [];
  let plannedBytes = 0;
  for (const { object, streams, hasOldVersion } of objects) {
    if (streams === undefined) {
      left.push({ object, streams: [], reason: "unreadable" });
      continue;
    }
    const { expired = [], recent = [], kept = [] } = Object.groupBy(streams, ({ status }) => status);
    const recentMessages = recent.filter(({ hasMessages }) => hasMessages);
    if (recentMessages.length > 0) left.push({ object, streams: keysOf(recentMessages), reason: "recent" });
    if (expired.length === 0) continue;
    const copiesMessages = [...recent, ...kept].some(({ hasMessages }) => hasMessages);
    const reason = hasOldVersion ? "old version" : obstacle(limits, { copiesMessages, plannedBytes });
    if (reason !== undefined) {
      left.push({ object, streams: keysOf(expired), reason });
      continue;
    }
    rewrites.push({ object, streams: keysOf(expired) });
    plannedBytes += rewriteCost(object);
  }
  return { rewrites, left };
}

function obstacle(
  { maxBytes, readsMessages, isLocked }: TrimLimits,
  { copiesMessages, plannedBytes }: { readonly copiesMessages: boolean; readonly plannedBytes: number },
): LeftReason | undefined {
  if (isLocked) return "locked";
  if (copiesMessages && !readsMessages) return "write-only key";
  return plannedBytes >= maxBytes ? "limit" : undefined;
}

const keysOf = (streams: readonly StreamChanges[]): readonly string[] => streams.map(({ key }) => key);
