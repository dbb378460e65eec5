import { Flag } from "../../hints/flag.ts";
import { areDetails } from "../../restore/merge/report/many-merges.ts";
import type { DetailLevel } from "../../restore/merge/report/plan-lines.ts";
import type { Remark, RemarkCode } from "../../restore/plan/remarks.ts";
import { countText, groupDigits } from "../../text/text.ts";

export interface StreamRemark {
  readonly stream: string;
  readonly remark: Remark;
}

export interface StreamNote {
  readonly stream: string;
  readonly text: string;
}

export interface RemarkGroup {
  readonly text: string;
  /** The streams that it applies to, with their details. */
  readonly scope: string;
}

interface Scope {
  /** The number of streams in the report. Without it, streams are named even if a remark applies to all. */
  readonly total?: number;
  /** Default: all are named. */
  readonly maxNamed?: number;
  /** Whether the JSON output lists the streams beyond `maxNamed`. Default: true. */
  readonly isInJson?: boolean;
}

const summaries: Readonly<Record<RemarkCode, string>> = {
  "consumer-deadline":
    "idle consumers will be deleted at the times listed below, and will lose their positions, unless a client uses them first",
  "disk-space": "cannot check free disk space. Make sure each server has the space listed for its streams",
  "duplicate-window":
    "the server will not detect duplicates of messages published before the backup (duplicate_window)",
  "early-delivery": "delayed messages (NAK delay or backoff) may be delivered early, with their delivery counts reset",
  "ephemeral-consumer": "ephemeral consumers will be deleted unless a client subscribes in time",
  "idle-consumer": `idle consumers will be deleted and will lose their positions (inactive_threshold). Pass ${Flag.liftInactiveThreshold} to prevent this`,
  "max-age": `max_age will delete messages immediately. Pass ${Flag.liftMaxAge} to keep them`,
  "max-payload":
    "messages may exceed the server's max_payload. Applications cannot publish messages of that size, and delivering one over a leaf node connection closes the connection. Raise max_payload in the server configuration",
  "message-ttl": "messages with an expired per-message TTL will be dropped",
  "mixed-runs":
    "streams may be missing the results of acknowledged work, because their backups are older than those listed. To avoid this, restore a snapshot that contains all streams",
  "ordered-consumers": "restart ordered consumers and watchers after the restore, or they will skip new messages",
  "paused-clients": "clients may pause for about a minute",
  redeliveries: "consumers may receive duplicate messages",
  "replaced-messages": `replacing a stream deletes existing messages that are not in the restored backup. Use ${Flag.ifExists} merge to keep them`,
  "stalled-workers": "restart workers that stall for over a minute",
  uncompressed: "compressed streams may be stored uncompressed. Make sure each server has the disk space listed",
  "work-queue": "work queues will also deliver jobs that were completed after the backup",
  "workers-not-resumed": "no client has resumed yet; check again in a minute",
  "workers-resumed": "clients resumed reading",
};

/** The remarks that a level shows. Pure. */
export function selectRemarks(remarks: readonly StreamRemark[], level: DetailLevel): readonly StreamRemark[] {
  if (level === "full") return remarks;
  const coded = remarks.flatMap(({ remark }) => (typeof remark === "string" ? [] : remark));
  const groups = [...Map.groupBy(coded, ({ code }) => code).values()];
  const hidden = new Set<Remark>(groups.filter(areDetails).flat());
  return remarks.filter(({ remark }) => !hidden.has(remark));
}

/** One group for each code, and one for each text that has no code. Pure. */
export function groupRemarks(remarks: readonly StreamRemark[], scope: Scope): RemarkGroup[] {
  const groups = Map.groupBy(remarks, ({ remark }) => (typeof remark === "string" ? `text ${remark}` : remark.code));
  return Array.from(groups.values(), (group) => {
    const { stream, remark } = group[0] as StreamRemark;
    if (typeof remark === "string") return { text: remark, scope: scopeText(group, scope) };
    if (group.length === 1) return { text: remark.text, scope: stream };
    return { text: summaries[remark.code], scope: scopeText(group, scope) };
  });
}

/** "all 30 streams", or "A, B (2 messages); C (1 message)": streams with the same details share them. */
function scopeText(
  group: readonly StreamRemark[],
  { total = 0, maxNamed = Number.POSITIVE_INFINITY, isInJson = true }: Scope,
): string {
  const streams = Array.from(
    Map.groupBy(group, ({ stream }) => stream),
    ([name, own]) => ({ name, details: detailsText(own) }),
  );
  const distinctDetails = new Set(streams.map(({ details }) => details));
  const isSameForAll = total > 1 && streams.length === total && distinctDetails.size === 1;
  if (isSameForAll)
    return `${total === 2 ? "both streams" : `all ${countText(total, "stream")}`}${streams[0]?.details}`;
  const named = streams.sort((a, b) => a.name.localeCompare(b.name)).slice(0, maxNamed);
  const parts = Array.from(
    Map.groupBy(named, ({ details }) => details),
    ([details, alike]) => alike.map(({ name }) => name).join(", ") + details,
  );
  const unnamed = streams.length - named.length;
  if (unnamed > 0) parts.push(`and ${groupDigits(unnamed)} more${isInJson ? ` (pass ${Flag.json} to list all)` : ""}`);
  return parts.join("; ");
}

function detailsText(remarks: readonly StreamRemark[]): string {
  const details = remarks.flatMap(({ remark }) => (typeof remark === "string" ? [] : remark.detail));
  return details.length === 0 ? "" : ` (${details.join(", ")})`;
}

/** A titled list, or nothing without groups. Pure. */
export function remarksText(title: string, groups: readonly RemarkGroup[]): string {
  if (groups.length === 0) return "";
  return `${title}\n${groups.map(({ text, scope }) => `  ${text}\n    Applies to: ${scope}\n`).join("")}`;
}

/** The compact layout: one line for each group, such as "Note: A, B: text". Pure. */
export function remarkLines(prefix: string, notes: readonly StreamNote[]): readonly string[] {
  const remarks = notes.map(({ stream, text }) => ({ stream, remark: text }));
  return groupRemarks(remarks, { maxNamed: 10, isInJson: false }).map(
    ({ text, scope }) => `${prefix}${scope}: ${text}`,
  );
}
