import type { ServerHealth } from "../diagnose/server-health.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { consumersAtRisk } from "../plan/plan-consumers.ts";
import { stepLabel } from "../plan/step-label.ts";
import type { View } from "../plan/view.ts";
import { isKnown } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import { isBehind } from "../state/observed-stream.ts";
import type { Contacts } from "./server-contacts.ts";

/** Everything needed to decide whether a plan may be carried out without asking a person. */
export interface UnattendedQuestion {
  readonly plan: ClusterPlan;
  /** What the plan was made from. */
  readonly view: View;
  readonly contacts: Contacts;
  /** Silent servers that may still be running, with the sign that shows it. */
  readonly signsOfLife: ReadonlyMap<string, string>;
  /** Ids of the remaining steps of a replacement that the watch began itself; empty: none was. */
  readonly begun: ReadonlySet<string>;
}

/** Whether it may be carried out, with every reason against it. */
export interface Unattended {
  readonly may: boolean;
  readonly reasons: readonly Reservation[];
}

export interface Reservation {
  readonly code: ReservationCode;
  /** For a person. */
  readonly text: string;
}

export type ReservationCode =
  /** Nothing can be done now. */
  | "nothing-ready"
  /** A step is blocked, or for a person. */
  | "person"
  /** A step needs an account that the watch has no credential of. */
  | "account"
  /** A step is not marked as safe, or a person is always asked about this kind. */
  | "step-not-safe"
  /** The plan does not replace exactly one dead server. */
  | "no-replacement"
  | "inventory"
  | "meta-group"
  /** Another server is not as it should be. */
  | "other-server"
  /** A stream or consumer has a trouble besides the dead server, or may lose something by the removal. */
  | "stream-trouble"
  | "signs-of-loss"
  /** The watch did not see the server live and die. */
  | "not-seen-dying"
  /** The watch has not seen the server silent for long enough yet. */
  | "not-silent-enough"
  | "runs"
  | "no-spare"
  /** The watch did not see what an R1 stream held shortly before its server died, so its backup may lack messages. */
  | "baseline";

/** The only kinds of steps that are ever done unattended, even if a plan marks others as safe. */
const unattendedKinds: ReadonlySet<PlanStep["kind"]> = new Set([
  "wait",
  "back-up-first",
  "peer-remove",
  "delete-stub",
  "restore",
]);

/** How many living members the meta group must keep: with two, the next failure would cost the quorum. */
const minMembers = 3;

/** The longest time between the last probe at an R1 stream and the last answer of its server, in ms. */
const baselineMs = 30_000;

/**
 * Decides whether a plan may be carried out unattended. It may only replace one dead server and restore its R1 streams
 * from fresh backups, while everything else in the cluster is well. The whole plan counts, not just its first step:
 * nothing is begun that a person would have to finish. Pure.
 */
export function mayActUnattended(question: UnattendedQuestion): Unattended {
  const { plan, view, begun } = question;
  const nothing: Reservation = { code: "nothing-ready", text: plan.summary };
  // A blocked plan has more precise reasons, which are collected below.
  if (plan.outlook !== "act" && plan.outlook !== "blocked") return { may: false, reasons: [nothing] };
  const changes = plan.steps.filter(({ kind }) => kind !== "wait");
  const removals = changes.filter(({ kind }) => kind === "peer-remove");
  const isContinuation = begun.size > 0 && removals.length === 0 && changes.every(({ id }) => begun.has(id));
  const reasons = [
    ...(plan.steps.some(({ state, by }) => state === "ready" && by === "relight") ? [] : [nothing]),
    ...plan.steps.flatMap((step) => stepReservations(step, view)),
    ...clusterReservations(view),
  ];
  if (isContinuation) return verdict([...reasons, ...troubles(question, null), ...otherServers(view, null)]);
  const [removal] = removals;
  const name = removal?.target.server ?? null;
  const dead = name === null ? undefined : view.servers.get(name);
  if (removals.length !== 1 || removal?.target.stream !== null || dead === undefined) {
    const many =
      removals.length > 1 ? `the plan removes ${removals.length} servers` : "the plan does not replace a failed server";
    return verdict([
      ...reasons,
      { code: "no-replacement", text: `${many}, and automatic recovery is limited to replacing one failed server` },
    ]);
  }
  return verdict([
    ...reasons,
    ...otherServers(view, dead),
    ...troubles(question, dead),
    ...baselines(question, dead),
    ...deathReservations(question, dead),
  ]);
}

function verdict(reasons: readonly Reservation[]): Unattended {
  const distinct = new Map(reasons.map((reason) => [`${reason.code} ${reason.text}`, reason]));
  return { may: reasons.length === 0, reasons: [...distinct.values()] };
}

function stepReservations(step: PlanStep, { request }: View): readonly Reservation[] {
  const { id, kind, by, safe, blockers, why, target } = step;
  if (blockers.length > 0) return blockers.map(({ text }) => ({ code: "person", text }));
  if (by === "operator") return [{ code: "person", text: why }];
  if (kind === "wait") return [];
  const { account, others } = request.clusterState.later.sight;
  const foreign = target.stream !== null && ![account, ...others].includes(target.account ?? "");
  if (foreign)
    return [{ code: "account", text: `step "${stepLabel(id)}" requires credentials for account ${target.account}` }];
  return safe && unattendedKinds.has(kind)
    ? []
    : [{ code: "step-not-safe", text: `step "${stepLabel(id)}" requires confirmation` }];
}

