import { Flag } from "../../hints/flag.ts";
import { countText } from "../../text/text.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import { quorumOf } from "../state/quorum.ts";
import type { Blocker, Condition, PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, verifications, waitStep } from "./make-step.ts";
import { reliesOnExistingBackups } from "./saved-account.ts";
import { askOperatorStep, backUpStep, salvageStep } from "./simple-steps.ts";
import { areSurvivorsBackedUp, survivors } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * The plan while the meta group has no quorum, so that nothing can be created, moved or removed. Streams with a quorum
 * of their own go on, and are backed up first. The way back depends on the version: 2.15 lowers the quorum, up to 2.11
 * new servers join, and from 2.12 to 2.14 only the old members help. All of this needs the operator's `--gone`: time
 * cannot tell a partition from a death.
 */
export function planMetaDown(view: View): readonly PlanStep[] {
  const missing = findMissingMembers(view);
  if (!areAllFenced(missing)) return [waitForMembersStep(view, missing)];
  const starting = serversOfKind(view, "starting");
  if (starting.length > 0) {
    // Every missing member is accounted for, so there is nothing to ask of the operator.
    const why = `there is no meta leader, and these servers are not ready yet: ${names(starting)}`;
    return [
      makeStep({ kind: "wait", id: "meta", why, verify: verifications.oneMetaLeader, safe: true, waiting: true }),
    ];
  }

  return planRegainQuorum(view, missing.confirmedLost);
}

interface MissingMembers {
  /** It can exceed the lists below, because Relight may not know the name of every member. */
  readonly count: number;
  /** The servers that the operator passed to --gone. */
  readonly confirmedLost: readonly ServerHealth[];
  /** The other unreachable servers, however long they have been silent. */
  readonly unconfirmed: readonly ServerHealth[];
  /** Running servers with JetStream disabled. */
  readonly disabled: readonly ServerHealth[];
}

function findMissingMembers(view: View): MissingMembers {
  // A removed server is not a member that could come back.
  const notRemoved = [...view.servers.values()].filter(({ removedAt }) => removedAt === null);
  return {
    count: view.meta.size - view.meta.living.length,
    confirmedLost: serversOfKind(view, "gone").filter(({ byWord: isConfirmed }) => isConfirmed),
    unconfirmed: notRemoved.filter(
      ({ kind, byWord: isConfirmed }) => kind === "silent" || (kind === "gone" && !isConfirmed),
    ),
    disabled: serversOfKind(view, "disabled"),
  };
}

/** Whether the operator has confirmed the loss of every missing member, and of at least one server. */
function areAllFenced({ count, confirmedLost, unconfirmed, disabled }: MissingMembers): boolean {
  if (unconfirmed.length > 0 || disabled.length > 0) return false;
  return confirmedLost.length > 0 && confirmedLost.length >= count;
}

function waitForMembersStep({ meta, rules }: View, missing: MissingMembers): PlanStep {
  const emptyDiskNote = rules.newNodesGiveMetaQuorum
    ? ""
    : " If any disk is empty, all members must be online to elect a leader.";
  return waitStep({
    id: "meta",
    why:
      `no meta leader (${meta.why}): ${meta.living.length} of ${meta.size} members are online, ` +
      `and quorum requires ${meta.quorum}. Start the missing servers, even if their disks are empty.${emptyDiskNote}`,
    risk: "streams without quorum will be unavailable until the servers rejoin",
    verify: verifications.oneMetaLeader,
    waiting: true,
    // If no member is missing, an election is about to finish.
    blockers: missing.count > 0 ? [missingMembersBlocker(missing)] : [],
  });
}

function missingMembersBlocker({ count, confirmedLost, unconfirmed, disabled }: MissingMembers): Blocker {
  const unreachable = [...unconfirmed, ...confirmedLost];
  const disabledNote = disabled.length > 0 ? `; JetStream is disabled on ${names(disabled)}` : "";
  const hasUnnamedMembers = count > unreachable.length + disabled.length;
  const renameHint = hasUnnamedMembers ? " If servers were renamed, restore their previous server_name." : "";
  return {
    code: "meta-quorum",
    text: `unreachable meta group members: ${names(unreachable) || `${count} (names unknown)`}${disabledNote}`,
    hint:
      `Restart the unreachable servers. If you have ruled out a network partition, pass ${Flag.gone} for ` +
      `each permanently lost server.${renameHint}`,
  };
}

