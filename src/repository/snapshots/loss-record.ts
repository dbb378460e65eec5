import { countText, groupDigits, shortNameList, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { type AuditEvent, joinSubjects } from "./audit-event.ts";

/** The stored words for a loss. In order: the stream was deleted, recreated, rolled back, or is missing messages. */
export const lossKinds = ["vanished", "created-anew", "went-back", "messages-lost"] as const;
export type LossKind = (typeof lossKinds)[number];

/** What a backup run found out about one open loss. Times are RFC 3339, by the store's clock. */
export interface LossRecord {
  /** The last backup before the loss, as `beforeLosses` names it. */
  readonly backupAt: string;
  /** When the run saw the stream with the loss. */
  readonly seenAt: string;
  /** When that run ended. The ids of the alarm and of its incident derive from this time and from `kind`. */
  readonly detectedAt: string;
  readonly kind: LossKind;
  /** What the run observed, as a clause for display. */
  readonly text: string;
  readonly audit?: AuditEvidence | undefined;
}

/** Test suites, crash loops and controllers repeat an accident at most this long after a backup has seen it. */
const maxIncidentPauseMs = 5 * 60_000;

/** Whether a loss continues the incident of the one before. `seenAt`: of that one. `backupAt`: of the later one. Pure. */
export const continuesIncident = (seenAt: string | undefined, backupAt: string): boolean =>
  Date.parse(backupAt) - Date.parse(seenAt ?? "") <= maxIncidentPauseMs;

/** The request that caused a loss. Of several requests it describes the first, and `messages` is the total of purges. */
export interface AuditEvidence extends Pick<AuditEvent, "kind" | "at" | "messages" | "subjects" | "client"> {
  /** Requests were recorded at more than one time. The listener adds up those of one second, so their number is unknown. */
  readonly isRepeated?: true | undefined;
  /** Of a single purge of a queue. */
  readonly jobs?: PurgedJobs | undefined;
}

/** Bounds from the counters of a queue. Nothing tells which of its missing jobs were purged, and which were finished. */
export interface PurgedJobs {
  /** How many purged jobs were published after the last backup, and so cannot be restored. */
  readonly minUnsaved: number;
  readonly maxUnsaved: number;
  /** How many jobs of that backup were finished, and would run again after an undo. Unknown for a purge by subject. */
  readonly maxFinished?: number | undefined;
}

/** `events`: of one kind, oldest first. */
export function summarizeEvents(events: readonly [AuditEvent, ...AuditEvent[]]): AuditEvidence {
  const [{ kind, at, client }] = events;
  const first = { kind, at, client, ...(events.length > 1 && { isRepeated: true as const }) };
  if (kind === "delete") return first;
  const messages = events.reduce((sum, event) => sum + (event.messages ?? 0), 0);
  const subjects = joinSubjects(events);
  return { ...first, messages, ...(subjects && { subjects }) };
}

/** A clause that is about the stream. It names the request if that is known. */
export function lossText({ kind, text, audit }: LossRecord): string {
  if (!audit) return text;
  return kind === "created-anew" ? `${text}. The old stream ${auditText(audit)}` : `the stream ${auditText(audit)}`;
}

/** `was purged at 2027-01-03 14:02:11 UTC by user "deploy": 3,100 messages removed`. */
export function auditText({ kind, at, client, messages = 0, subjects, isRepeated, jobs }: AuditEvidence): string {
  const request = `at ${timeText(at)}${clientText(client)}`;
  const repeats = isRepeated ? "multiple times, starting " : "";
  if (kind === "delete") return `was deleted ${repeats}${request}`;
  const scope = subjects ? ` from ${shortNameList(subjects.map(quoted), 3)}` : "";
  return `was purged ${repeats}${request}: ${countText(messages, "message")} removed${scope}${unsavedText(messages, jobs)}`;
}

/** Continuous backup always misses the last second, so only a large share is worth a sentence. */
export const isNotable = (count: number, purged: number): boolean => count > 0 && count >= purged / 10;

function unsavedText(purged: number, jobs: PurgedJobs | undefined): string {
  if (!jobs || !isNotable(jobs.maxUnsaved, purged)) return "";
  if (jobs.minUnsaved === purged) return ". None of the purged messages were backed up";
  return `. ${jobs.minUnsaved < jobs.maxUnsaved ? "Up to " : ""}${groupDigits(jobs.maxUnsaved)} of the purged messages ${jobs.maxUnsaved === 1 ? "is" : "are"} not in any backup`;
}

/** ` by user "deploy"`, or nothing if the server has not named the client. */
export function clientText({ user, name, host, leaf }: AuditEvent["client"]): string {
  if (leaf !== undefined) return ` through a leaf node connection${leaf ? ` from server ${quoted(leaf)}` : ""}`;
  if (user) return ` by user ${quoted(user)}`;
  if (name) return ` by client ${quoted(name)}`;
  return host ? ` from ${quoted(host)}` : "";
}

/** A client chooses its own name. Without backticks and plain quotes, it cannot pose as a command or end the quotation. */
const quoted = (text: string): string => `"${visibleText(text).replace(/["`]/g, "'")}"`;
