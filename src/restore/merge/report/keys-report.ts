import { Flag } from "../../../hints/flag.ts";
import {
  capitalized,
  countedNameList,
  countText,
  formatBytes,
  groupDigits,
  nameList,
  timeText,
} from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import { formatSeconds } from "../../../time/duration.ts";
import { entryWord, isWrite, type KeysOutcome, type KeysPlan, type PlannedKey } from "../../plan/keys-plan.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";
import { caution, details, detailsUnless, inSection, inTwoLengths, type PlanLine, warning } from "./plan-lines.ts";
import { aftermathLines } from "./result-lines.ts";

/** So many keys of each group get a line. */
const shownKeys = 25;
/** Longer names push their details to the right, so that short ones need not. */
const widestName = 28;
/** Leaves space for two times and a size in 80 columns. Longer names get a line of their own. */
const widestNameInTable = 23;
/** So many keys of each group are named in a short plan. */
const namedKeys = 5;
/** Any overwritten value may be a good write, so a plan names far more of those keys. */
const namedOverwrites = 100;
/** A brief plan with more keys than this sums them up. */
const fewKeys = 4;
/** Changes that are further apart than this are not taken for one accident. */
const pauseMs = 60_000;

const headings: Readonly<Record<PlannedKey["action"], string>> = {
  "change-back": "will be reverted",
  "bring-back": "will be restored",
  delete: "will be deleted (did not exist at the specified time)",
  expired: "will be skipped (expired)",
  impossible: "cannot be restored",
};

const nameOf = ({ kind, stream }: KeysPlan): string =>
  `${kind === "objects" ? "Object store" : "KV bucket"} "${stream}"`;

/**
 * Names the keys that keep a value other than the one from before the loss. Only the operator knows whether each is a
 * good write or the default of an application that found its bucket empty, so no known name is omitted. Pure.
 */
export function keptValueWarnings({ rewritten, kind }: KeysPlan): string[] {
  if (!rewritten) return [];
  const { count, names } = rewritten;
  const list = countedNameList(names.map(visibleText), count);
  return [
    `${countText(count, entryWord(kind))} will keep ${count === 1 ? "its current value" : "their current values"}, not the backup's: ${list}`,
  ];
}

/** What would be written into a bucket, after a heading. `isShort`: the keys that are written get no lines of their own. */
export function keysPlanLines({ changes, warnings }: RestorePlan, plan: KeysPlan, isShort = false): PlanLine[] {
  const { to, revision, keys, unchanged, newer } = plan;
  const hasWrites = keys.some(isWrite);
  const count = (entries: number): string => countText(entries, entryWord(plan.kind));
  const groups = Object.entries(headings).flatMap(([action, heading]) => {
    const some = keys.filter((one) => one.action === action);
    if (some.length === 0) return [];
    const title = `${count(some.length)} ${heading}:`;
    const overwrites = some.some((key) => isWrite(key) && key.changedAt !== undefined);
    if (overwrites) some.sort(byLatestChange);
    const table = (rows: number): string =>
      [title, ...(overwrites ? changeTable(some, plan, rows) : keyLines(some, detailOf))].join("\n");
    const isImpossible = action === "impossible";
    const full = isShort && !isImpossible ? `${title} ${keyNames(some)}.` : table(shownKeys);
    const later = overwrites ? countLaterChanges(some) : 0;
    const listHint = overwrites && some.length > maxNames(some) ? ` Use ${Flag.json} for the full list.` : "";
    const summary =
      later > 0 ? table(Math.min(later, shownKeys)) : `${title} ${briefKeyNames(some)}${changedText(some)}.${listHint}`;
    const lines = inTwoLengths({
      brief: [isImpossible || keys.length <= fewKeys ? full : summary],
      full: [caution(full, action !== "change-back" && action !== "bring-back")],
    });
    return inSection(some.every(isWrite) ? "change" : "loss", lines);
  });
  const whyKept = plan.isForeign
    ? "the bucket has unrelated entries, which may be older than the backup"
    : "modified after the backup";
  const unchangedText = revision
    ? `The ${entryWord(plan.kind)} already has this value.`
    : `${count(unchanged)} unchanged since ${to ? "the specified time" : "the backup"}.`;
  const headOfWrites = to && !revision ? ` will be reverted to ${timeText(to)}:` : ":";
  const head = hasWrites ? headOfWrites : ": no changes.";
  return [
    nameOf(plan) + head,
    ...groups,
    ...(revision && !isShort ? [`Value of revision ${revision.sequence}: ${revision.preview}`] : []),
    ...detailsUnless(!hasWrites, unchanged > 0 ? [unchangedText] : []),
    ...detailsUnless(
      plan.isForeign === true || newer > (plan.rewritten?.count ?? 0),
      newer > 0 ? [`${count(newer)} will be skipped (${whyKept}).`] : [],
    ),
    ...details(hasWrites ? ["The bucket will stay online. Watchers will see each write as a new revision."] : []),
    ...changes.map((change) => `change: ${change}`),
    ...[...keptValueWarnings(plan), ...warnings].map(warning),
  ];
}