/** Backs up what is readable, then regains the quorum in the way that the server version allows. */
function planRegainQuorum(view: View, lostServers: readonly ServerHealth[]): readonly PlanStep[] {
  const backups = backUpReadable(view);
  const backupIds = backups.map(({ id }) => id);
  if (view.rules.metaRescue) return [...backups, ...lowerQuorumSteps(view, lostServers, backupIds)];
  if (view.rules.newNodesGiveMetaQuorum) return [...backups, addMembersStep(view, lostServers, backupIds)];
  return [...backups, reuseServerNamesStep(view, lostServers)];
}

const lostText = (servers: readonly ServerHealth[]): string =>
  `${names(servers)} ${servers.length === 1 ? "is" : "are"} permanently lost`;

const fencedCondition = (servers: readonly ServerHealth[]): Condition =>
  condition("fenced", `permanently stopped and unreachable: ${names(servers)}`);

function lowerQuorumSteps(
  { meta }: View,
  lostServers: readonly ServerHealth[],
  after: readonly string[],
): readonly PlanStep[] {
  const quorumNeeded = quorumOf(meta.living.length);
  const blockers: Blocker[] = [];
  if (meta.living.length === 0) {
    blockers.push({
      code: "no-survivor",
      text: "all members of the meta group are unreachable",
      hint: "Restore the backups to a new cluster.",
    });
  }
  const rescue = makeStep({
    kind: "meta-rescue",
    id: "meta",
    why:
      `${lostText(lostServers)}, and ${meta.living.length} of ${meta.size} members cannot elect a leader. ` +
      `The quorum will be lowered to ${quorumNeeded}`,
    risk:
      "split brain if the lost servers are still running behind a network partition (the lower quorum expires " +
      "after 5 minutes)",
    precondition: [
      condition(
        "no-meta-leader",
        "no server reports a meta leader, all servers agree on the group size, and the Raft log is not empty",
      ),
      fencedCondition(lostServers),
    ],
    after,
    verify: verifications.oneMetaLeader,
    undo: "the lower quorum expires after 5 minutes, but server removals are permanent",
    blockers,
    arguments: { quorumNeeded },
  });
  const waitForLeader = waitStep({
    id: "meta",
    why: "a meta leader must be elected before the server removals can be planned",
    after: [rescue.id],
    verify: verifications.oneMetaLeader,
  });
  return [rescue, waitForLeader];
}

function addMembersStep({ meta }: View, lostServers: readonly ServerHealth[], after: readonly string[]): PlanStep {
  // Each new server also enlarges the group, and so may raise the quorum.
  let added = 0;
  while (meta.living.length + added < quorumOf(meta.size + added)) added++;
  return makeStep({
    kind: "add-node",
    id: "meta",
    by: "operator",
    why:
      `${lostText(lostServers)}. Add ${countText(added, "new server")} to restore the meta group's quorum. ` +
      "You can reuse a lost server's name with an empty disk. " +
      "That server counts toward quorum immediately and does not enlarge the group.",
    risk: "a lost server that rejoins later will bring outdated state",
    precondition: [fencedCondition(lostServers)],
    after,
    verify: verifications.oneMetaLeader,
  });
}

function reuseServerNamesStep({ rules }: View, lostServers: readonly ServerHealth[]): PlanStep {
  return askOperatorStep(
    "meta",
    `${lostText(lostServers)}, and nats-server ${rules.versions.join(", ")} cannot regain quorum without the original ` +
      "server names",
    "Start a server under each original name (empty disks are fine). " +
      "A leader is elected when all members are online. " +
      "Alternatively, restore the backups to a new cluster: relight account restore <backups>. " +
      "Recreate the consumers of salvaged streams manually.",
  );
}

const names = (servers: readonly { readonly name: string }[]): string => servers.map(({ name }) => name).join(", ");

/** Backs up what can be read without a meta leader: streams that have their own leader, and others by direct get. */
function backUpReadable(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const stream of view.streams.filter(({ account }) => !reliesOnExistingBackups(view, account))) {
    if (stream.leader !== null && stream.alive.includes(stream.leader)) {
      const step = backUpStep(
        view,
        stream,
        "is still readable without a meta leader, and the next steps risk data loss",
      );
      if (step !== null) steps.push(step);
    } else if (stream.settings?.allowDirect && survivors(stream).length > 0 && !areSurvivorsBackedUp(view, stream)) {
      steps.push(salvageStep(view, stream));
    }
  }
  return steps;
}
