import { isRelightError } from "../../errors.ts";
import { differingSequence } from "../../jetstream/copies/compare-mirror.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { inParallel } from "../../system/in-parallel.ts";
import {
  aheadText,
  type DifferingMirror,
  type MirrorPair,
  mirrorPairs,
  mirrorsAhead,
} from "../diagnose/differing-mirrors.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { byAccount } from "../state/cluster-state.ts";
import type { VerifyClusterOptions } from "./verify-cluster.ts";

/** The messages and bytes that are compared of all mirrors together, and the fewest and most messages of one. */
const budget = { messages: 2_000, bytes: 16 * 1024 * 1024, fewest: 3, most: 128 };

/**
 * Finds the mirrors that are ahead of their origins, or have other messages under the same sequences. It compares a
 * sample, and only the counters where it may not read messages. Throws CANCELLED.
 */
export async function compareMirrors(
  clusterState: ClusterState,
  { signal, ...accounts }: Pick<VerifyClusterOptions, "account" | "others" | "signal">,
): Promise<readonly DifferingMirror[]> {
  const pairs = mirrorPairs(clusterState.later);
  const apis = new Map(byAccount(clusterState.later, accounts));
  const found = new Map<MirrorPair, readonly DifferingMirror[]>();
  await inParallel(pairs, 16, async (pair) => {
    signal?.throwIfAborted();
    const { account, name: stream } = pair.mirror;
    const api = apis.get(account);
    try {
      const text = api && (await compare(api, pair, pairs.length));
      if (api) found.set(pair, text ? [{ account, stream, text }] : []);
    } catch (error) {
      if (!isRelightError(error)) throw error;
      // Each further request would fail the same way, or take as long.
      if (error.code === "PERMISSION_DENIED" || error.code === "TIMEOUT") apis.delete(account);
    }
  });
  return pairs.flatMap((pair) => found.get(pair) ?? mirrorsAhead(clusterState, [pair]));
}

async function compare(api: JetStreamApi, pair: MirrorPair, mirrors: number): Promise<string | undefined> {
  // In this order, a mirror that follows its origin is never ahead.
  const mirror = await api.streamInfo(pair.mirror.name);
  const origin = await api.streamInfo(pair.origin.name);
  if (!isLeaderResponse(origin)) return undefined;
  const lasts = { mirror: mirror.state.last_seq, origin: origin.state.last_seq };
  if (lasts.mirror > lasts.origin) return aheadText(pair.origin.name, lasts);
  const affordable = Math.min(
    budget.messages,
    (budget.bytes * mirror.state.messages) / Math.max(1, mirror.state.bytes),
  );
  const samples = Math.min(budget.most, Math.max(budget.fewest, Math.floor(affordable / mirrors)));
  const sequence = await differingSequence(api, { mirror, origin }, samples);
  return sequence === undefined ? undefined : `message ${sequence} differs from origin stream ${pair.origin.name}`;
}