function clusterReservations({ meta, inventoryComplete, request }: View): readonly Reservation[] {
  const reservations: Reservation[] = [];
  const earlier = request.clusterState.earlier?.accounts ?? [];
  if (!inventoryComplete || !earlier.every(({ inventory }) => isKnown(inventory))) {
    reservations.push({ code: "inventory", text: "the stream list is incomplete for at least one account" });
  }
  if (meta.kind !== "led") reservations.push({ code: "meta-group", text: meta.why });
  else if (meta.rescue)
    reservations.push({ code: "meta-group", text: "the meta group is running with a reduced quorum after a rescue" });
  else if (meta.living.length < meta.quorum) {
    reservations.push({
      code: "meta-group",
      text: `only ${meta.living.length} of ${meta.size} meta group members are responding`,
    });
  }
  return reservations;
}

/**
 * Two servers in trouble at once point to a network, a rack or a rollout, which a person must judge. Only members
 * count.
 */
function otherServers(view: View, dead: ServerHealth | null): readonly Reservation[] {
  return [...view.servers.values()].flatMap(({ name, kind, member, removedAt }) => {
    if (name === dead?.name || kind === "alive") return [];
    const counts =
      member || kind === "starting" || kind === "contradicted" || (kind === "disabled" && removedAt !== null);
    if (!counts) return [];
    return [{ code: "other-server", text: `${name} ${describeServerProblem(kind)}` }];
  });
}

function describeServerProblem(kind: ServerHealth["kind"]): string {
  if (kind === "starting") return "is not ready yet";
  return kind === "disabled" ? "has JetStream disabled" : "is not responding";
}

/** Streams and consumers with a trouble besides the dead server, or that may lose something by its removal. */
function troubles({ view, begun }: UnattendedQuestion, dead: ServerHealth | null): readonly Reservation[] {
  const reservations: Reservation[] = [];
  const say = (text: string): void => void reservations.push({ code: "stream-trouble", text });
  for (const stream of view.streams) {
    const { key, kind, moving } = stream;
    // A stream may be missing, empty or incomplete until its restore is done.
    if (dead === null && begun.has(`restore:${key}`)) continue;
    if (moving) say(`${key} is being moved`);
    if (dead === null || !stream.group?.includes(dead.name)) {
      if (kind !== "whole") say(`${key} is ${healthLabels[kind]}`);
      continue;
    }
    if (kind === "lost" && stream.group.length === 1) continue;
    if (kind !== "degraded" || stream.dead.length !== 1) say(`${key} is ${healthLabels[kind]}`);
    for (const { name } of stream.peers.filter(isBehind)) {
      if (name !== dead.name) say(`the replica of ${key} on ${name} is lagging`);
    }
    for (const consumer of consumersAtRisk(view, stream, dead.name)) {
      say(`removing the server may reset the position of consumer ${key} > ${consumer}`);
    }
  }
  for (const { text, account, stream } of view.regressions) {
    if (dead === null && begun.has(`restore:${streamKey(account, stream)}`)) continue;
    reservations.push({ code: "signs-of-loss", text });
  }
  return reservations;
}

const healthLabels: Readonly<Record<StreamHealth["kind"], string>> = {
  whole: "healthy",
  behind: "waiting for a lagging replica",
  short: "under-replicated",
  leaderless: "leaderless",
  degraded: "under-replicated",
  "below-quorum": "below quorum",
  lost: "lost",
  unplaced: "unreachable (location unknown)",
};

/** R1 streams that the watch did not see shortly before their server died. */
function baselines({ view, contacts }: UnattendedQuestion, dead: ServerHealth): readonly Reservation[] {
  const reservations: Reservation[] = [];
  const answeredAt = contacts.servers.get(dead.name)?.answeredAt;
  for (const { key, group, kind } of view.streams) {
    if (kind !== "lost" || !group?.includes(dead.name)) continue;
    const countersAt = view.memory.get(key)?.countersAt;
    const close =
      answeredAt != null && countersAt != null && Date.parse(answeredAt) - Date.parse(countersAt) <= baselineMs;
    if (close) continue;
    reservations.push({
      code: "baseline",
      text: `the state of ${key} was not recorded shortly before ${dead.name} failed`,
    });
  }
  return reservations;
}

/** Reasons to doubt that the server is dead, or that replacing it helps. */
function deathReservations(question: UnattendedQuestion, dead: ServerHealth): readonly Reservation[] {
  const { view, contacts, signsOfLife } = question;
  const { name } = dead;
  const reservations: Reservation[] = [];
  const { goneAfterMs } = view.request.thresholds;
  const seen = contacts.servers.get(name);
  if (seen?.answeredAt == null) {
    reservations.push({ code: "not-seen-dying", text: `${name} has not responded since the watch started` });
  }
  const silentMs = seen?.silentSince == null ? 0 : Date.parse(view.request.now) - Date.parse(seen.silentSince);
  if (silentMs < goneAfterMs) {
    const text = `waiting until ${name} has been unreachable for ${Math.round(goneAfterMs / 1000)} s continuously`;
    reservations.push({ code: "not-silent-enough", text });
  }
  if (dead.kind !== "gone" || !dead.offline || dead.byWord) {
    reservations.push({ code: "not-seen-dying", text: `the cluster has not marked ${name} as offline` });
  }
  const sign = signsOfLife.get(name);
  if (sign !== undefined) reservations.push({ code: "runs", text: `${name} may still be running: ${sign}` });
  const left = view.meta.living.filter((member) => member !== name).length;
  if (left < minMembers) {
    const text = `removing ${name} would leave ${left} responding meta group members (minimum: ${minMembers})`;
    reservations.push({ code: "no-spare", text });
  }
  if (!view.streams.some(({ group }) => group?.includes(name))) {
    reservations.push({ code: "no-replacement", text: `no stream has a replica on ${name}` });
  }
  return reservations;
}
