// A tail restore restores only a backup's newest messages. The older ones, the history, remain an open loss. That loss
// closes by itself once the stream's `max_age` would have removed them anyway.

import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { hasHistoryExpired } from "../../repository/restores/restored-tails.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { backupsBeforeLosses, type EarlierStream } from "../../repository/snapshots/stream-record.ts";
import type { StoreContext } from "./store-context.ts";

/** The times of the backups whose unrestored history has expired. */
export function expiredHistories(
  { restores, now, account }: Pick<StoreContext, "restores" | "now" | "account">,
  { config, ts }: StreamInfo,
): ReadonlySet<string> {
  const tails = restores.tails.get(keyOf({ account, stream: config.name })) ?? [];
  const expired = tails.filter((tail) => hasHistoryExpired(tail, limitOf(config.max_age), Date.parse(ts ?? now())));
  return new Set(expired.flatMap(({ backups }) => backups));
}

/** Drops the pins of expired losses, unless an open loss shares them. `losses` includes the expired ones. Pure. */
export function withoutExpiredHistory(
  before: readonly EarlierStream[],
  losses: readonly string[],
  expired: ReadonlySet<string>,
): readonly EarlierStream[] {
  const pinnedRecords = (beforeLosses: readonly string[]): readonly unknown[] =>
    backupsBeforeLosses({ beforeLosses }, { before }).map(({ record }) => record);
  const ofExpiredLosses = pinnedRecords(losses.filter((time) => expired.has(time)));
  const ofOpenLosses = pinnedRecords(losses.filter((time) => !expired.has(time)));
  return before.filter(({ record }) => !ofExpiredLosses.includes(record) || ofOpenLosses.includes(record));
}
