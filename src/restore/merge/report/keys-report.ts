import { Flag } from "../../../hints/flag.ts";
import { countText, formatBytes, groupDigits, nameList, shortNameList, timeText } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import { formatSeconds } from "../../../time/duration.ts";
import { faultLines } from "../../plan/fault.ts";
import { entryWord, isWrite, type KeysOutcome, type KeysPlan, type PlannedKey } from "../../plan/keys-plan.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";

/** So many keys of each group get a line. */
const shownKeys = 25;
/** Longer names push their details to the right, so that short ones need not. */
const widestName = 28;

/** What follows "1 key" and "2 keys". */
const headings: Readonly<Record<PlannedKey["action"], readonly [string, string]>> = {
  "change-back": ["is changed back", "are changed back"],
  "bring-back": ["is brought back", "are brought back"],
  delete: ["is deleted, because it did not exist then", "are deleted, because they did not exist then"],
  expired: ["stays away, because its lifetime is over", "stay away, because their lifetimes are over"],
  impossible: ["cannot be written", "cannot be written"],
};

const said = ({ kind }: KeysPlan, count: number, [one, many]: readonly [string, string]): string =>
  `${countText(count, entryWord(kind))} ${count === 1 ? one : many}`;

const nameOf = ({ kind, stream }: KeysPlan): string =>
  `${kind === "objects" ? "Object store" : "KV bucket"} "${stream}"`;

/** What would be written into a bucket. `isShort`: the keys that are written get no lines of their own. */
export function keysPlanText({ changes, warnings }: RestorePlan, plan: KeysPlan, isShort = false): string {
  const { to, keys, unchanged, newer } = plan;
  const hasWrites = keys.some(isWrite);
  const groups = Object.entries(headings).flatMap(([action, heading]) => {
    const some = keys.filter((one) => one.action === action);
    if (some.length === 0) return [];
    const title = `${said(plan, some.length, heading)}:`;
    if (!isShort || action === "impossible") return [title, ...keyLines(some, detailOf)];
    return [`${title} ${shortNameList(some.map(({ key }) => visibleText(key)))}.`];
  });
  const whyKept = plan.isForeign
    ? "this bucket has other entries, which may be older than those of the backup"
    : "written or deleted since";
  const head = hasWrites ? (to ? ` goes back to ${timeText(to)}:` : ":") : " is left as it is.";
  return block(nameOf(plan) + head, [
    ...groups,
    ...(unchanged > 0 ? [`${said(plan, unchanged, ["is", "are"])} as ${to ? "at that time" : "in the backup"}.`] : []),
    ...(newer > 0 ? [`${said(plan, newer, ["stays as it is", "stay as they are"])}: ${whyKept}.`] : []),
    ...(hasWrites ? ["Nobody is blocked. Watchers see each write as a new revision."] : []),
    ...changes.map((change) => `change: ${change}`),
    ...warnings.map((warning) => `warning: ${warning}`),
  ]);
}

/** What was written. */
export function keysResultText(plan: KeysPlan, outcome: KeysOutcome, done: ExecutedRestore): string {
  const { changedBack, broughtBack, deleted, left } = outcome;
  const written = countText(changedBack + broughtBack + deleted, entryWord(plan.kind));
  const parts = Object.entries({ "changed back": changedBack, "brought back": broughtBack, deleted })
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${groupDigits(count)} ${what}`);
  return block(`Wrote ${written} into "${plan.stream}" in ${formatSeconds(done.seconds)}.`, [
    ...(parts.length > 0 ? [`${nameList(parts)}.`] : []),
    ...(left.length > 0 ? [`${said(plan, left.length, ["was", "were"])} left alone:`] : []),
    ...keyLines(left, ({ reason }) => reason),
    ...faultLines(done.outcome),
    ...done.outcome.notes.map((note) => `note: ${note}`),
    ...(done.safety ? [`What it had before is in ${done.safety}`] : []),
    ...(done.safetySnapshot ? [`What it had before is in the held snapshot ${done.safetySnapshot}.`] : []),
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
    ...(more > 0 ? [`  and ${groupDigits(more)} more, which ${Flag.json} lists`] : []),
  ];
}

const block = (head: string, lines: readonly string[]): string =>
  `${head}\n${lines.map((line) => `  ${line}\n`).join("")}`;
