import type { ObservedAccount, Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown, type Known, knownOr, type Unknown } from "../state/known.ts";
import type { ObservedMeta, ObservedPeer, ObservedServer } from "../state/observed-server.ts";
import { describeServers, spokenOf } from "./describe-servers.ts";
import type { SystemView } from "./system-view.ts";

export interface ServerSources {
  readonly view: Known<SystemView>;
  readonly meta: Known<ObservedMeta>;
  readonly accounts: readonly ObservedAccount[];
  readonly earlier: Probe | undefined;
}

/** All servers that answered, and those that others mention, because a dead server cannot report itself. */
export function gatherServers({ view, meta, accounts, earlier }: ServerSources): readonly ObservedServer[] {
  const answering = isKnown(view) ? describeServers(view) : [];
  const names = new Set<string>(earlier?.servers.map(({ name }) => name));
  const addPeers = (peers: Known<readonly ObservedPeer[]>): void => {
    for (const { name } of knownOr(peers, [])) if (name !== null) names.add(name);
  };
  if (isKnown(meta)) {
    addPeers(meta.peers);
    for (const { leader } of meta.claims) if (leader !== null) names.add(leader);
  }
  for (const { streams } of accounts) {
    for (const { peers, consumers } of streams) {
      addPeers(peers);
      for (const consumer of knownOr(consumers, [])) addPeers(consumer.peers);
    }
  }
  for (const { name } of answering) names.delete(name);
  const why: Unknown = isUnknown(view) ? view : { unseen: "no-answer" };
  const silent = [...names].map((name) => {
    const before = earlier?.servers.find((server) => server.name === name);
    return spokenOf(name, isUnknown(view) ? view : false, why, before);
  });
  return [...answering, ...silent].sort((a, b) => a.name.localeCompare(b.name));
}

/** Whether all servers answered. Only then is a stream that none of them holds on no living server. */
export function everyoneAnswered(
  { servers: answering }: SystemView,
  servers: readonly ObservedServer[],
  meta: Known<ObservedMeta>,
): Known<boolean> {
  if (servers.some(({ answers }) => answers !== true)) return false;
  if (answering.some(({ jsz }) => isUnknown(jsz))) return false;
  if (isUnknown(meta)) return meta;
  // Without a leader the members are not listed, but their number is known.
  const members = servers.filter(({ jetstream }) => isKnown(jetstream) && jetstream.enabled).length;
  return members >= meta.size;
}
