import { Flag } from "../../hints/flag.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { countText, groupDigits, nameList, shortNameList, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { DataBack, DataGap, DataInBackup, LossReport } from "../plan/loss-report.ts";

/** So many streams get sentences of their own in each part. */
const shownStreams = 5;

/**
 * The three parts of a report, as the lines with which every result ends. The commands in them stay data, so that the
 * caller can add its flags. Pure.
 */
export function lossReportLines({ back, onlyInBackup, inNoBackup }: LossReport): readonly Hint[] {
  return [
    ...part("Back", backLines(back)),
    ...part("Only in a backup", inBackupLines(onlyInBackup)),
    ...part("In no backup", gapLines(inNoBackup)),
  ];
}

const part = (title: string, lines: readonly Hint[]): readonly Hint[] =>
  lines.length === 0 ? [[`${title}: nothing.`]] : [[`${title}:`], ...lines.map((line) => hintWith`  ${line}`)];

const nameOf = ({ account, stream }: DataBack | DataInBackup | DataGap): string =>
  account === undefined ? stream : `${account}/${stream}`;

function backLines(all: readonly DataBack[]): readonly Hint[] {
  const back = all.filter(({ count }) => count > 0);
  if (back.length <= shownStreams) return back.map((one) => [`${nameOf(one)}: ${countText(one.count, one.unit)}.`]);
  const totals = Array.from(
    Map.groupBy(back, ({ unit }) => unit),
    ([unit, own]) =>
      countText(
        own.reduce((sum, { count }) => sum + count, 0),
        unit,
      ),
  );
  return [[`${nameList(totals)} in ${countText(back.length, "stream")}.`]];
}

function inBackupLines(all: readonly DataInBackup[]): readonly Hint[] {
  const failed = all.filter(({ reason }) => reason === "failed");
  // What keeps an alarm open must not be among those that are cut off.
  const others = all.filter(({ reason }) => reason !== "failed").sort((a, b) => Number(b.isOpen) - Number(a.isOpen));
  const more = [...new Set(others.slice(shownStreams).map(nameOf))];
  return [
    ...(failed.length > 0 ? [[`${shortNameList(failed.map(nameOf))}: not restored, see the error.`]] : []),
    ...others.slice(0, shownStreams).flatMap((one) => {
      const text = `${nameOf(one)}: ${inBackupText(one)}`;
      return one.command ? [[`${text}:`], hintWith`  ${one.command}`] : [[`${text}.`]];
    }),
    ...(more.length > 0 ? [[`More of ${shortNameList(more, 3)}, which ${Flag.json} lists.`]] : []),
  ];
}

function inBackupText({ reason, count, unit, names = [], backup, isOpen }: DataInBackup): string {
  const amount = count === null ? `${unit}s` : countText(count, unit);
  const place = backup === null ? "the backup" : `the backup of ${timeText(backup)}`;
  const get = `get ${count === 1 ? `that ${unit}` : "them"}`;
  switch (reason) {
    case "missing":
      return `${amount} of ${place}. ${isOpen ? `The loss stays open until you release it, or ${get}` : `To ${get}`}`;
    case "later":
      return `what came after the point in time that you chose. To get that too`;
    case "limits":
      return `${amount} for which its limits leave no room. To ${get} under another name`;
    case "rewritten": {
      const shown = names.slice(0, 5).map(visibleText);
      const rest = (count ?? 0) - shown.length;
      const list = nameList(rest > 0 ? [...shown, `${groupDigits(rest)} more`] : shown);
      return `the old ${count === 1 ? "value" : "values"} of ${amount} that ${count === 1 ? "was" : "were"} written or deleted after ${place}: ${list}. To go back to that backup`;
    }
    case "replaced":
      return `${amount} of the stream that was replaced. To ${get} beside it`;
    case "unclear":
      return `${amount} of ${place} that workers may have finished. A consumer was deleted or created again, so Relight cannot tell. If they were purged`;
    case "unchecked":
      return "unknown, because the repository could not be read. See which losses are open";
    case "failed":
      return "not restored";
  }
}

function gapLines(gaps: readonly DataGap[]): readonly Hint[] {
  if (gaps.length <= shownStreams) return gaps.map((one) => [`${nameOf(one)}: ${gapText(one)}.`]);
  const times = gaps.map(({ from }) => from);
  const whole = {
    from: times.includes(null) ? null : (times.sort()[0] as string),
    until: gaps
      .map(({ until }) => until)
      .sort()
      .at(-1) as string,
    messages: gaps.some(({ messages }) => messages === null)
      ? null
      : gaps.reduce((sum, { messages }) => sum + (messages ?? 0), 0),
  };
  return [[`${countText(new Set(gaps.map(nameOf)).size, "stream")}: ${gapText(whole)}.`]];
}

function gapText({ from, until, messages }: Omit<DataGap, "stream">): string {
  const window = `between ${from === null ? "the backup" : timeText(from)} and ${timeText(until)}`;
  return messages === null
    ? `whatever came after the backup and before the loss, ${window}`
    : `${countText(messages, "message")} that came ${window}`;
}