/** What was written, after a heading. Pure. */
export function keysResultLines(plan: KeysPlan, outcome: KeysOutcome, done: ExecutedRestore): PlanLine[] {
  const { changedBack, broughtBack, deleted, left } = outcome;
  const written = countText(changedBack + broughtBack + deleted, entryWord(plan.kind));
  const parts = Object.entries({ reverted: changedBack, restored: broughtBack, deleted })
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${groupDigits(count)} ${what}`);
  const skipped = [
    `Skipped ${countText(left.length, entryWord(plan.kind))}:`,
    ...keyLines(left, ({ reason }) => reason),
  ];
  return [
    `Wrote ${written} to "${plan.stream}" in ${formatSeconds(done.seconds)}.`,
    ...details(parts.length > 0 ? [`${nameList(parts)}.`] : []),
    ...inSection("loss", left.length > 0 ? skipped : []),
    ...aftermathLines(done, { hasRemovedData: changedBack + deleted > 0 }),
  ];
}

/** How many keys were changed after the earliest burst of changes. They must be sorted by {@link byLatestChange}. */
function countLaterChanges(keys: readonly PlannedKey[]): number {
  const times = keys.flatMap(({ changedAt }) => (changedAt ? Date.parse(changedAt) : []));
  return times.findLastIndex((time, index) => time - (times[index + 1] ?? time) > pauseMs) + 1;
}

const losesValue = ({ action }: PlannedKey): boolean => action === "change-back" || action === "delete";

const maxNames = (keys: readonly PlannedKey[]): number => (keys.some(losesValue) ? namedOverwrites : namedKeys);

function briefKeyNames(keys: readonly PlannedKey[]): string {
  const names = keys.slice(0, maxNames(keys)).map(({ key }) => visibleText(key));
  return countedNameList(names, keys.length);
}

/** The latest changes are the likeliest to be good writes from after the accident, so a shortened list starts with them. */
const byLatestChange = ({ changedAt: a = "" }: PlannedKey, { changedAt: b = "" }: PlannedKey): number =>
  Number(a < b) - Number(a > b);

/** When the keys were last changed, as a suffix. They must be sorted by {@link byLatestChange}. */
function changedText(keys: readonly PlannedKey[]): string {
  const latest = keys[0]?.changedAt;
  if (latest === undefined || !keys.every(isWrite)) return "";
  const from = timeText(keys.findLast(({ changedAt }) => changedAt)?.changedAt ?? latest);
  return from === timeText(latest) ? ` (changed ${from})` : ` (changed ${withoutZone(from)} to ${timeText(latest)})`;
}

const withoutZone = (time: string): string => time.replace(" UTC", "");

function keyNames(keys: readonly PlannedKey[]): string {
  const names = keys.slice(0, namedKeys).map((one) => visibleText(one.key) + changedText([one]));
  const rest = keys.slice(namedKeys);
  return nameList(rest.length > 0 ? [...names, `${groupDigits(rest.length)} more${changedText(rest)}`] : names);
}

/** When each key was last changed, beside the value that replaces that change. */
function changeTable(keys: readonly PlannedKey[], { kind }: KeysPlan, maxRows: number): string[] {
  const header = [capitalized(entryWord(kind)), "Last changed (UTC)", keys[0]?.value ? "Reverts to" : ""] as const;
  const rows = keys.slice(0, maxRows).map(({ key, changedAt, value }) => {
    const oldValue = value ? `${withoutZone(timeText(value.writtenAt))} (${formatBytes(value.bytes)})` : "";
    return [visibleText(key), changedAt ? withoutZone(timeText(changedAt)) : "unknown", oldValue] as const;
  });
  const table = [header, ...rows];
  const width = Math.max(...table.map(([name]) => name.length).filter((length) => length <= widestNameInTable));
  const lines = table.map(([name, changed, oldValue]) => {
    const start = name.length > width ? `${name}\n  ${" ".repeat(width)}` : name.padEnd(width);
    return `  ${start}  ${changed.padEnd("2027-01-01 00:00:00".length)}  ${oldValue}`.trimEnd();
  });
  const rest = keys.slice(maxRows);
  if (rest.length === 0) return lines;
  return [
    ...lines,
    `  and ${groupDigits(rest.length)} more${changedText(rest)}${rest.some(losesValue) ? `: ${briefKeyNames(rest)}` : ""}`,
    ...(rest.some(losesValue) && rest.length <= namedOverwrites ? [] : [`  Use ${Flag.json} for the full list.`]),
  ];
}

const detailOf = ({ value, reason }: PlannedKey): string =>
  reason ?? (value ? `${formatBytes(value.bytes)}, written ${timeText(value.writtenAt)}` : "");

function keyLines<Key extends { readonly key: string }>(keys: readonly Key[], detail: (key: Key) => string): string[] {
  const shown = keys.slice(0, shownKeys).map((one) => [visibleText(one.key), detail(one)] as const);
  const width = Math.max(0, ...shown.map(([name]) => name.length).filter((length) => length <= widestName));
  const more = keys.length - shown.length;
  return [
    ...shown.map(([name, text]) => (text ? `  ${name.padEnd(width)}  ${text}` : `  ${name}`)),
    ...(more > 0 ? [`  and ${groupDigits(more)} more (use ${Flag.json} for the full list)`] : []),
  ];
}
