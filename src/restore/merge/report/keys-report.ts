import { Flag } from "../../../hints/flag.ts";
import { countText, formatBytes, groupDigits, nameList, shortNameList, timeText } from "../../../text/text.ts";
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
  const { to, keys, unchanged, newer } = plan;
  const hasWrites = keys.some(isWrite);
  const count = (entries: number): string => countText(entries, entryWord(plan.kind));
  const groups = Object.entries(headings).flatMap(([action, heading]) => {
    const some = keys.filter((one) => one.action === action);
    if (some.length === 0) return [];
    const title = `${count(some.length)} ${heading}:`;
    const text =
      !isShort || action === "impossible"
        ? [title, ...keyLines(some, detailOf)].join("\n")
        : `${title} ${shortNameList(some.map(({ key }) => visibleText(key)))}.`;
    return caution(text, action !== "change-back" && action !== "bring-back");
  });
  const whyKept = plan.isForeign
    ? "the bucket has unrelated entries, which may be older than the backup"
    : "modified after the backup";
  const headOfWrites = to ? ` will be reverted to ${timeText(to)}:` : ":";
  const head = hasWrites ? headOfWrites : ": no changes.";
  return [
    nameOf(plan) + head,
    ...groups,
    ...(unchanged > 0 ? [`${count(unchanged)} unchanged since ${to ? "the specified time" : "the backup"}.`] : []),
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
