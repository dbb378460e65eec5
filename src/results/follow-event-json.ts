import type { FollowEvent } from "../backup/follow/follower-options.ts";
import type { RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { Unexpected } from "../repository/snapshots/snapshot.ts";

/** A line of `relight backup --follow`. */
export type FollowEventJson =
  | {
      readonly type: "following";
      readonly account: string;
      readonly stream: string;
      /** "consumer": each message is read as it comes. "poll": one that is gone again within `within_ms` is missed. */
      readonly by: "consumer" | "poll";
      /** A polled stream gets a consumer while it is busy. */
      readonly may_get_consumer: boolean;
      /** A change is noticed after at most this time. Where a stream records audit events, a removal can take 30 s. */
      readonly within_ms: number;
      /** The same for a change that alters the size of the account, as a new message mostly does. */
      readonly size_within_ms: number;
    }
  | { readonly type: "interrupted"; readonly account: string; readonly stream: string; readonly reason: string }
  | {
      readonly type: "trouble";
      readonly what: string;
      readonly code: string;
      readonly message: string;
      /** Set for streams that are behind and have not moved: each as "ACCOUNT/STREAM". */
      readonly streams?: readonly string[] | undefined;
      /** When those last moved; RFC 3339. */
      readonly since?: string | undefined;
    }
  | {
      /** Purges may go undetected. Backups are not affected. */
      readonly type: "warning";
      readonly code: string;
      readonly message: string;
    }
  | {
      readonly type: "recovered";
      readonly what: string;
      /** Set for streams that had not moved. */
      readonly streams?: readonly string[] | undefined;
    }
  | {
      readonly type: "snapshot";
      readonly snapshot: string;
      readonly added_bytes: number;
      readonly unexpected: readonly Unexpected[];
    };

export function followEventJson(event: FollowEvent): FollowEventJson {
  if (event.kind === "warning") return { type: event.kind, code: event.error.code, message: event.error.message };
  if (event.kind === "recovered")
    return { type: event.kind, what: event.what, streams: event.stall?.streams.map(keyOf) };
  if (event.kind === "trouble") {
    const { what, error, stall } = event;
    const stalled = { streams: stall?.streams.map(keyOf), since: stall?.since };
    return { type: event.kind, what, code: error.code, message: error.message, ...stalled };
  }
  const { account, stream } = event;
  if (event.kind === "interrupted") return { type: event.kind, account, stream, reason: event.reason };
  const { by, mayGetConsumer, withinMs, sizeWithinMs } = event;
  const times = { within_ms: withinMs, size_within_ms: sizeWithinMs };
  return { type: event.kind, account, stream, by, may_get_consumer: mayGetConsumer, ...times };
}

export const followedSnapshotJson = ({
  snapshot: { id, addedBytes, unexpected },
}: RepositoryBackup): FollowEventJson => ({
  type: "snapshot",
  snapshot: id,
  added_bytes: addedBytes,
  unexpected,
});
