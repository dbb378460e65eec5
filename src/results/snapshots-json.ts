import type { ListedSnapshot } from "../maintenance/inspect/list-snapshots.ts";
import { shardText } from "../repository/snapshots/shard.ts";

export interface ListedSnapshotJson extends Pick<ListedSnapshot, "id" | "finished" | "unexpected"> {
  /** The site that it is from. */
  readonly site?: string | undefined;
  /** True if it is of other servers, and no part of the site's history. Its id restores it. */
  readonly set_aside?: boolean | undefined;
  /** Such as "2/4", if it has only the streams of that shard. */
  readonly shard?: string | undefined;
  /** If streams were named, how many of them it has a backup of. With 0, it is listed only for `unexpected`. */
  readonly streams: number;
  /** How many of `streams` the run did not back up. It repeats their previous backup, which retention counts once. */
  readonly repeated_streams?: number;
  /** How many more streams it had, whose backups have expired. */
  readonly expired_streams?: number;
  /** The run could not back up some streams or accounts. `unexpected` names them. */
  readonly failed?: boolean;
  /** `holds` has the details. */
  readonly held?: boolean;
  /** Only of streams that were named. */
  readonly messages?: number | undefined;
  readonly added_bytes: number;
  readonly differing: readonly string[];
}

export function listedSnapshotJson(snapshot: ListedSnapshot): ListedSnapshotJson {
  const { id, shard, finished, streams, messages, unexpected, differing } = snapshot;
  return {
    id,
    ...(shard && { shard: shardText(shard) }),
    finished,
    streams,
    repeated_streams: snapshot.repeatedStreams,
    expired_streams: snapshot.expiredStreams,
    failed: unexpected.some(({ code }) => code === "failed"),
    held: snapshot.hold !== undefined,
    messages,
    added_bytes: snapshot.addedBytes,
    unexpected,
    differing,
    set_aside: snapshot.isSetAside || undefined,
  };
}
