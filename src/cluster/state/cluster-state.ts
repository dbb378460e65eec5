import { type Known, knownOr } from "./known.ts";
import type { ObservedMeta, ObservedServer } from "./observed-server.ts";
import type { ObservedStream } from "./observed-stream.ts";

export type * from "./known.ts";
export type * from "./observed-server.ts";
export type * from "./observed-stream.ts";

/**
 * What Relight saw of a cluster: plain JSON data. Diagnosis and plan are pure functions of it.
 *
 * A cluster state has two probes, because one can mislead: a leader that was cut off claims to lead for up to 24 s,
 * replicas lag for a moment, and moving streams pass through odd states. Act only on what both probes show.
 *
 * `null` means that there is none. An `Unknown` means that it could not be seen, and says why. No key is ever left out.
 * Times are RFC 3339 by Relight's clock, spans are in ms, sizes in bytes.
 */
export interface ClusterState {
  readonly format: "relight-cluster-picture";
  readonly formatVersion: 1;
  /** The earlier probe; null: only one was taken, which is enough to show the cluster but never to act on it. */
  readonly earlier: Probe | null;
  readonly later: Probe;
}

/** One probe at the cluster, which took `tookMs`. */
export interface Probe {
  readonly takenAt: string;
  readonly tookMs: number;
  readonly sight: Sight;
  /** All servers that answered or that others mention. Sorted by name. */
  readonly servers: readonly ObservedServer[];
  readonly meta: Known<ObservedMeta>;
  /** Sorted by name. With a system credential: all accounts that have a stream on any server. */
  readonly accounts: readonly ObservedAccount[];
}

/** What the credentials allowed Relight to see. */
export interface Sight {
  /** The servers' own answers (PING, JSZ), which only the system account may ask for. */
  readonly system: Known<"answers">;
  /**
   * Whether every known server answered. Only then is a stream that none of them holds on no living server. Unknown
   * without a system credential, or if the number of servers is not known.
   */
  readonly allServersAnswered: Known<boolean>;
  /**
   * Only present for a standalone server, which has no meta group and no replicas. This is known even without a system
   * credential.
   */
  readonly standalone?: true;
  /** The account of the ordinary credential; unknown where none was given or it did not answer. */
  readonly account: Known<string>;
  /** The accounts of further credentials, in their order. */
  readonly others: readonly Known<string>[];
  /** Only present with `--all-accounts`: the accounts that Relight could not connect to. */
  readonly unopened?: readonly UnopenedAccount[];
}

export interface UnopenedAccount {
  readonly account: string;
  readonly reason: string;
  readonly hint: string;
}

export interface ObservedAccount {
  readonly name: string;
  /**
   * "complete": the meta group listed all streams (STREAM.NAMES), even dead ones. Unknown: `streams` has only those on
   * living servers, so it does not show a lost R1 stream.
   */
  readonly inventory: Known<"complete">;
  /** Sorted by name. */
  readonly streams: readonly ObservedStream[];
}

/** All streams of a probe. */
export function allStreams({ accounts }: Probe): readonly ObservedStream[] {
  return accounts.flatMap(({ streams }) => streams);
}

/** What a probe shows of one stream; undefined: nothing, or there is no probe. */
export function streamIn(probe: Probe | null, account: string, name: string): ObservedStream | undefined {
  return probe?.accounts.find((one) => one.name === account)?.streams.find((one) => one.name === name);
}

/** Stands for an account whose name is not known, because its user may not ask for it. */
export const nameless = "(this account)";

/**
 * Maps each account to its credential's item (a connection, for example). If two credentials have the same account, the
 * first counts.
 */
export function byAccount<Each>(
  { sight }: Pick<Probe, "sight">,
  { account, others = [] }: { readonly account?: Each | undefined; readonly others?: readonly Each[] | undefined },
): ReadonlyMap<string, Each> {
  const told = [...(account === undefined ? [] : [sight.account]), ...sight.others];
  const each = [...(account === undefined ? [] : [account]), ...others];
  const found = new Map<string, Each>();
  for (const [index, one] of each.entries()) {
    const name = knownOr(told[index] ?? { unseen: "not-told" }, nameless);
    if (!found.has(name)) found.set(name, one);
  }
  return found;
}

export function clusterStateOf(later: Probe, earlier: Probe | null = null): ClusterState {
  return { format: "relight-cluster-picture", formatVersion: 1, earlier, later };
}
