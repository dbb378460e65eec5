import { findConsumersAtRisk } from "../../cluster/advice/consumers-at-risk.ts";
import { workText } from "../../cluster/advice/work-text.ts";
import { type ClusterStatus, clusterStatus } from "../../cluster/diagnose/cluster-status.ts";
import type { StreamState } from "../../cluster/diagnose/diagnose-stream.ts";
import type { ClusterPlan, PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { bareView, type View } from "../../cluster/plan/view.ts";
import type { ClusterState } from "../../cluster/state/cluster-state.ts";
import { findStream, type Ledger, streamKey } from "../../cluster/state/ledger.ts";
import { countText, nameList, readableTimes, shortNameList } from "../../text/text.ts";

export interface SituationView {
  readonly plan: ClusterPlan;
  readonly clusterState: ClusterState;
  readonly ledger: Ledger | undefined;
  /** Streams that hold less than they should. A plan may have no step for them. */
  readonly missing?: readonly string[] | undefined;
  /** Whether the plan is about to be carried out. */
  readonly applied?: boolean;
}

/**
 * The situation in one line: what is wrong, what Relight would do, and what would be lost. null when too little is
 * known; the plan's summary says so then.
 */
export function situationLine({
  plan,
  clusterState,
  ledger,
  missing = [],
  applied = false,
}: SituationView): string | null {
  if (plan.outlook === "hold") return null;
  const status = clusterStatus(clusterState, ledger);
  const problem = problemText(status, clusterState);
  const lack = missing.length > 0 ? `Messages are missing from ${shortNameList(missing, 3)}` : null;
  if (plan.steps.length === 0) return readableTimes(`${problem ?? lack ?? healthyText(status)}.`);
  const view = bareView(clusterState, plan.plannedAt, ledger);
  const action = actionText(plan, applied);
  const loss = lossText(plan, view, missing);
  const parts = plan.outlook === "blocked" ? [problem, loss, action] : [problem, action, loss];
  return readableTimes(parts.flatMap((part) => (part === null ? [] : [`${part}.`])).join(" "));
}

const healthyText = ({ servers, streams }: ClusterStatus): string =>
  `The cluster is healthy: ${countText(servers.length, "server")}, ${countText(streams.length, "stream")}`;

const effects: readonly (readonly [StreamState, one: string, many: string])[] = [
  ["gone", "is unavailable", "are unavailable"],
  ["no-quorum", "has lost quorum", "have lost quorum"],
  ["no-leader", "has no leader", "have no leader"],
  ["short", "is degraded", "are degraded"],
  ["unknown", "is in an unknown state", "are in an unknown state"],
];

/** "n3 is down: 4 streams are unavailable and 10 are degraded"; null when all is well. */
function problemText({ meta, servers, streams, light }: ClusterStatus, { later }: ClusterState): string | null {
  const down = later.servers.filter(({ answers }) => answers === false).map(({ name }) => name);
  const causes = [
    ...(down.length > 0 ? [`${shortNameList(down)} ${down.length === 1 ? "is" : "are"} down`] : []),
    ...(meta.state === "no-leader" ? ["the meta group has no leader"] : []),
    ...(meta.state === "no-quorum" ? ["the meta group has no quorum"] : []),
    ...(meta.state === "unavailable" ? ["JetStream cannot list streams"] : []),
  ];
  const counted = effects.flatMap(([state, one, many]) => {
    const count = streams.filter((stream) => stream.state === state).length;
    return count === 0 ? [] : [{ count, text: count === 1 ? one : many }];
  });
  const counts = counted.map(({ count, text }, index) => `${index === 0 ? countText(count, "stream") : count} ${text}`);
  if (causes.length + counts.length > 0) {
    return [nameList(causes), nameList(counts)].filter((part) => part !== "").join(": ");
  }
  const server = servers.find((one) => one.light === "red" || one.light === "yellow");
  const stream = streams.find((one) => one.light === "red" || one.light === "yellow");
  if (light === "green") return null;
  if (server) return `${server.server}: ${server.reason}`;
  // A reason may begin with the stream's full name.
  if (stream?.reason.startsWith(`${stream.account}/${stream.stream} `)) return stream.reason;
  return stream ? `${stream.stream}: ${stream.reason}` : null;
}

function actionText(plan: ClusterPlan, applied: boolean): string {
  const { steps, outlook } = plan;
  const would = applied ? "Relight will" : "Relight would";
  if (outlook === "blocked") return "Recovery requires an operator decision (see below)";
  if (outlook === "wait") {
    const [first] = steps;
    const until = first?.until ? ` until ${first.until.slice(11, 16)} UTC` : "";
    return `${would} wait${first?.target.server ? ` for ${first.target.server}` : ""}${until}`;
  }
  return `${would} ${workText(plan)}`;
}

/** Blockers of steps that would lose the last copy of something. */
const uncovered = /^(?:r1-uncovered|last-copy|no-copy|survivors?-.*)$/;

/** Keys of the streams whose running replicas hold less than the ledger remembers. */
function incompleteStreams({ regressions, streams }: View): readonly string[] {
  const regressed = regressions.filter(({ kind, certain }) => certain && kind !== "consumer-reset");
  const behind = streams.filter(({ kind, replicas: [furthest], remembered }) => {
    return kind === "below-quorum" && (furthest?.state.lastSeq ?? 0) < (remembered?.counters?.lastSeq ?? 0);
  });
  return [...regressed.map(({ account, stream }) => streamKey(account, stream)), ...behind.map(({ key }) => key)];
}

function lossText({ steps, outlook }: ClusterPlan, view: View, missing: readonly string[]): string {
  const { ledger } = view.request;
  const keyOf = ({ target }: PlanStep): string => streamKey(target.account ?? "", target.stream ?? "");
  const restores = steps.filter(({ kind }) => kind === "restore");
  const undecided = steps.filter(({ reason, target, blockers }) => {
    return target.stream !== null && (reason === "lost" || blockers.some(({ code }) => uncovered.test(code)));
  });
  const restored = new Set(restores.map(keyOf));
  const open = new Set(undecided.map(keyOf).filter((key) => !restored.has(key)));
  const decided = new Set([...restored, ...open]);
  const givenUp = steps.filter(({ blockers }) => blockers.length === 0).flatMap(({ givesUp }) => givesUp);
  const withoutBackup = givenUp.flatMap(({ account, stream, backup }) => (backup ? [] : streamKey(account, stream)));
  const released = [...new Set(withoutBackup)].filter((key) => !decided.has(key));
  // A plan can end before it deals with a stream, as one that first has to give the meta group a leader.
  const isUnplanned = (key: string): boolean => !decided.has(key) && !released.includes(key);
  const unavailable = view.streams
    .filter(({ kind, key }) => (kind === "lost" || kind === "unplaced") && isUnplanned(key))
    .map(({ key }) => key);
  const incomplete = [...new Set([...missing, ...incompleteStreams(view)])].filter(
    (key) => isUnplanned(key) && !unavailable.includes(key),
  );
  const lacking = restores.filter((step) => {
    const { account, stream } = step.target;
    const held = findStream(ledger, account ?? "", stream ?? "")?.counters?.lastSeq;
    return held !== undefined && held > (step.arguments.lastSeq ?? held);
  });
  const removed = steps.flatMap(({ kind, target }) =>
    kind === "peer-remove" && target.stream === null ? (target.server ?? []) : [],
  );
  const consumers = findConsumersAtRisk(view, removed).map(({ key, name }) => `${key} > ${name}`);
  const losses = [
    ...(open.size > 0
      ? [`${shortNameList([...open], 3)} cannot be recovered without a backup or the original disks`]
      : []),
    ...(released.length > 0 ? [`You accepted the permanent loss of ${shortNameList(released, 3)}`] : []),
    ...(lacking.length > 0
      ? [`The backups do not contain the newest messages of ${shortNameList(lacking.map(keyOf), 3)}`]
      : []),
    ...(unavailable.length > 0 && outlook !== "wait"
      ? [`No running server has a replica of ${shortNameList(unavailable, 3)}`]
      : []),
    ...(incomplete.length > 0 && outlook !== "wait"
      ? [`Messages are missing from ${shortNameList(incomplete, 3)}`]
      : []),
    ...(consumers.length > 0 ? [`Removing the server will reset these consumers: ${shortNameList(consumers, 3)}`] : []),
  ];
  if (losses.length > 0) return losses.join(". ");
  if (outlook === "wait") return "No stored messages will be lost by waiting";
  return restores.length > 0 ? "The backups contain all known messages" : "No known data would be lost";
}
