/**
 * The planner's entry point. `request.words` has the operator's flags, a probe's `sight` says what the credentials
 * could see, and `view.hold` lists signs of a partition, which forbid any change.
 */
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import { diagnoseMeta } from "../diagnose/diagnose-meta.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr, type UnknownReason } from "../state/known.ts";
import { versionHazards } from "../state/version-hazards.ts";
import type { ClusterPlan, Outlook, PlanStep } from "./cluster-plan.ts";
import { memoryOfServer } from "./missing-servers.ts";
import { consumerRiskNotes } from "./plan-lost-positions.ts";
import { planMetaDown } from "./plan-meta-down.ts";
import { planWithMetaLeader } from "./plan-meta-up.ts";
import type { PlanRequest } from "./plan-request.ts";
import { reliesOnExistingBackups } from "./saved-account.ts";
import { askOperatorStep, fewerReplicas, holdStep } from "./simple-steps.ts";
import { serversOfKind, type View, viewOf } from "./view.ts";

/** What recovers a cluster, in order, for the versions that it runs. Pure. See docs/design/cluster-plan.md. */
export function planCluster(request: PlanRequest): ClusterPlan {
  const view = viewOf(request);
  const repairs = [...stepsOf(view), ...unopenedSteps(view)];
  const steps = repairs.length > 0 ? repairs : unavailableMetaSteps(view);
  const complete = steps.every(({ by, blockers }) => by === "relight" && blockers.length === 0);
  const outlook = outlookOf(view, steps);
  return {
    format: "relight-cluster-plan",
    formatVersion: 1,
    takenAt: request.clusterState.later.takenAt,
    plannedAt: request.now,
    outlook,
    summary: outlook === "whole" ? wholeSummary(view) : summaryOf(outlook, steps),
    complete,
    versions: view.rules.versions,
    hazards: versionHazards(view.rules.versions),
    steps,
    notes: notesOf(view, steps),
  };
}

function stepsOf(view: View): readonly PlanStep[] {
  const { clusterState } = view.request;
  if (!isKnown(clusterState.later.sight.system)) {
    return [
      holdStep("sight", [
        {
          code: "no-sight",
          text: "the servers could not be queried",
          hint: sightHints[clusterState.later.sight.system.unseen] ?? "No server responded. Retry in 30 seconds.",
        },
      ]),
    ];
  }
  if (view.hold.length > 0) {
    // Up to 2.9 a removed server that comes back with its disk serves its old R1 streams beside the new ones.
    const returnedServers = serversOfKind(view, "alive", "starting", "disabled").filter(
      ({ removedAt }) => removedAt !== null,
    );
    const hint =
      returnedServers.length > 0
        ? `Stop ${returnedServers.map(({ name }) => name).join(", ")}. ` +
          "A removed server may only rejoin with an empty store directory."
        : "Fix the network, or wait up to 24 s for the isolated leader to step down. " +
          "Do not remove servers or lower the meta group's quorum.";
    return [
      holdStep(
        "partition",
        view.hold.map((text) => ({ code: "two-leaders", text, hint })),
      ),
    ];
  }
  // This precedes the meta group checks, which would wait forever on a server that has no meta group.
  const standalone = standaloneServer(view);
  if (standalone !== null) return planStandalone(view, standalone);
  if (clusterState.earlier === null || view.meta.kind === "unknown" || view.meta.kind === "electing") {
    return [holdStep("look-again", [], view.meta.why)];
  }
  if (view.meta.kind === "down") return planMetaDown(view);
  return planWithMetaLeader(view);
}

/** An empty plan would report the cluster as healthy, which requires a quorum and a successful stream listing. */
function unavailableMetaSteps({ request }: View): readonly PlanStep[] {
  const { state, reason } = diagnoseMeta(request.clusterState);
  return state === "no-quorum" || state === "unavailable" ? [holdStep("look-again", [], reason)] : [];
}

/** The operator asked for all accounts, so the recovery is incomplete while one of them is inaccessible. */
function unopenedSteps({ request }: View): readonly PlanStep[] {
  return (request.clusterState.later.sight.unopened ?? [])
    .filter(({ account }) => !request.words.released.includes(`${account}/*`))
    .map(({ account, reason, hint }) =>
      askOperatorStep(
        `account ${account}`,
        `failed to connect to account ${account}, so its streams cannot be recovered: ${reason}`,
        hint,
      ),
    );
}

