import { shellCommand } from "../../hints/shell-command.ts";
import { nameList } from "../../text/text.ts";
import { candidates } from "../plan/candidates.ts";
import { bareView } from "../plan/view.ts";
import {
  type ClusterState,
  clusterStateOf,
  type ObservedStream,
  type Probe,
  streamIn,
} from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import { quorumOf } from "../state/quorum.ts";
import { clusterRules } from "../state/version-hazards.ts";
import type { VerifiedStream } from "./verified-stream.ts";

/**
 * What a person can do, in order, about a stream with damaged replicas; empty if none is damaged. It never deletes
 * anything that no proven replica has. Pure.
 *
 * A damaged replica does not repair itself: when the server reads its blocks again, it takes broken messages for
 * deleted ones and never asks the leader for them. Only an empty replica is copied again (measured on 2.9, 2.10 and
 * 2.15).
 */
export function repairSteps(verified: VerifiedStream, { later }: ClusterState): readonly string[] {
  const { account, stream, leader, replicas } = verified;
  const bad = replicas.filter(({ verdict }) => verdict === "damaged").map(({ server }) => server);
  if (bad.length === 0) return [];
  const verify = shellCommand`relight cluster verify --deep --stream ${stream}`;
  if (verified.content === null) return [`Read what each replica really holds: ${verify}`];
  const salvage = `Before anything else, back up what can be read: ${shellCommand`relight stream backup ${stream} ./${stream}-damaged`}`;
  if (replicas.length === 1) {
    return [
      salvage,
      "See what the last good backup has that this stream lacks, and restore it: relight archive info <dir>",
    ];
  }
  // Only a replica that was read to its end counts as whole. Equal counters do not prove equal content.
  const whole = replicas
    .filter(({ verdict, read }) => verdict === "proven" && read !== null)
    .map(({ server }) => server);
  if (whole.length === 0 || verified.content.sampled) {
    const why =
      whole.length === 0
        ? "no replica is proven whole, and each may have messages that the others lack"
        : "only a sample was read, which does not prove any replica whole";
    return [
      `Delete nothing: ${why}.`,
      salvage,
      whole.length === 0
        ? "Compare the stream with the last good backup: relight archive info <dir>"
        : `Read all of it: ${verify}`,
    ];
  }
  const steps: string[] = [];
  if (leader === null || !whole.includes(leader)) {
    const { preferredLeader } = clusterRules(
      later.servers.map(({ version }) => knownOr(version, "")).filter((one) => one !== ""),
    );
    const stepDown = shellCommand`relight stream cluster step-down ${stream} --preferred ${preferredLeader ? whole[0] : undefined}`;
    steps.push(`Make a whole replica lead: ${stepDown}${preferredLeader ? "" : `, until ${nameList(whole)} leads`}`);
  }
  steps.push(
    `Back it up from its leader, which is whole: ${shellCommand`relight stream backup ${stream} ./${stream}-before`}`,
  );
  const seen = streamIn(later, account, stream);
  const taker = takerOf(verified, later);
  const [first = ""] = bad;
  // The others have a quorum without the damaged replica, so the cluster can replace it.
  if (taker !== null && bad.length === 1 && whole.length >= quorumOf(replicas.length)) {
    steps.push(
      `Replace the replica on ${first}; ${taker} can take it: ${shellCommand`relight stream cluster peer-remove ${stream} ${first}`}`,
    );
  } else for (const server of bad) steps.push(...repair(server, verified, seen));
  return [...steps, `Check that the stream is whole: ${verify}`];
}

/** A server that could take a replica; null: none can. */
function takerOf({ account, stream }: VerifiedStream, later: Probe): string | null {
  const view = bareView(clusterStateOf(later, later), later.takenAt);
  const health = view.streamsByKey.get(streamKey(account, stream));
  if (!health || !isKnown(later.sight.system)) return null;
  return candidates(view, health, health.group ?? []).names[0] ?? null;
}

function repair(
  server: string,
  { account, stream }: VerifiedStream,
  seen: ObservedStream | undefined,
): readonly string[] {
  if (seen && isKnown(seen.config) && seen.config.storage === "memory") {
    return [`Restart the nats-server of ${server}: its replica is only in memory, and is then copied again.`];
  }
  const group = (seen ? knownOr(seen.raftGroup, null) : null) ?? "S-… (the raft_group of the stream)";
  return [
    `Stop the nats-server of ${server}, and only that one.`,
    `Move two directories of its <store_dir>/jetstream away: ${account}/streams/${stream}/msgs and */_js_/${group}`,
    "Start it again: it then copies the stream from the leader.",
  ];
}
