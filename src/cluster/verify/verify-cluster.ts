import type { NatsConnection } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { EventContext } from "../../system/context.ts";
import { type Patience, until } from "../../system/until.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import { didYouMean } from "../../text/nearest-name.ts";
import { leaderOf, replicaDifferences } from "../diagnose/replica-differences.ts";
import { observeCluster } from "../observe/observe-cluster.ts";
import {
  allStreams,
  byAccount,
  type ClusterState,
  clusterStateOf,
  type ObservedStream,
  type Probe,
  streamIn,
} from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { compareCounters } from "./compare-counters.ts";
import { Pace } from "./read-ranges.ts";
import { withDirectories } from "./store-directories.ts";
import { type Verdict, type VerifiedStream, worstOf } from "./verified-stream.ts";
import { verifyStream } from "./verify-stream.ts";

export interface VerifyClusterOptions extends EventContext<VerifyEvent> {
  /** Two probes. One is enough if the content is read. */
  readonly clusterState: ClusterState;
  /** The streams to verify: "ORDERS", or "APP/ORDERS" if several accounts have one. Empty: all. */
  readonly streams: readonly string[];
  /** Read every replica. Otherwise only the counters are compared. */
  readonly deep: boolean;
  /** The account that was probed. Its streams can be read. */
  readonly account?: JetStreamApi | undefined;
  /** Further accounts that were probed. */
  readonly others?: readonly JetStreamApi[] | undefined;
  /** It asks the servers where a damaged replica is stored. */
  readonly system?: NatsConnection | undefined;
  /** The most messages to read of a stream, in several places. Undefined: all. */
  readonly sample?: number | undefined;
  /** The total read rate in bytes per second. 0 means no limit. */
  readonly bytesPerSecond?: number | undefined;
}

export type VerifyEvent =
  /** The bytes that were read of all replicas of a stream, and their total. */
  | { readonly type: "progress"; readonly stream: string; readonly bytes: number; readonly total: number }
  | { readonly type: "stream"; readonly result: VerifiedStream };

export interface VerifiedCluster {
  readonly verdict: Verdict;
  readonly deep: boolean;
  /** Sorted by account and name. */
  readonly streams: readonly VerifiedStream[];
}

const slowLeader: Patience = { withinMs: 10_000, everyMs: 2_000 };

/**
 * Verifies a cluster's streams one after the other. Compares their counters, and with `deep` the content of every
 * replica. A stream that cannot be read does not stop the others. Throws STREAM_NOT_FOUND for an unknown name,
 * CANCELLED, CONNECTION_LOST.
 */
export async function verifyCluster(options: VerifyClusterOptions): Promise<VerifiedCluster> {
  const { clusterState, deep, onEvent } = options;
  const pace = new Pace(options.bytesPerSecond ?? 0);
  const streams: VerifiedStream[] = [];
  const selected = selectStreamsToVerify(clusterState.later, options.streams);
  const awaited = await awaitSlowLeaders(selected, options);
  for (const stream of selected) {
    const counted = awaited.get(stream) ?? compareCounters(clusterState, stream);
    const result = deep
      ? await withDirectories(await readContent(stream, counted, pace, options), clusterState.later, options.system)
      : counted;
    streams.push(result);
    onEvent?.({ type: "stream", result });
  }
  // If an account did not list its streams, some may be missing here, so the cluster is not proven.
  const isPartial =
    clusterState.later.accounts.some(({ inventory }) => !isKnown(inventory)) && options.streams.length === 0;
  const verdict = worstOf([...streams.map((stream) => stream.verdict), ...(isPartial ? ["unproven" as const] : [])]);
  return { verdict, deep, streams };
}

/**
 * An overloaded leader can store committed messages seconds after its followers, and then looks like one that has lost
 * them. Probes again until such leaders have the messages that their followers had in the first probe, and compares
 * those streams again. A stream whose leader does not answer keeps its finding.
 */
