import { type Ledger, type LedgerStream, streamKey, withoutBaseline } from "./ledger.ts";
import { isBeingRestored } from "./stream-losses.ts";

const keyOf = ({ account, name }: LedgerStream): string => streamKey(account, name);

/**
 * Settles the open losses of two hosts' ledgers. `merged` is made of both by the age of their entries, but a newer
 * baseline may only be that of a host which did not see the loss. So a loss that either knows stays open until either
 * has ended it. Pure.
 */
export function withSharedLosses(merged: Ledger, ledgers: readonly Ledger[]): Ledger {
  const entries = Map.groupBy(
    ledgers.flatMap(({ streams }) => streams),
    keyOf,
  );
  const streams = merged.streams.map((stream) => {
    const versions = [stream, ...(entries.get(keyOf(stream)) ?? [])];
    const lost = versions.find(({ loss }) => loss?.isCertain);
    if (!lost?.loss || isBeingRestored(stream)) return stream;
    const { until } = lost.loss;
    const ends = [...versions.map(({ endedLossAt }) => endedLossAt), ...ledgers.map((one) => acceptedAt(one, stream))];
    const endedLossAt = ends.find((time) => time !== undefined && time >= until);
    if (endedLossAt === undefined) return lost;
    return stream === lost ? { ...withoutBaseline(stream), endedLossAt } : { ...stream, endedLossAt };
  });
  return { ...merged, streams };
}

function acceptedAt({ accepted = {}, deletedOnRequest = {} }: Ledger, stream: LedgerStream): string | undefined {
  const key = keyOf(stream);
  return accepted[key] === deletedOnRequest[key] ? undefined : accepted[key];
}
