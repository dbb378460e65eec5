import type { FollowEvent } from "../backup/follow/follower.ts";
import type { RepositoryBackup } from "../backup/repository/backup-to-repository.ts";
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
      /** A change is noticed after at most this time. */
      readonly within_ms: number;
      /** The same for a change that alters the size of the account, as a new message mostly does. */
      readonly size_within_ms: number;
    }
  | { readonly type: "interrupted"; readonly account: string; readonly stream: string; readonly reason: string }
  | { readonly type: "trouble"; readonly what: string; readonly code: string; readonly message: string }
  | { readonly type: "recovered"; readonly what: string }
  | {
      readonly type: "snapshot";
      readonly snapshot: string;
      readonly added_bytes: number;
      readonly unexpected: readonly Unexpected[];
    };

export function followEventJson(event: FollowEvent): FollowEventJson {
  if (event.kind === "recovered") return { type: event.kind, what: event.what };
  if (event.kind === "trouble") {
    return { type: event.kind, what: event.what, code: event.error.code, message: event.error.message };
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