async function awaitSlowLeaders(
  streams: readonly ObservedStream[],
  options: VerifyClusterOptions,
): Promise<ReadonlyMap<ObservedStream, VerifiedStream>> {
  const { earlier } = options.clusterState;
  const isLeaderBehind = (stream: ObservedStream): boolean =>
    replicaDifferences(streamIn(earlier, stream.account, stream.name), stream).some(({ kind }) => kind === "further");
  const compared = new Map<ObservedStream, VerifiedStream>();
  const suspects = new Set(streams.filter(isLeaderBehind));
  const probeAgain = async (): Promise<boolean> => {
    const later = await observeCluster(options);
    for (const stream of suspects) {
      const current = streamIn(later, stream.account, stream.name);
      if (!current || !leaderOf(current) || isLeaderBehind(current)) continue;
      compared.set(stream, compareCounters(clusterStateOf(later, earlier), current));
      suspects.delete(stream);
    }
    return suspects.size === 0;
  };
  if (suspects.size > 0) await until(options, slowLeader, probeAgain);
  return compared;
}

/** The streams with these names, or all. Throws STREAM_NOT_FOUND for an unknown name. */
export function selectStreamsToVerify(probe: Probe, typed: readonly string[]): readonly ObservedStream[] {
  const all = allStreams(probe);
  if (typed.length === 0) return all;
  const known = all.map(({ account, name }) => ({ account, stream: name }));
  const wanted = typed.map((word) => streamMeant(word, known));
  const fits = ({ account, name }: ObservedStream, word: string): boolean =>
    word === name || word === `${account}/${name}`;
  for (const word of wanted) {
    if (all.some((stream) => fits(stream, word))) continue;
    const meant = didYouMean(word, known);
    throw new RelightError("STREAM_NOT_FOUND", `stream "${word}" not found${meant}`, {
      hint: `Available streams: ${all.map(({ account, name }) => `${account}/${name}`).join(", ") || "none"}.`,
    });
  }
  return all.filter((stream) => wanted.some((word) => fits(stream, word)));
}

async function readContent(
  stream: ObservedStream,
  counted: VerifiedStream,
  pace: Pace,
  options: VerifyClusterOptions,
): Promise<VerifiedStream> {
  const { clusterState, signal, clock, sample, onEvent } = options;
  const api = byAccount(clusterState.later, options).get(stream.account);
  const unread = (reason: string): VerifiedStream => {
    const verdict = worstOf([counted.verdict, "unproven"]);
    return {
      ...counted,
      verdict,
      reason: verdict === "damaged" ? `${counted.reason}. Messages were not read: ${reason}` : reason,
    };
  };
  if (api === undefined || stream.answer.kind === "not-asked") {
    return unread(`reading the messages requires credentials for account ${stream.account}`);
  }
  if (counted.leader === null || stream.claimants.length > 1) return unread(counted.reason);
  // When a server reads a damaged block, it cuts off the messages after the damage. Then they cannot be salvaged from
  // its disk either.
  const copies = counted.replicas.filter((replica) => replica.counted !== null).length;
  if ((copies === 1 || counted.replicas.length === 1) && options.streams.length === 0) {
    return unread(
      "skipped, because reading a damaged single replica can cause further data loss. " +
        `To read it anyway, pass ${Flag.stream}. ` +
        "To check it with a backup instead, run: relight stream backup <stream> <dir>",
    );
  }
  const state = knownOr(stream.state, null);
  const total = (state?.bytes ?? 0) * counted.replicas.length;
  let bytes = 0;
  try {
    return await verifyStream({
      api,
      counted,
      sample,
      pace,
      signal,
      clock,
      onBytes: (more) => {
        bytes += more;
        onEvent?.({ type: "progress", stream: stream.name, bytes, total });
      },
    });
  } catch (error) {
    if (signal?.aborted) throw new RelightError("CANCELLED", "verification was cancelled", { cause: error });
    // A stream that does not answer or was deleted does not stop the others.
    if (!isRelightError(error) || error.code === "CONNECTION_LOST" || error.code === "INTERNAL") throw error;
    return unread(error.message);
  }
}
