import { Flag } from "../../hints/flag.ts";
import { quorumOf } from "../state/quorum.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, verifications, waitStep } from "./make-step.ts";
import { isLeftToRepository } from "./saved-account.ts";
import { ask, backUpStep, salvageStep } from "./simple-steps.ts";
import { isSaved, survivors } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * The plan while the meta group has no quorum, so that nothing can be created, moved or removed. Streams with a quorum
 * of their own go on, and are backed up first. The way back depends on the version: 2.15 lowers the quorum, up to 2.11
 * new servers join, and from 2.12 to 2.14 only the old members help. All of this needs the operator's `--gone`: time
 * cannot tell a partition from a death.
 */
export function planMetaDown(view: View): readonly PlanStep[] {
  const { meta, rules, servers } = view;
  const gone = serversOfKind(view, "gone").filter(({ byWord }) => byWord);
  // A removed server is not a member that could come back.
  const others = [...servers.values()].filter(
    ({ kind, byWord, removedAt }) => removedAt === null && (kind === "silent" || (kind === "gone" && !byWord)),
  );
  const disabled = serversOfKind(view, "disabled");
  const off = disabled.length > 0 ? `; JetStream is off on ${names(disabled)}` : "";
  const missing = meta.size - meta.living.length;
  const hasUnnamedMembers = missing > others.length + gone.length + disabled.length;
  const renameHint = hasUnnamedMembers ? " If servers were renamed, restore their previous server_name." : "";
  const start = waitStep({
    id: "meta",
    why:
      `the meta group has no leader: ${meta.living.length} of ${meta.size} members answer, ${meta.quorum} are needed (${meta.why}). ` +
      `Start the others, with whatever disk they have${
        rules.newNodesGiveMetaQuorum ? "" : "; if one of them has an empty disk, the group needs all of them"
      }.`,
    risk: "streams below their own quorum do not work until then",
    verify: verifications.oneMetaLeader,
    waiting: true,
    blockers:
      missing > 0
        ? [
            {
              code: "meta-quorum",
              text: `members that do not answer: ${names([...others, ...gone]) || `${missing} of unknown names`}${off}`,
              hint: `Start them. Pass ${Flag.gone} for each one that will never come back, but only if the network is not cut.${renameHint}`,
            },
          ]
        : [],
  });
  // This also holds if enough members answer: they are about to elect a leader.
  if (gone.length === 0 || others.length > 0 || disabled.length > 0 || gone.length < missing) return [start];
  const starting = serversOfKind(view, "starting");
  if (starting.length > 0) {
    // Every missing member is accounted for, so there is nothing to ask of the operator.
    const why = `the meta group has no leader, and these servers are not ready yet: ${names(starting)}`;
    return [
      makeStep({ kind: "wait", id: "meta", why, verify: verifications.oneMetaLeader, safe: true, waiting: true }),
    ];
  }

  const first = backUpReadable(view);
  const after = first.map(({ id }) => id);
  const fenced = condition("fenced", `${names(gone)}: stopped for good, and nobody can reach any of them`);
  if (rules.metaRescue) {
    const quorumNeeded = quorumOf(meta.living.length);
    const blockers: Blocker[] = [];
    if (meta.living.length === 0) {
      blockers.push({
        code: "no-survivor",
        text: "no member of the meta group answers",
        hint: "Restore the backups to a new cluster.",
      });
    }
    const rescue = makeStep({
      kind: "meta-rescue",
      id: "meta",
      why: `${names(gone)} will not come back, and ${meta.living.length} of ${meta.size} members cannot elect a leader: this lowers the quorum to ${quorumNeeded}`,
      risk: "if the others still run behind a cut network, this splits the cluster in two; it ends by itself after 5 minutes",
      precondition: [
        condition(
          "no-meta-leader",
          "no server knows of a leader, all agree on the size of the group, and its log is not empty",
        ),
        fenced,
      ],
      after,
      verify: verifications.oneMetaLeader,
      undo: "it expires after 5 minutes, if nothing was removed",
      blockers,
      arguments: { quorumNeeded },
    });
    const led = waitStep({
      id: "meta",
      why: "one server must lead the meta group; Relight then makes a new plan, which goes on with the removals",
      after: [rescue.id],
      verify: verifications.oneMetaLeader,
    });
    return [...first, rescue, led];
  }
  if (rules.newNodesGiveMetaQuorum) {
    let added = 0;
    while (meta.living.length + added < quorumOf(meta.size + added)) added++;
    const add = makeStep({
      kind: "add-node",
      id: "meta",
      by: "operator",
      why:
        `${names(gone)} will not come back. Add ${added} new servers, which give the meta group its quorum back. A server with an ` +
        "old name and an empty disk counts at once, and does not make the group larger.",
      risk: "an old member that comes back later brings an old state with it",
      precondition: [fenced],
      after,
      verify: verifications.oneMetaLeader,
    });
    return [...first, add];
  }
  return [
    ...first,
    ask(
      "meta",
      `${names(gone)} will not come back, and nats-server ${rules.versions.join(", ")} cannot get a quorum without them`,
      "Start servers under all the old names; their disks may be empty. They elect a leader when every member answers. Otherwise " +
        "restore the backups to a new cluster: relight account restore <backups>. Salvaged streams have no consumers: create those again.",
    ),
  ];
}

const names = (servers: readonly { readonly name: string }[]): string => servers.map(({ name }) => name).join(", ");

/** Backs up what can be read without a meta leader: streams that have their own leader, and others by direct get. */
function backUpReadable(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const stream of view.streams.filter(({ account }) => !isLeftToRepository(view, account))) {
    if (stream.leader !== null && stream.alive.includes(stream.leader)) {
      const step = backUpStep(view, stream, "it still answers without a meta leader, and the next steps are risky");
      if (step !== null) steps.push(step);
    } else if (stream.settings?.allowDirect && survivors(stream).length > 0 && !isSaved(view, stream)) {
      steps.push(salvageStep(view, stream));
    }
  }
  return steps;
}
