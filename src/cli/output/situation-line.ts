import { type ClusterStatus, clusterStatus } from "../../cluster/diagnose/cluster-status.ts";
import type { StreamState } from "../../cluster/diagnose/diagnose-stream.ts";
import type { ClusterPlan, PlanStep, StepKind } from "../../cluster/plan/cluster-plan.ts";
import type { ClusterState } from "../../cluster/state/cluster-state.ts";
import { findStream, type Ledger, streamKey } from "../../cluster/state/ledger.ts";
import { countText, nameList, shortNameList } from "../../text/text.ts";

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
  const lack = missing.length > 0 ? `Messages of ${shortNameList(missing, 3)} are missing` : null;
  if (plan.steps.length === 0) return `${problem ?? lack ?? healthyText(status)}.`;
  const parts = [problem, actionText(plan, applied), lossText(plan, status, ledger)];
  return parts.flatMap((part) => (part === null ? [] : [`${part}.`])).join(" ");
}

const healthyText = ({ servers, streams }: ClusterStatus): string =>
  `All is well: ${countText(servers.length, "server")}, ${countText(streams.length, "stream")}`;

const effects: readonly (readonly [StreamState, one: string, many: string])[] = [
  ["gone", "is gone", "are gone"],
  ["no-quorum", "has lost its quorum", "have lost their quorum"],
  ["no-leader", "has no leader", "have no leader"],
  ["short", "is short of a replica", "are short of a replica"],
  ["unknown", "cannot be judged", "cannot be judged"],
];

/** "n3 is down: 4 streams are gone, 10 are short of a replica"; null when all is well. */
function problemText({ meta, servers, streams, light }: ClusterStatus, { later }: ClusterState): string | null {
  const down = later.servers.filter(({ answers }) => answers === false).map(({ name }) => name);
  const causes = [
    ...(down.length > 0 ? [`${shortNameList(down)} ${down.length === 1 ? "is" : "are"} down`] : []),
    ...(meta.state === "no-leader" ? ["the meta group has no leader"] : []),
  ];
  const counted = effects.flatMap(([state, one, many]) => {
    const count = streams.filter((stream) => stream.state === state).length;
    return count === 0 ? [] : [{ count, text: count === 1 ? one : many }];
  });
  const counts = counted.map(({ count, text }, index) => `${index === 0 ? countText(count, "stream") : count} ${text}`);
  if (causes.length + counts.length > 0) {
    return [nameList(causes), counts.join(", ")].filter((part) => part !== "").join(": ");
  }
  const server = servers.find((one) => one.light === "red" || one.light === "yellow");
  const stream = streams.find((one) => one.light === "red" || one.light === "yellow");
  if (light === "green") return null;
  if (server) return `${server.server}: ${server.reason}`;
  // A reason may begin with the stream's full name.
  if (stream?.reason.startsWith(`${stream.account}/${stream.stream} `)) return stream.reason;
  return stream ? `${stream.stream}: ${stream.reason}` : null;
}

const streamsOf = (steps: readonly PlanStep[]): string => countText(steps.length, "stream");

/** What the steps of a kind do. Kinds that only prepare or complete others are left out. */
const actions: Partial<Record<StepKind, (steps: readonly PlanStep[]) => string>> = {
  "back-up-first": (steps) => `back up ${streamsOf(steps)}`,
  salvage: (steps) => `save what can be read of ${streamsOf(steps)}`,
  "meta-rescue": () => "give the meta group a leader",
  "scale-down": (steps) => `let the last replica of ${streamsOf(steps)} lead`,
  "step-down": (steps) => `have a leader elected for ${streamsOf(steps)}`,
  "peer-remove": (steps) => {
    const servers = steps.flatMap(({ target }) => (target.stream === null && target.server ? [target.server] : []));
    return servers.length > 0 ? `remove ${shortNameList(servers)}` : `replace a replica of ${streamsOf(steps)}`;
  },
  move: (steps) => `move ${streamsOf(steps)}`,
  evacuate: (steps) => `empty ${shortNameList(steps.map(({ target }) => target.server ?? "a server"))}`,
  "cancel-move": (steps) => `cancel the move of ${streamsOf(steps)}`,
  restore: (steps) => {
    const merged = steps.filter((step) => step.arguments.newer !== null).length;
    const kept = merged === steps.length ? "" : ` in ${countText(merged, "stream")}`;
    return `restore ${streamsOf(steps)} from backups${merged > 0 ? ` (newer messages${kept} stay)` : ""}`;
  },
};

function actionText({ steps, outlook, complete }: ClusterPlan, applied: boolean): string {
  const would = applied ? "Relight will" : "Relight would";
  if (outlook === "blocked") return "Relight can do nothing until a person has decided: see the end";
  if (outlook === "wait") {
    const [first] = steps;
    const until = first?.until ? ` until ${first.until.slice(11, 16)} UTC` : "";
    return `${would} wait${first?.target.server ? ` for ${first.target.server}` : ""}${until}`;
  }
  const own = steps.filter(({ by, blockers }) => by === "relight" && blockers.length === 0);
  const kinds = [...new Set(own.map(({ kind }) => kind))];
  const texts = kinds.flatMap((kind) => actions[kind]?.(own.filter((step) => step.kind === kind)) ?? []);
  const what = texts.length > 0 ? nameList(texts) : "give streams their replicas back";
  return `${would} ${what}${complete ? "" : ", and leave the rest to a person"}`;
}

/** Blockers of steps that would lose the last copy of something. */
const uncovered = /^(?:r1-uncovered|last-copy|no-copy|survivors?-.*)$/;

function lossText({ steps, outlook }: ClusterPlan, { streams }: ClusterStatus, ledger: Ledger | undefined): string {
  const keyOf = ({ target }: PlanStep): string => streamKey(target.account ?? "", target.stream ?? "");
  const restores = steps.filter(({ kind }) => kind === "restore");
  const undecided = steps.filter(({ id, target, blockers }) => {
    return target.stream !== null && (id.startsWith("ask:lost:") || blockers.some(({ code }) => uncovered.test(code)));
  });
  const open = new Set(undecided.map(keyOf));
  const decided = new Set([...restores.map(keyOf), ...open]);
  // The operator has released what is gone and neither restored nor undecided.
  const released = streams
    .filter(({ state }) => state === "gone" && outlook === "act")
    .map(({ account, stream }) => streamKey(account, stream))
    .filter((key) => !decided.has(key));
  const lacking = restores.filter((step) => {
    const { account, stream } = step.target;
    const held = ledger && findStream(ledger, account ?? "", stream ?? "")?.counters?.lastSeq;
    return held !== undefined && held > (step.arguments.lastSeq ?? held) && !open.has(keyOf(step));
  });
  const losses = [
    ...(open.size > 0 ? [`Without a backup or their disks these are lost: ${shortNameList([...open], 3)}`] : []),
    ...(released.length > 0 ? [`Lost for good, as released: ${shortNameList(released, 3)}`] : []),
    ...(lacking.length > 0
      ? [`Their backups lack the newest messages of ${shortNameList(lacking.map(keyOf), 3)}`]
      : []),
  ];
  if (losses.length > 0) return losses.join(". ");
  return outlook === "wait" ? "Waiting loses no stored message" : "Nothing that Relight knows of would be lost";
}