const sightHints: Partial<Record<UnknownReason, string>> = {
  "no-system-credential": `Pass system account credentials (${Flag.systemCreds}, ${Flag.systemUser}, ...).`,
  refused: "Pass credentials for the system account. The current credentials belong to a different account.",
  forbidden: "Grant this user publish permission on $SYS.REQ.SERVER.>",
};

function outlookOf(view: View, steps: readonly PlanStep[]): Outlook {
  if (steps.length === 0) return "whole";
  if (view.hold.length > 0 || !isKnown(view.request.clusterState.later.sight.system)) return "hold";
  if (steps.some(({ state, by }) => state === "ready" && by === "relight")) return "act";
  return steps.some(({ state }) => state === "waiting") ? "wait" : "blocked";
}

/** Streams with fewer replicas, as the operator accepted, need no step. The summary still names them. */
function wholeSummary(view: View): string {
  const short = fewerReplicas(view);
  return short === null ? "Nothing to do." : `Nothing to do, but ${short}.`;
}

function summaryOf(outlook: Outlook, steps: readonly PlanStep[]): string {
  const manualCount = steps.filter(({ by, blockers }) => by === "operator" || blockers.length > 0).length;
  const manualNote =
    manualCount > 0 && steps.length > 1
      ? ` ${manualCount} of ${steps.length} steps ${manualCount === 1 ? "requires" : "require"} manual action.`
      : "";
  const firstReadyStep = steps.findIndex(({ state, by }) => state === "ready" && by === "relight") + 1;
  switch (outlook) {
    case "whole":
      return "Nothing to do.";
    case "hold":
      return `It is not safe to make changes. Reason: ${steps[0]?.why}.`;
    case "act":
      return steps.length === 1
        ? "The plan has 1 step, which is ready to run."
        : `The plan has ${steps.length} steps. Step ${firstReadyStep} is ready to run.${manualNote}`;
    case "wait":
      return `Waiting for the cluster. No step can run yet.${manualNote}`;
    case "blocked":
      return `Recovery is blocked until you take action.${manualNote}`;
  }
}

function notesOf(view: View, steps: readonly PlanStep[]): readonly string[] {
  return [
    ...removalNotes(view),
    ...scopeNotes(view, steps),
    ...unneededRestores(view, steps),
    ...consumerRiskNotes(view),
    ...accountAccessNotes(view, steps),
  ];
}

/** Precautions to take before lost servers are removed. */
function removalNotes(view: View): readonly string[] {
  const toRemove = serversOfKind(view, "gone").filter(({ member }) => member);
  if (toRemove.length === 0) return [];
  const notes: string[] = [];
  const gone = toRemove.map(({ name }) => name);
  notes.push(
    `Before removing ${gone.join(", ")}, save a copy of each store directory. ` +
      "Make sure that no lost server can restart. " +
      "A removed server may only rejoin with an empty store directory.",
  );
  for (const server of toRemove) {
    const { young, text } = memoryOfServer(view, server);
    if (!young) notes.push(`${text}. The backups may be missing those messages.`);
  }
  if (view.rules.mayPickOfflinePeer) {
    notes.push("This nats-server version may place new replicas on offline servers. Remove all lost servers.");
  }
  if (!view.rules.removeAnswersAfterCommit) {
    notes.push(
      "This nats-server version acknowledges a server removal before it is committed. " +
        "Check the cluster status to confirm the removal.",
    );
  }
  return notes;
}

/** What the plan leaves out or postpones. */
function scopeNotes(view: View, steps: readonly PlanStep[]): readonly string[] {
  const notes: string[] = [];
  const standalone = standaloneServer(view);
  if (standalone !== null)
    notes.push(`${standalone} is a standalone server, so there is no meta group or replica to recover.`);
  const { drain } = view.request.words;
  if (drain.length > 0 && !steps.some(({ kind }) => kind === "evacuate" || kind === "move" || kind === "ask")) {
    notes.push(`${drain.join(", ")} will be drained after all other steps are complete.`);
  }
  const backupOnlyNames = onlyInBackups(view);
  if (backupOnlyNames.length > 0) {
    const { sight } = view.request.clusterState.later;
    const account = view.backups.get(backupOnlyNames[0] ?? "")?.[0]?.account ?? knownOr(sight.account, "ACCOUNT");
    notes.push(
      `These streams exist only in backups: ${shortNameList(backupOnlyNames)}. ` +
        `To restore a stream, pass its name, for example ${shellCommand`--restore ${account}/${backupOnlyNames[0]}`}.`,
    );
  }
  return notes;
}

