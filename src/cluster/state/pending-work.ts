import { type Ledger, type LedgerStream, streamKey, withChecks } from "./ledger.ts";
import { withSharedLosses } from "./shared-losses.ts";
import { withUnreported } from "./unreported-losses.ts";

const keyOf = ({ account, name }: LedgerStream): string => streamKey(account, name);

/** What Relight has begun for a stream and must finish. No probe shows it. */
function workOn({ owed, deletedAt, restoringAt, scaledFrom, owedConsumers }: LedgerStream): readonly unknown[] {
  return [owed, deletedAt, restoringAt, scaledFrom, owedConsumers?.length ? owedConsumers : null];
}

const isPending = (stream: LedgerStream): boolean => workOn(stream).some((work) => work != null);

/** Keys of the streams that wait for their restore, their replicas or their consumers. */
export const pendingStreams = ({ streams }: Ledger): readonly string[] => streams.filter(isPending).map(keyOf);

/** Everything that only this ledger knows of what was done and decided, as a text to compare. */
export function recordedWork({ streams, servers, accepted = {}, checks = [], unreported = {} }: Ledger): string {
  return JSON.stringify([
    streams.filter(isPending).map((stream) => [keyOf(stream), ...workOn(stream)]),
    servers.flatMap(({ name, removedAt }) => (removedAt === null ? [] : [name])),
    accepted,
    checks.map(({ step }) => step),
    unreported,
  ]);
}

/**
 * Adds what the recovery of another host has recorded. Its word counts for all work that was shared, whatever the
 * clocks say: otherwise this host would repeat what the other one has finished. While that recovery is open, its
 * baselines count too. Pure.
 */
export function withSharedWork(own: Ledger, other: Ledger, { isOpen }: { readonly isOpen: boolean }): Ledger {
  const wasShared = new Set(own.shared?.pending);
  const streams = new Map(own.streams.map((stream) => [keyOf(stream), stream]));
  for (const key of wasShared) streams.delete(key);
  for (const theirs of other.streams) {
    const known = streams.get(keyOf(theirs));
    const isNewer = known ? !isPending(known) && (known.countersAt ?? "") < (theirs.countersAt ?? "") : isOpen;
    if (isPending(theirs) || wasShared.has(keyOf(theirs)) || isNewer) streams.set(keyOf(theirs), theirs);
  }
  const servers = new Map(own.servers.map((server) => [server.name, server]));
  // A removal that was undone since is cleared by the next probe.
  for (const server of other.servers) if (server.removedAt !== null) servers.set(server.name, server);
  const merged = {
    ...own,
    checks: withChecks(other, own.shared ? [] : (own.checks ?? [])).checks,
    unreported: withUnreported(other, Object.entries(own.shared ? {} : (own.unreported ?? {}))).unreported,
    servers: [...servers.values()].sort((a, b) => (a.name < b.name ? -1 : 1)),
    streams: [...streams.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)),
    accepted: latestOf(own.accepted, other.accepted),
    deletedOnRequest: latestOf(own.deletedOnRequest, other.deletedOnRequest),
  };
  return withSharedLosses(merged, [own, other]);
}

type Times = Readonly<Record<string, string>>;

const latestOf = (one: Times = {}, other: Times = {}): Times => ({
  ...one,
  ...Object.fromEntries(Object.entries(other).filter(([key, time]) => time > (one[key] ?? ""))),
});
