import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { ListedSnapshot, SnapshotList } from "../../maintenance/inspect/list-snapshots.ts";
import type { OfSite } from "../../repository/repository.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import type { Store } from "../../repository/store/store.ts";
import { emptiedHint } from "../../repository/store/store-as-of.ts";
import { holdJson } from "../../results/holds-json.ts";
import { lateShardsJson, restoreRecordJson, unreleasedLossJson } from "../../results/repository-json.ts";
import { listedSnapshotJson } from "../../results/snapshots-json.ts";
import { systemClock } from "../../system/clock.ts";
import { countText, formatBytes, groupDigits, shortCommaList, timeText } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { renderHolds } from "./holds-report.ts";
import { printLateShards } from "./late-shards.ts";
import { printRestores, printUnreleasedLosses } from "./losses.ts";
import { printMessage, printSummary, printText, terminalWidth } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { printSiteHeading } from "./site-notices.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

interface SiteLists {
  readonly lists: readonly (SnapshotList & { readonly repository: OfSite })[];
  readonly areMany: boolean;
  readonly showsNames: boolean;
}

/** For `relight snapshots`. */
export const snapshotsRenderer: Renderer<SiteLists> = {
  text: async ({ lists, areMany }) => {
    for (const [index, { repository, ...list }] of lists.entries()) {
      if (areMany) printSiteHeading(repository.site.name, index);
      await printList(list, repository.store);
    }
  },
  json: ({ lists, showsNames }, exitCode) => {
    const ofAll = <One>(each: (list: SnapshotList) => readonly One[], isNamed = showsNames) =>
      lists.flatMap((list) =>
        each(list).map((one) => ({ ...one, site: isNamed ? list.repository.site.name : undefined })),
      );
    const log = lists.length === 1 ? lists[0]?.log : undefined;
    printSummary("snapshots", exitCode, {
      snapshots: ofAll(({ snapshots }) => snapshots.map(listedSnapshotJson), true).sort((a, b) =>
        a.finished.localeCompare(b.finished),
      ),
      damaged: lists.flatMap(({ damaged }) => damaged),
      ...lateShardsJson(lists.flatMap(({ late }) => late)),
      ...(log && { log }),
      holds: ofAll(({ holds }) => holds.map(holdJson)),
      unreleased_losses: ofAll(({ losses }) => losses.map(unreleasedLossJson)),
      restores: ofAll(({ restores }) => restores.map(restoreRecordJson)),
    });
  },
  remarks: ({ lists }) => printLateShards(lists.flatMap(({ late }) => late)),
};

/** The store is asked only to explain an empty list. */
async function printList(
  { snapshots, older, outside, damaged, holds, log, restores, losses }: SnapshotList,
  store: Store,
): Promise<void> {
  printText(renderSnapshots(snapshots, systemClock.now()));
  if (older > 0) printText(`${countText(older, "older snapshot")} not shown. Use ${Flag.all} to list all.\n`);
  if (outside > 0) printText(`${countText(outside, "snapshot")} outside this period not shown.\n`);
  const emptied = snapshots.length + damaged.length + outside === 0 && (await emptiedHint(store, "snapshots/"));
  if (emptied) printMessage(`No snapshots found. ${suggest(emptied)}\n`);
  if (holds.length > 0) printText(`\n${renderHolds(holds, terminalWidth())}`);
  const [since, until] = [log?.since, log?.until].map((time) => time && timeText(time));
  if (log)
    printText(
      `\nContinuous backup: ${since} to ${until}\nRestores of \`latest\` or a point in time include the continuous backup.\n`,
    );
  printRestores(restores);
  printUnreleasedLosses(losses);
  for (const id of damaged) {
    printText(suggest(hintWith`Snapshot ${id} is damaged. Delete it with: ${suggested`relight forget ${id}`}\n`));
  }
}

export function renderSnapshots(snapshots: readonly ListedSnapshot[], now: number, width = terminalWidth()): string {
  const hasShards = snapshots.some(({ shard }) => shard);
  const rows = snapshots.map((snapshot) => {
    const { id, shard, finished, streams, messages, addedBytes } = snapshot;
    // A snapshot is also listed for a note about a named stream. "0" would pass for the backup of an empty stream.
    const lacksNamedStreams = messages !== undefined && streams === 0;
    return [
      id,
      ...(hasShards ? [shard ? shardText(shard) : ""] : []),
      finished.slice(0, 19).replace("T", " "),
      `${spanText(now - Date.parse(finished))} ago`,
      lacksNamedStreams ? "no backup" : groupDigits(messages ?? streams),
      formatBytes(addedBytes),
      renderNotes(snapshot),
    ];
  });
  const columns = [
    "Snapshot",
    ...(hasShards ? ["Shard"] : []),
    // The ID starts with the time too, so this column can make way for the shard.
    hasShards ? { title: "Time (UTC)", dropOrder: 3 } : "Time (UTC)",
    { title: "Age", dropOrder: 1 },
    snapshots[0]?.messages === undefined ? "Streams" : "Messages",
    { title: "Added", dropOrder: 2 },
  ];
  return renderTable([...columns, "Notes"], rows, width);
}

function renderNotes(snapshot: ListedSnapshot): string {
  const { hold, streams, repeatedStreams, expiredStreams, unexpected, differing, isSetAside } = snapshot;
  if (isSetAside) return "set aside";
  const listNames = (notes: ListedSnapshot["unexpected"]): string =>
    shortCommaList([...new Set(notes.map(({ account, stream }) => (stream === "*" ? account : stream)))], 3);
  const { failed, other } = Object.groupBy(unexpected, ({ code }) => (code === "failed" ? "failed" : "other"));
  const differences = differing.map((key) => `${key} differs`);
  const notes = [
    failed && `failed: ${listNames(failed)}`,
    other && `unexpected: ${listNames(other)}`,
    shortCommaList(differences, 3),
    hold && (hold.streams ? "safety hold" : "held"),
    repeatedStreams > 0 && (repeatedStreams === streams ? "repeat" : `${groupDigits(repeatedStreams)} repeated`),
    expiredStreams > 0 && `${groupDigits(expiredStreams)} expired`,
  ];
  return notes.filter(Boolean).join("; ");
}
