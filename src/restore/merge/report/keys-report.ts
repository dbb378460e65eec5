import { Flag } from "../../../hints/flag.ts";
import { capitalized, countText, formatBytes, groupDigits, nameList, timeText } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import { formatSeconds } from "../../../time/duration.ts";
import { faultLines } from "../../plan/fault.ts";
import { entryWord, isWrite, type KeysOutcome, type KeysPlan, type PlannedKey } from "../../plan/keys-plan.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";
import { block, caution, type PlanLine, warning } from "./plan-lines.ts";

/** So many keys of each group get a line. */
const shownKeys = 25;
/** Longer names push their details to the right, so that short ones need not. */
const widestName = 28;
/** Leaves space for two times and a size in 80 columns. Longer names get a line of their own. */
const widestNameInTable = 23;
/** So many keys of each group are named in a short plan. */
const namedKeys = 5;

const headings: Readonly<Record<PlannedKey["action"], string>> = {
  "change-back": "will be reverted",
  "bring-back": "will be restored",
  delete: "will be deleted (did not exist at the specified time)",
  expired: "will be skipped (expired)",
  impossible: "cannot be restored",
};

const nameOf = ({ kind, stream }: KeysPlan): string =>
  `${kind === "objects" ? "Object store" : "KV bucket"} "${stream}"`;

export const keysPlanText = (plan: RestorePlan, keys: KeysPlan): string => block(keysPlanLines(plan, keys));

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
    const text =
      !isShort || action === "impossible"
        ? [title, ...(overwrites ? changeTable(some, plan) : keyLines(some, detailOf))].join("\n")
        : `${title} ${keyNames(some)}.`;
    return caution(text, action !== "change-back" && action !== "bring-back");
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
    ...(unchanged > 0 ? [unchangedText] : []),
    ...(newer > 0 ? [`${count(newer)} will be skipped (${whyKept}).`] : []),
    ...(hasWrites ? ["The bucket will stay online. Watchers will see each write as a new revision."] : []),
    ...changes.map((change) => `change: ${change}`),
    ...warnings.map(warning),
  ];
}

/** What was written. */
export function keysResultText(plan: KeysPlan, outcome: KeysOutcome, done: ExecutedRestore): string {
  const { changedBack, broughtBack, deleted, left } = outcome;
  const written = countText(changedBack + broughtBack + deleted, entryWord(plan.kind));
  const parts = Object.entries({ reverted: changedBack, restored: broughtBack, deleted })
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${groupDigits(count)} ${what}`);
  return block([
    `Wrote ${written} to "${plan.stream}" in ${formatSeconds(done.seconds)}.`,
    ...(parts.length > 0 ? [`${nameList(parts)}.`] : []),
    ...(left.length > 0 ? [`Skipped ${countText(left.length, entryWord(plan.kind))}:`] : []),
    ...keyLines(left, ({ reason }) => reason),
    ...faultLines(done.outcome),
    ...done.outcome.notes.map((note) => `note: ${note}`),
    ...(done.safety ? [`Saved the previous state in ${done.safety}`] : []),
    ...(done.safetySnapshot ? [`Saved the previous state as snapshot ${done.safetySnapshot}.`] : []),
  ]);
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
function changeTable(keys: readonly PlannedKey[], { kind }: KeysPlan): string[] {
  const header = [capitalized(entryWord(kind)), "Last changed (UTC)", keys[0]?.value ? "Reverts to" : ""] as const;
  const rows = keys.slice(0, shownKeys).map(({ key, changedAt, value }) => {
    const oldValue = value ? `${withoutZone(timeText(value.writtenAt))} (${formatBytes(value.bytes)})` : "";
    return [visibleText(key), changedAt ? withoutZone(timeText(changedAt)) : "unknown", oldValue] as const;
  });
  const table = [header, ...rows];
  const width = Math.max(...table.map(([name]) => name.length).filter((length) => length <= widestNameInTable));
  const lines = table.map(([name, changed, oldValue]) => {
    const start = name.length > width ? `${name}\n  ${" ".repeat(width)}` : name.padEnd(width);
    return `  ${start}  ${changed.padEnd("2027-01-01 00:00:00".length)}  ${oldValue}`.trimEnd();
  });
  const rest = keys.slice(shownKeys);
  if (rest.length === 0) return lines;
  return [
    ...lines,
    `  and ${groupDigits(rest.length)} more${changedText(rest)}`,
    `  Use ${Flag.json} for the full list.`,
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
