import { Flag } from "../../hints/flag.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import { reliesOnExistingBackups } from "./saved-account.ts";
import { salvageStep } from "./simple-steps.ts";
import { areSurvivorsBackedUp, emptied, isOffline, survivorBlocker, survivors } from "./survivors.ts";
import type { View } from "./view.ts";

/** What has to happen to a stream below its quorum before any of its dead peers may be removed. */
export interface QuorumRescue {
  readonly steps: readonly PlanStep[];
  /** Why its dead peers may not be removed yet. */
  readonly blockers: readonly Blocker[];
}

/**
 * Prepares a stream that has lost quorum for the removal of its dead peers. Its messages are salvaged first, if that is
 * needed and possible. On 2.15 nothing more is required, because the removal makes the survivors elect a leader.
 *
 * Up to 2.14, these steps follow in order:
 * - Drop replicas that restarted empty. The scale-down might keep one, and together with a new replica it can outvote
 *   the one with the data (seen on 2.14).
 * - Wait until every dead peer is marked offline. Otherwise the scale-down might keep a dead one.
 * - Scale down to one survivor. If the dead peers were removed first, their empty replacements could outvote it (seen
 *   up to 2.11).
 */
export function planBelowQuorum(view: View, stream: StreamHealth): QuorumRescue {
  const { rules } = view;
  const { key } = stream;

  const mayRejoin = stream.dead.filter((name) => view.servers.get(name)?.kind !== "gone");
  if (mayRejoin.length > 0) {
    const text = `${key} has lost quorum, and ${mayRejoin.join(", ")} may still rejoin`;
    return {
      steps: [],
      blockers: [
        { code: "may-come-back", text, hint: `Restart the server, or pass ${Flag.gone} if it is permanently lost.` },
      ],
    };
  }
  const emptiedReplicas = emptied(stream);
  const blocker = survivorBlocker(view, stream, emptiedReplicas);
  const blockers = blocker === null ? [] : [blocker];

  const steps: PlanStep[] = [];
  // An emptied replica answers direct gets, too. Once it has left the group, the next plan salvages if that is still
  // needed.
  const canSalvage = stream.settings?.allowDirect && survivors(stream).length > 0 && emptiedReplicas.length === 0;
  if (canSalvage && !areSurvivorsBackedUp(view, stream) && !reliesOnExistingBackups(view, stream.account))
    steps.push(salvageStep(view, stream));
  if (!rules.scaleDownNeedsOfflineFlag) return { steps, blockers };
  return { steps: appendScaleDown(view, stream, steps, blockers), blockers };
}

/** Drops emptied replicas, waits for the offline flags, then scales down. Each change waits for all earlier steps. */
function appendScaleDown(
  view: View,
  stream: StreamHealth,
  earlierSteps: readonly PlanStep[],
  blockers: readonly Blocker[],
): readonly PlanStep[] {
  const { rules, request } = view;
  const { key } = stream;
  const target = { account: stream.account, stream: stream.name };
  const survivorLastSeq = survivors(stream)[0]?.state.lastSeq ?? null;
  const steps = [...earlierSteps];

  for (const { server } of emptied(stream)) {
    const survivor = survivors(stream)[0]?.server;
    steps.push(
      makeStep({
        kind: "peer-remove",
        id: `${key}>${server}`,
        target: { ...target, server, peer: view.servers.get(server)?.peer ?? null },
        why: `${server} rejoined with an empty replica of ${key}, which could overwrite the data on ${survivor}`,
        risk: `${survivor} will have the only copy of ${key} until its replicas are recreated`,
        precondition: [
          oneMetaLeader,
          condition("survivor-has-data", `${survivor} is at sequence ${survivorLastSeq} and ${server} is empty`),
        ],
        after: steps.map(({ id }) => id),
        verify: verifications.peerDropped,
        blockers,
        arguments: { lastSeq: survivorLastSeq },
      }),
    );
  }
  // Nobody knows what a starting server has before it is up.
  const starting = stream.alive.filter((name) => view.servers.get(name)?.kind === "starting");
  const unflagged = stream.dead.filter((name) => !isOffline(view, stream, name));
  if (unflagged.length > 0) {
    const lastContactAt =
      unflagged
        .map((name) => view.servers.get(name)?.silentSince ?? request.now)
        .sort()
        .at(-1) ?? request.now;
    steps.push(
      waitStep({
        id: `offline:${key}`,
        target,
        why: `the cluster has not marked ${unflagged.join(", ")} as offline yet, so scaling down ${key} could keep a lost replica`,
        verify: verifications.offlineFlagged,
        until: new Date(Date.parse(lastContactAt) + rules.offlineAfterMs).toISOString(),
      }),
    );
  }
  steps.push(
    makeStep({
      kind: "scale-down",
      id: key,
      target,
      why:
        `${key} has ${stream.alive.length} of ${stream.group?.length} replicas online and must be scaled down to 1 ` +
        "replica to elect a leader",
      risk: `${stream.alive.join(", ")} will have the only copy until the stream is scaled up again`,
      precondition: [
        oneMetaLeader,
        condition("offline-flagged", `the cluster has marked ${stream.dead.join(", ")} as offline`),
        condition("survivor-has-data", `the surviving replica is at sequence ${survivorLastSeq ?? "?"}`),
      ],
      after: [...starting.map((name) => `wait:starting:${name}`), ...steps.map(({ id }) => id)],
      verify: verifications.survivorLeads,
      undo: `scale the stream back up to ${stream.wanted} replicas`,
      blockers,
      arguments: { replicas: 1, lastSeq: survivorLastSeq },
    }),
  );
  return steps;
}
