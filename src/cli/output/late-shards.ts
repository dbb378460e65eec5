import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { type LateShard, lateShardText } from "../../repository/runs/late-shards.ts";
import type { Catalogue } from "../../repository/snapshots/catalogue.ts";
import { findSnapshot } from "../../repository/snapshots/find-snapshot.ts";
import { type Shard, shardText } from "../../repository/snapshots/shard.ts";
import { timeIn } from "../../repository/snapshots/times.ts";
import type { ShardJson } from "../../results/summary-json.ts";
import { countText, shortNameList } from "../../text/text.ts";
import { printMessage, printWarning } from "./print-text.ts";
import { suggest } from "./suggest.ts";

const maxShown = 5;

/** Begins a summary. The shard may come from the environment, and nobody should take its streams for all. */
export const ofShard = (shard: Shard | undefined): string => (shard ? `shard ${shardText(shard)}, ` : "");

/** `withHint`: not before a restore, where a backup of the empty servers would report every stream as lost. */
export function printLateShards(late: readonly LateShard[], { withHint = true } = {}): void {
  const [first] = late;
  if (first === undefined) return;
  for (const one of late.slice(0, maxShown)) printWarning(`${lateShardText(one)}\n`);
  if (late.length > maxShown)
    printWarning(`backups are also overdue for ${countText(late.length - maxShown, "more shard")}\n`);
  const command = suggested`relight backup --shard ${shardText(first.shard)}`;
  if (withHint)
    printMessage(
      suggest(hintWith`Run a backup for each shard that is not currently running, for example: ${command}\n`),
    );
}

/** Says so if `wanted` is the id of a shard's snapshot, which nobody should take for a backup of everything. */
export async function printShardOnly(catalogue: Catalogue, wanted: string): Promise<void> {
  if (wanted === "latest" || timeIn(wanted)) return;
  const { shard, time } = await findSnapshot(catalogue, wanted);
  if (shard === undefined) return;
  printMessage(
    `This snapshot contains only the streams of shard ${shardText(shard)}. To select all streams, specify latest or a time, such as ${time.toISOString()}.\n`,
  );
}

/** The last line of a shard's restore: success of one shard is not the end of the restore. */
export function printUnfinishedShards({ index: own, count, unfinished }: ShardJson): void {
  const others = unfinished.filter((index) => index !== own).map((index) => shardText({ index, count }));
  if (others.length > 0) printMessage(`Unfinished shards: ${shortNameList(others)}\n`);
  else if (unfinished.length === 0) printMessage("All shards have finished.\n");
}
