import { Flag } from "../../hints/flag.ts";
import { countText } from "../../text/text.ts";
import { quorumOf } from "../state/quorum.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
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
  const { meta, rules, servers } = view;
  // Only servers that the operator passed to --gone (`byWord`) count. A timeout is not enough here.
  const gone = serversOfKind(view, "gone").filter(({ byWord }) => byWord);
  // A removed server is not a member that could come back.
  const unconfirmed = [...servers.values()].filter(
    ({ kind, byWord, removedAt }) => removedAt === null && (kind === "silent" || (kind === "gone" && !byWord)),
  );
  const disabled = serversOfKind(view, "disabled");
  const disabledNote = disabled.length > 0 ? `; JetStream is disabled on ${names(disabled)}` : "";
  const missingCount = meta.size - meta.living.length;
  const hasUnnamedMembers = missingCount > unconfirmed.length + gone.length + disabled.length;
  const renameHint = hasUnnamedMembers ? " If servers were renamed, restore their previous server_name." : "";
  const emptyDiskNote = rules.newNodesGiveMetaQuorum
    ? ""
    : " If any disk is empty, all members must be online to elect a leader.";
  const waitForMembers = waitStep({
    id: "meta",
    why:
      `no meta leader (${meta.why}): ${meta.living.length} of ${meta.size} members are online, ` +
      `and quorum requires ${meta.quorum}. Start the missing servers, even if their disks are empty.${emptyDiskNote}`,
    risk: "streams without quorum will be unavailable until the servers rejoin",
    verify: verifications.oneMetaLeader,
    waiting: true,
    blockers:
      missingCount > 0
        ? [
            {
              code: "meta-quorum",
              text: `unreachable meta group members: ${names([...unconfirmed, ...gone]) || `${missingCount} (names unknown)`}${disabledNote}`,
              hint:
                `Restart the unreachable servers. If you have ruled out a network partition, pass ${Flag.gone} for ` +
                `each permanently lost server.${renameHint}`,
            },
          ]
        : [],
  });
  // Fencing: every missing member must be confirmed as lost. If none is missing, an election is about to finish.
  const areAllMissingFenced = unconfirmed.length === 0 && disabled.length === 0 && gone.length >= missingCount;
  if (gone.length === 0 || !areAllMissingFenced) return [waitForMembers];
  const starting = serversOfKind(view, "starting");
  if (starting.length > 0) {
    // Every missing member is accounted for, so there is nothing to ask of the operator.
    const why = `there is no meta leader, and these servers are not ready yet: ${names(starting)}`;
    return [
      makeStep({ kind: "wait", id: "meta", why, verify: verifications.oneMetaLeader, safe: true, waiting: true }),
    ];
  }

  return planRegainQuorum(view, gone);
}

/** Backs up what is readable, then regains the quorum in the way that the server version allows. */
function planRegainQuorum(view: View, gone: readonly { readonly name: string }[]): readonly PlanStep[] {
  const { meta, rules } = view;
  const backups = backUpReadable(view);
  const after = backups.map(({ id }) => id);
  const lostText = `${names(gone)} ${gone.length === 1 ? "is" : "are"} permanently lost`;
  const fenced = condition("fenced", `permanently stopped and unreachable: ${names(gone)}`);
  if (rules.metaRescue) {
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
        `${lostText}, and ${meta.living.length} of ${meta.size} members cannot elect a leader. ` +
        `The quorum will be lowered to ${quorumNeeded}`,
      risk:
        "split brain if the lost servers are still running behind a network partition (the lower quorum expires " +
        "after 5 minutes)",
      precondition: [
        condition(
          "no-meta-leader",
          "no server reports a meta leader, all servers agree on the group size, and the Raft log is not empty",
        ),
        fenced,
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
    return [...backups, rescue, waitForLeader];
  }
  if (rules.newNodesGiveMetaQuorum) {
    // Each new server also enlarges the group, and so may raise the quorum.
    let added = 0;
    while (meta.living.length + added < quorumOf(meta.size + added)) added++;
    const add = makeStep({
      kind: "add-node",
      id: "meta",
      by: "operator",
      why:
        `${lostText}. Add ${countText(added, "new server")} to restore the meta group's quorum. You can reuse a lost ` +
        "server's name with an empty disk. That server counts toward quorum immediately and does not enlarge the " +
        "group.",
      risk: "a lost server that rejoins later will bring outdated state",
      precondition: [fenced],
      after,
      verify: verifications.oneMetaLeader,
    });
    return [...backups, add];
  }
  return [
    ...backups,
    askOperatorStep(
      "meta",
      `${lostText}, and nats-server ${rules.versions.join(", ")} cannot regain quorum without the original ` +
        "server names",
      "Start a server under each original name (empty disks are fine). " +
        "A leader is elected when all members are online. " +
        "Alternatively, restore the backups to a new cluster: relight account restore <backups>. " +
        "Recreate the consumers of salvaged streams manually.",
    ),
  ];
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