function accountAccessNotes(view: View, steps: readonly PlanStep[]): readonly string[] {
  const notes: string[] = [];
  const accountsWithoutCredentials = view.request.clusterState.later.accounts
    .map(({ name }) => name)
    .filter((name) => reliesOnExistingBackups(view, name));
  if (accountsWithoutCredentials.length > 0 && steps.length > 0) {
    notes.push(
      `No credentials for ${accountsWithoutCredentials.length === 1 ? "account" : "accounts"} ${shortNameList(accountsWithoutCredentials)}. ` +
        "The existing backups in the repository will be used, and no new backups will be taken.",
    );
  }
  if (!view.inventoryComplete) {
    notes.push(
      "The streams of some accounts could not be listed. " +
        "Lost R1 streams in these accounts may be missing from this plan.",
    );
  }
  return notes;
}

/** Why Relight does not restore a stream that the operator named. */
function unneededRestores({ request, streamsByKey, backups }: View, steps: readonly PlanStep[]): readonly string[] {
  const planned = new Set(steps.map(({ target }) => `${target.account}/${target.stream}`));
  return request.words.restore
    .filter((key) => !planned.has(key))
    .map((key) => {
      const [backup] = backups.get(key.slice(key.indexOf("/") + 1)) ?? [];
      const lastSeq = streamsByKey.get(key)?.state?.lastSeq;
      if (backup === undefined) return `Cannot restore ${key}: no backup found.`;
      const taken = `the backup from ${timeText(backup.takenAt)}`;
      if (lastSeq === undefined) return `Cannot restore ${key} yet: the stream did not respond.`;
      if (lastSeq < backup.lastSeq)
        return (
          `Skipping ${key}: its data loss was already accepted. ` +
          `To restore the missing messages from ${taken}, use relight undo.`
        );
      const purged =
        (streamsByKey.get(key)?.state?.firstSeq ?? 0) > (backup.trace?.firstSeq ?? Number.POSITIVE_INFINITY);
      if (purged)
        return (
          `Skipping ${key}: the stream is up to date with ${taken}, but older messages were removed. ` +
          "To restore purged messages, use relight undo."
        );
      return (
        `Skipping ${key}: the stream already contains all messages in ${taken}. ` +
        `To roll back anyway, restore the stream with ${Flag.ifExists} replace.`
      );
    });
}

/** Streams that only backups know. Servers may have deleted them when they joined this cluster. */
function onlyInBackups({ backups, owners, inventoryComplete, request }: View): readonly string[] {
  const named = request.words.restore.map((key) => key.slice(key.indexOf("/") + 1));
  const isUnknownToCluster = (name: string): boolean => !owners.has(name) && !named.includes(name);
  return inventoryComplete ? [...backups.keys()].filter(isUnknownToCluster).sort() : [];
}

/** The name of a standalone server, which has no meta group; null: this is a cluster, or too little is seen to say. */
function standaloneServer({ request: { clusterState } }: View): string | null {
  const standaloneIn = (probe: Probe | null): string | null => {
    const [only] = probe?.servers ?? [];
    const standalone = probe?.servers.length === 1 && only?.answers === true && !isKnown(probe.meta);
    return standalone && isKnown(only.jetstream) && only.jetstream.enabled ? only.name : null;
  };
  const name = standaloneIn(clusterState.later);
  return name === standaloneIn(clusterState.earlier) ? name : null;
}

/** A standalone server has no replicas to recover from. A person has to restore what it lost. */
function planStandalone(view: View, server: string): readonly PlanStep[] {
  return view.regressions
    .filter(({ certain }) => certain)
    .map(({ account, stream, consumer, text }) =>
      askOperatorStep(
        `alone:${account}/${stream}${consumer === null ? "" : `/${consumer}`}`,
        text,
        `${server} is a standalone server. Reattach its original disk, or restore the stream from a backup ` +
          "(relight stream restore).",
        { target: { account, stream } },
      ),
    );
}
