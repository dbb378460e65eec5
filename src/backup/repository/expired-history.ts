import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { hasHistoryExpired } from "../../repository/restores/restored-tails.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { backupsBeforeLosses, type EarlierStream } from "../../repository/snapshots/stream-record.ts";
import type { StoreContext } from "./store-context.ts";

/** The backups whose history a tail has left out, and `max_age` would have removed by now. Their losses end. */
export function expiredHistories(
  { restores, now, account }: Pick<StoreContext, "restores" | "now" | "account">,
  { config, ts }: StreamInfo,
): ReadonlySet<string> {
  const tails = restores.tails.get(keyOf({ account, stream: config.name })) ?? [];
  const expired = tails.filter((tail) => hasHistoryExpired(tail, limitOf(config.max_age), Date.parse(ts ?? now())));
  return new Set(expired.flatMap(({ backups }) => backups));
}

/** The kept backups, without those whose losses end as `expired`. `losses`: all that were open. Pure. */
export function withoutExpiredHistory(
  before: readonly EarlierStream[],
  losses: readonly string[],
  expired: ReadonlySet<string>,
): readonly EarlierStream[] {
  const keptFor = (beforeLosses: readonly string[]): readonly unknown[] =>
    backupsBeforeLosses({ beforeLosses }, { before }).map(({ record }) => record);
  const [ended, open] = [true, false].map((is) => keptFor(losses.filter((time) => expired.has(time) === is)));
  return before.filter(({ record }) => !ended?.includes(record) || open?.includes(record));
}
