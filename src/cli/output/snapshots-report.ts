import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { ListedSnapshot, SnapshotList } from "../../maintenance/inspect/list-snapshots.ts";
import { shardText } from "../../repository/snapshots/shard.ts";
import type { Store } from "../../repository/store/store.ts";
import { emptiedHint } from "../../repository/store/store-as-of.ts";
import { lateShardsJson, restoreRecordJson, unreleasedLossJson } from "../../results/repository-json.ts";
import { systemClock } from "../../system/clock.ts";
import { formatBytes, groupDigits } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";
import { localTimeText } from "../../time/moment.ts";
import { printLateShards } from "./late-shards.ts";
import { printRestores, printUnreleasedLosses } from "./losses.ts";
import { printMessage, printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

/** For `relight snapshots`. The store is asked only to explain an empty list. */
export const snapshotsRenderer: Renderer<SnapshotList & { readonly store: Store }> = {
  text: async ({ snapshots, damaged, log, restores, losses, store }) => {
    printText(renderSnapshots(snapshots, systemClock.now()));
    const emptied = snapshots.length + damaged.length === 0 && (await emptiedHint(store, "snapshots/"));
    if (emptied) printMessage(`There is no snapshot. ${suggest(emptied)}\n`);
    const [since, until] = [log?.since, log?.until].map((time) => time && localTimeText(new Date(time)));
    if (log) printText(`\nFollowed changes: ${since} to ${until}.\n\`latest\` and times include them.\n`);
    printRestores(restores);
    printUnreleasedLosses(losses);
    for (const id of damaged) {
      printText(suggest(hintWith`${id} is damaged. Delete it with: ${suggested`relight forget ${id}`}\n`));
    }
  },
  json: ({ snapshots, damaged, late, log, restores, losses }, exitCode) =>
    printSummary("snapshots", exitCode, {
      snapshots: snapshots.map(({ id, shard, finished, streams, addedBytes, unexpected, differing }) => ({
        id,
        ...(shard && { shard: shardText(shard) }),
        finished,
        streams,
        added_bytes: addedBytes,
        unexpected,
        differing,
      })),
      damaged,
      ...lateShardsJson(late),
      ...(log && { log }),
      unreleased_losses: losses.map(unreleasedLossJson),
      restores: restores.map(restoreRecordJson),
    }),
  remarks: ({ late }) => printLateShards(late),
};

function renderSnapshots(snapshots: readonly ListedSnapshot[], now: number): string {
  const hasShards = snapshots.some(({ shard }) => shard);
  const rows = snapshots.map(({ id, shard, finished, streams, addedBytes, unexpected, differing }) => {
    const notes = [
      ...new Set(unexpected.map(({ account, stream }) => (stream === "*" ? account : stream))),
      ...differing.map((key) => `${key} differs`),
    ];
    const time = new Date(finished);
    const age = `${spanText(now - time.getTime())} ago`;
    return [
      id,
      ...(hasShards ? [shard ? shardText(shard) : ""] : []),
      localTimeText(time),
      age,
      groupDigits(streams),
      formatBytes(addedBytes),
      notes.join(", "),
    ];
  });
  const columns = [
    "Snapshot",
    ...(hasShards ? ["Shard"] : []),
    "Local time",
    { title: "Age", dropOrder: 1 },
    "Streams",
    { title: "Added", dropOrder: 2 },
  ];
  return renderTable([...columns, "Unexpected"], rows);
}
