import { posix } from "node:path";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { nameList } from "../../text/text.ts";
import { candidates } from "../plan/candidates.ts";
import { bareView } from "../plan/view.ts";
import {
  type ClusterState,
  clusterStateOf,
  nameless,
  type ObservedStream,
  type Probe,
  streamIn,
} from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import { quorumOf } from "../state/quorum.ts";
import { clusterRules } from "../state/version-hazards.ts";
import type { VerifiedReplica, VerifiedStream } from "./verified-stream.ts";

/** The flags that the steps repeat, as they are typed. */
export interface RepairFlags {
  /** Those of `cluster verify`, for all its accounts. */
  readonly cluster: readonly string[];
  /** Those that lead to its first account. */
  readonly account: readonly string[];
  readonly system: readonly string[];
}

const noFlags: RepairFlags = { cluster: [], account: [], system: [] };

/**
 * What a person can do, in order, about a stream with damaged replicas; empty if none is damaged. It never deletes
 * anything that no proven replica has. Pure.
 *
 * A damaged replica does not repair itself: when the server reads its blocks again, it takes broken messages for
 * deleted ones and never asks the leader for them. Only an empty replica is copied again (measured on 2.9, 2.10 and
 * 2.15).
 */
export function repairSteps(verified: VerifiedStream, { later }: ClusterState, flags = noFlags): readonly string[] {
  const { account, stream, leader, replicas } = verified;
  const bad = replicas.filter(({ verdict }) => verdict === "damaged");
  const [first] = bad;
  if (first === undefined) return [];
  const key = account === nameless ? stream : streamKey(account, stream);
  const verify = shellCommand`relight cluster verify --deep --stream ${key} ${{ typed: flags.cluster }}`;
  if (verified.content === null) return [`Compare the messages on each replica: ${verify}`];
  // With the user of another account, a command would change that account's stream of the same name.
  const isFirstAccount = knownOr(later.sight.account, nameless) === account;
  const own = { typed: isFirstAccount ? flags.account : [Flag.context, `<context of account ${account}>`] };
  const ownAndSystem = { typed: [...own.typed, ...flags.system] };
  // A backup refuses a directory that an earlier repair has used.
  const time = later.takenAt.replace(/[-:]|\.\d+/g, "");
  const backUp = (label: string): string =>
    shellCommand`relight stream backup ${stream} ./${stream}-${label}-${time} ${{ typed: own.typed }}`;
  const salvage = `Back up the readable messages first: ${backUp("damaged")}`;
  // A merge takes a message that is missing in the middle for a deleted one, and a replacement fails at its safety backup.
  if (replicas.length === 1) {
    return [
      "The damaged messages can only be recovered from a backup. Restore one as a separate stream (deletes " +
        `nothing): ${shellCommand`relight restore latest ${key} --if-exists side-by-side ${own}`}`,
      'If the messages are also missing there, replace "latest" with an older snapshot from: ' +
        `${shellCommand`relight snapshots ${own}`}`,
    ];
  }
  // Only a replica that was read to its end counts as whole. Equal counters do not prove equal content.
  const whole = replicas
    .filter(({ verdict, read }) => verdict === "proven" && read !== null)
    .map(({ server }) => server);
  if (whole.length === 0) {
    return [
      "Do not delete any replica. None is verified as intact, and each may contain unique messages.",
      salvage,
      "Compare the stream with the last good backup: relight archive info <dir>",
    ];
  }
  if (verified.content.sampled) {
    return [
      "Do not delete any replica. Only a sample was read, so none is verified as intact.",
      salvage,
      `Run a full check: ${verify}`,
    ];
  }
  // Without them, the stream may have no quorum while the damaged replica is away.
  const unread = replicas.filter(({ verdict }) => verdict === "unproven").map(({ server }) => server);
  if (unread.length > 0 && whole.length < quorumOf(replicas.length)) {
    return [`Do not stop any server yet. Wait for ${nameList(unread)} to catch up, then rerun: ${verify}`];
  }
  const steps: string[] = [];
  if (leader === null || !whole.includes(leader)) {
    const { preferredLeader } = clusterRules(
      later.servers.map(({ version }) => knownOr(version, "")).filter((one) => one !== ""),
    );
    const stepDown = shellCommand`relight stream cluster step-down ${stream} --preferred ${preferredLeader ? whole[0] : undefined} ${ownAndSystem}`;
    const mayMiss = !preferredLeader && whole.length < replicas.length - 1;
    const goal = mayMiss ? `Repeat until ${whole.join(" or ")} is the leader` : "Move leadership to an intact replica";
    steps.push(`${goal}: ${stepDown}`);
  }
  steps.push(`Back up the stream from the intact leader: ${backUp("before")}`);
  const taker = takerOf(verified, later);
  // The others have a quorum without the damaged replica, so the cluster can replace it.
  if (taker !== null && bad.length === 1 && whole.length >= quorumOf(replicas.length)) {
    return [
      ...steps,
      `Replace the replica on ${first.server} (${taker} is available): ` +
        `${shellCommand`relight stream cluster peer-remove ${stream} ${first.server} ${{ typed: ownAndSystem.typed }}`}`,
      `Verify the repair: ${verify}`,
    ];
  }
  const seen = streamIn(later, account, stream);
  for (const replica of bad) {
    const check =
      replica === bad.at(-1)
        ? "Verify the repair"
        : `Confirm that ${replica.server} is reported as ok before you continue`;
    steps.push(
      ...repair(replica, verified, seen, time),
      `${check} (retry while ${replica.server} catches up): ${verify}`,
    );
  }
  return steps;
}

/** A server that could take a replica; null: none can. */
function takerOf({ account, stream }: VerifiedStream, later: Probe): string | null {
  const view = bareView(clusterStateOf(later, later), later.takenAt);
  const health = view.streamsByKey.get(streamKey(account, stream));
  if (!health || !isKnown(later.sight.system)) return null;
  return candidates(view, health, health.group ?? []).names[0] ?? null;
}

/** Empties one replica. The server's other streams stay as they are. */
function repair(
  { server, directory }: VerifiedReplica,
  { account, stream }: VerifiedStream,
  seen: ObservedStream | undefined,
  time: string,
): readonly string[] {
  if (seen && isKnown(seen.config) && seen.config.storage === "memory") {
    return [`Restart nats-server on ${server}. The in-memory replica will resync automatically.`];
  }
  const group = seen ? knownOr(seen.raftGroup, null) : null;
  const messages = `${account}/streams/${stream}/msgs`;
  let move =
    `Move these two directories out of <store_dir>/jetstream: ${messages} and ` +
    `*/_js_/${group ?? "S-… (the raft_group of the stream)"}`;
  if (directory?.startsWith("/") && group !== null) {
    // A server takes each directory below "jetstream" for an account.
    const aside = shellCommand`${posix.join(directory, "..", `damaged-${group}-${time}`)}`;
    const store = shellCommand`${directory}`;
    const raftLog = shellCommand`${group}`;
    const command = `mkdir ${aside} && mv ${shellCommand`${posix.join(directory, messages)}`} ${store}/*/_js_/${raftLog} ${aside}`;
    move = `On ${server}, move the replica's messages and Raft log aside: ${command}`;
  }
  return [
    `Stop nats-server on ${server} only.`,
    move,
    "Start the server again. The replica will resync from the leader.",
  ];
}
