import { Flag } from "../../hints/flag.ts";
import { sum } from "../../system/sum.ts";
import { countedNameList, countText, groupDigits, nameList, shortNameList, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import {
  type DataBack,
  type DataGap,
  type PlainDataInBackup,
  type PlainLossReport,
  swapGapText,
} from "../plan/loss-report.ts";

/** One of the three parts. Without items, it reads "none". */
export interface ReportPart {
  readonly title: string;
  readonly items: readonly ReportItem[];
}

/** Sentences. If a command follows, they end with a colon. */
export interface ReportItem {
  readonly text: string;
  readonly command?: string | undefined;
}

/** So many streams get sentences of their own in each part. */
const shownStreams = 5;

/** Windows whose ends are this close belong to one outage. */
const sameOutageMs = 60_000;

interface Layout {
  readonly fullListHint?: string;
  /** Streams that may have lost messages in the same outage share a sentence. */
  readonly groupsGaps?: boolean;
}

/** The summary with which every result ends. Pure. */
export const lossReportParts = (
  { back, onlyInBackup, inNoBackup }: PlainLossReport,
  { fullListHint = "", groupsGaps = false }: Layout = {},
): readonly ReportPart[] => [
  { title: "Restored", items: backItems(back) },
  { title: "Not restored (still in a backup)", items: inBackupItems(onlyInBackup, fullListHint) },
  { title: "Unrecoverable", items: gapItems(inNoBackup, groupsGaps) },
];

/** The same for a terminal. Pure. */
export const lossReportLines = (report: PlainLossReport): readonly string[] =>
  lossReportParts(report, { fullListHint: ` Use ${Flag.json} for the full list.`, groupsGaps: true }).flatMap(
    ({ title, items }) => [
      items.length === 0 ? `${title}: none` : `${title}:`,
      ...items.flatMap(({ text, command }) => [`  ${text}`, ...(command ? [`    ${command}`] : [])]),
    ],
  );

const nameOf = ({ account, stream }: Pick<DataBack, "account" | "stream">): string =>
  account ? `${account}/${stream}` : stream;

function backItems(all: readonly DataBack[]): readonly ReportItem[] {
  const back = all.filter(({ count }) => count > 0);
  if (back.length <= shownStreams)
    return back.map((one) => ({ text: `${nameOf(one)}: ${countText(one.count, one.unit)}.` }));
  const totals = Array.from(
    Map.groupBy(back, ({ unit }) => unit),
    ([unit, own]) => countText(sum(own.map(({ count }) => count)), unit),
  );
  return [{ text: `${countText(back.length, "stream")}: ${nameList(totals)}.` }];
}

function inBackupItems(all: readonly PlainDataInBackup[], fullListHint: string): readonly ReportItem[] {
  const { failed = [], others = [] } = Object.groupBy(all, ({ reason }) => (reason === "failed" ? reason : "others"));
  // What sets the exit code or keeps an alarm open must not be among those that are cut off.
  const urgency = ({ isWanted, isOpen }: PlainDataInBackup): number => (isWanted ? 2 : 0) + Number(isOpen);
  others.sort((a, b) => urgency(b) - urgency(a));
  // Only the operator can decide which value of a key is right, so no bucket is cut off either.
  const shown = others.filter(({ reason }, index) => index < shownStreams || reason === "rewritten");
  const site = others.find((one) => one.site)?.site;
  const more = [...new Set(others.filter((data) => !shown.includes(data)).map(nameOf))];
  return [
    ...(failed.length > 0
      ? [{ text: `${shortNameList(failed.map(nameOf))}: not restored (see above for the reason).` }]
      : []),
    ...shown.flatMap((one) => {
      const [what, toGet] = inBackupSentences(one);
      const text = `${nameOf(one)}: ${what}.${one.isOpen ? ` ${reminderText(one)}` : ""}`;
      const copy = one.copyCommand
        ? [{ text: "To read the messages now, restore them to a separate stream:", command: one.copyCommand }]
        : [];
      return [one.command ? { text: `${text} ${toGet}:`, command: one.command } : { text }, ...copy];
    }),
    ...(more.length > 0 ? [{ text: `Also affected: ${shortNameList(more, 3)}.${fullListHint}` }] : []),
    ...(site
      ? [
          {
            text: `The older messages exist only in the backups of site ${site}. Relight will not warn about them until you move site ${site} to these servers.`,
          },
        ]
      : []),
  ];
}

/** A tail restore was the operator's choice, so its missing history is a warning and not data loss. */
function reminderText({ reason, expiresAt }: PlainDataInBackup): string {
  if (reason === "rewritten")
    return "Relight will show a warning until you restore the set-aside snapshot or discard it with relight release.";
  if (reason === "revisions" || reason === "ttl")
    return "Relight will report data loss until you accept the loss with relight release.";
  const expiry = expiresAt ? `, or until max_age expires the messages on ${timeText(expiresAt)}` : "";
  return reason === "history"
    ? `Relight will show a warning until you restore the older messages or discard them with relight release${expiry}.`
    : `Relight will report data loss until you restore the data or accept the loss with relight release${expiry}.`;
}

/** What the server lacks, and the words before the command. */
function inBackupSentences({
  reason,
  count,
  unit,
  names = [],
  backup,
  isOfWholeBucket,
  isFromIncident,
  copyCommand,
}: PlainDataInBackup): readonly [string, string] {
  const amount = count === null ? `${unit}s` : countText(count, unit);
  const place = backup === null ? "the backup" : `the backup from ${timeText(backup)}`;
  const are = count === 1 ? "is" : "are";
  const were = count === 1 ? "was" : "were";
  const toGet = `To restore the ${unit}${count === 1 ? "" : "s"}`;
  switch (reason) {
    case "missing":
    case "failed":
      return [`${amount} ${are} only in ${place}`, toGet];
    case "history":
      return [
        `${count === null ? `older ${unit}s` : countText(count, `older ${unit}`)} ${were} not restored and ${are} still in ${place}`,
        "To restore the older messages (the stream is unavailable during the merge)",
      ];
    case "damaged":
      return [`${amount} in ${place} could not be read. Check for an intact copy of the repository`, toGet];
    case "later":
      return [`${amount} written after the selected point in time ${were} not restored (accepted as data loss)`, toGet];
    case "limits":
      return [
        `${amount} did not fit within the stream's limits`,
        copyCommand ? `${toGet}, raise the limits with "nats stream edit" and run` : `${toGet} to a separate stream`,
      ];
    case "expired":
      return [
        `${count === null ? amount : countText(count, "unprocessed message")} exceeded max_age and ${are} only in ${place}`,
        `${toGet} and remove max_age`,
      ];
    case "ttl":
      return [
        `${count === null ? amount : countText(count, "unprocessed message")} exceeded the per-message TTL and ${are} only in ${place}`,
        "To export the messages of the backup",
      ];
    case "revisions":
      return [
        `${count === null ? "earlier revisions" : countText(count, "earlier revision")} ${are} only in ${place}`,
        "The history can only be restored to a separate bucket",
      ];
    case "consumers":
      return [
        `${formatConsumerNames(names.map((name) => ({ name })))} of the deleted bucket ${names.length === 1 ? "is" : "are"} only in ${place}. Recreate each consumer with the deliver policy "all", so that it receives the restored entries`,
        "",
      ];
    case "lowered":
      return [
        `${amount} ${were} removed when a stream limit was lowered, and ${are} still in ${place}`,
        "If this was unintended, run",
      ];
    case "rewritten": {
      const list = names.length > 0 ? ` (${countedNameList(names.map(visibleText), count ?? 0)})` : "";
      const values = count === 1 ? "value" : "values";
      const outcome = isFromIncident
        ? `${amount}${list} got the ${values} written between two losses`
        : `kept the current ${values} of ${amount}${list}`;
      return [
        outcome,
        isOfWholeBucket
          ? `To revert all ${unit}s to ${place} and delete newer ${unit}s`
          : `To restore the ${values} in ${place}`,
      ];
    }
    case "replaced":
      return [`${amount} from the replaced stream ${are} in the safety backup`, `${toGet} to a separate stream`];
    case "unclear":
      return [
        `${amount} in ${place} ${were} not restored. Cannot determine whether the messages were acknowledged or purged`,
        "If the queue was purged, run",
      ];
    case "unchecked":
      if (backup !== null)
        return [
          "other backups of this queue were not checked and may contain more messages",
          "To list the backups, run",
        ];
      return ["the stream was not compared with its backups, so messages may be missing", "To check"];
  }
}

function gapItems(all: readonly DataGap[], groupsGaps: boolean): readonly ReportItem[] {
  const unsaved = all.filter(({ hasNoBackup }) => hasNoBackup);
  const remark = all.some(({ isOfDirectory }) => isOfDirectory)
    ? [{ text: "Only this directory was checked. If you also back up to a repository, it may contain more messages." }]
    : [];
  // A stream that is known to have lost messages must not vanish among those that only may have.
  const { certain = [], possible = [] } = Object.groupBy(
    all.filter(({ hasNoBackup, isDuringSwap }) => !hasNoBackup && !isDuringSwap),
    (gap) => (amountOf(gap) ? "certain" : "possible"),
  );
  return [
    ...perStream(unsaved, unsavedText),
    ...perStream(certain, gapText),
    ...(groupsGaps && isOneOutage(possible) ? sharedItem(possible) : perStream(possible, gapText)),
    ...perStream(
      all.filter(({ isDuringSwap }) => isDuringSwap),
      (gap) => `${swapGapText(gap)}.`,
    ),
    ...remark,
  ];
}

function isOneOutage(gaps: readonly DataGap[]): boolean {
  const [first] = gaps;
  if (!first || gaps.length > shownStreams) return false;
  const isNear = (a: string | null, b: string | null): boolean =>
    a === b || Math.abs(Date.parse(a ?? "") - Date.parse(b ?? "")) <= sameOutageMs;
  return gaps.every(({ from, until }) => isNear(from, first.from) && isNear(until, first.until));
}

const sharedItem = (gaps: readonly DataGap[]): readonly ReportItem[] => [
  { text: `${[...new Set(gaps.map(nameOf))].join(", ")}: ${gapText(coveringGap(gaps))}` },
];

/** A few streams get a line each. Many share one, with the window that covers them all. */
function perStream(gaps: readonly DataGap[], text: (gap: DataGap) => string): readonly ReportItem[] {
  if (gaps.length <= shownStreams) return gaps.map((one) => ({ text: `${nameOf(one)}: ${text(one)}` }));
  const all = coveringGap(gaps);
  return [{ text: `${all.stream}: ${text(all)}` }];
}

function coveringGap(gaps: readonly DataGap[]): DataGap {
  const byTime = (a: string, b: string): number => Date.parse(a) - Date.parse(b);
  const froms = gaps.flatMap(({ from }) => from ?? []).sort(byTime);
  const known = sum(gaps.map(({ messages, atLeast }) => messages ?? atLeast ?? 0));
  return {
    stream: countText(new Set(gaps.map(nameOf)).size, "stream"),
    from: froms.length < gaps.length ? null : (froms[0] as string),
    until: gaps
      .map(({ until }) => until)
      .sort(byTime)
      .at(-1) as string,
    messages: gaps.some(({ messages }) => messages === null) ? null : known,
    atLeast: known,
    endsAtRestore: gaps.some(({ endsAtRestore }) => endsAtRestore) || undefined,
  };
}

/** "3 messages", "at least 3 messages", or undefined if not one is known. */
function amountOf({ messages, atLeast, atMost }: DataGap): string | undefined {
  if (messages !== null) return countText(messages, "message");
  if (atMost !== undefined)
    return `${atLeast ? `${groupDigits(atLeast)} to` : "up to"} ${countText(atMost, "message")}`;
  return atLeast ? `at least ${countText(atLeast, "message")}` : undefined;
}

const unsavedText = ({ atLeast }: DataGap): string =>
  `no backup was found, so no messages can be restored${atLeast ? ` (at least ${groupDigits(atLeast)} lost)` : ""}.`;

function gapText(gap: DataGap): string {
  const from = gap.from === null ? "the backup" : timeText(gap.from);
  const until = timeText(gap.until);
  const window = from === until ? `around ${until}` : `between ${from} and ${until}`;
  const span =
    from === until || gap.from === null ? `${from === until ? "around" : "up to"} ${until}` : `${from} to ${until}`;
  const amount = amountOf(gap);
  const end = gap.endsAtRestore ? "restore" : "loss";
  return amount
    ? `lost ${amount} written ${window}.`
    : `messages written between the backup and the ${end}, if any, cannot be restored (${span}).`;
}
