import { Flag } from "../../hints/flag.ts";
import { countText, nameList, readableTimes, shortNameList } from "../../text/text.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { noWords } from "../plan/plan-request.ts";
import { serversOfKind, type View } from "../plan/view.ts";
import { streamKey } from "../state/ledger.ts";
import { type Advice, type AdvisedStep, type DecidedRecovery, recoveryCommand, statusCommand } from "./advice.ts";
import { consumerRiskTexts, findConsumersAtRisk, lostPositionTexts } from "./consumers-at-risk.ts";
import { type Shortfall, shortfalls } from "./decide.ts";
import { noReplicaTexts, removalLossTexts, shortfallTexts } from "./loss-texts.ts";
import { workText } from "./work-text.ts";

/** Further steps are shown only with `--explain`. */
const shownSteps = 3;

/** Puts a plan into a few sentences. `asked` is the plan for the operator's own words. Pure. */
export function adviseByPlan(view: View, asked: ClusterPlan, recovery: DecidedRecovery): Advice {
  const { plan, accept } = recovery;
  const missing = shortfalls(view);
  const gone = serversOfKind(view, "gone").flatMap(({ name, member }) => (member ? [name] : []));
  const canAct = plan.outlook === "act";
  // Right after a restart the plan can only wait. So does the command, and then it goes on.
  const isSettling = view.meta.kind === "electing" || serversOfKind(view, "starting").length > 0;
  const willAct = canAct || (isSettling && plan.outlook !== "hold" && missing.length > accept.length);
  const mayBeMeant = missing.filter((one) => one.mayBeMeant && !accept.includes(one.key)).map(({ key }) => key);
  const isUnsaved = view.request.backups.length === 0 && missing.length > 0;
  const ofSteps = asked.steps.flatMap(({ target: { account, stream } }) =>
    account === null || stream === null ? [] : [streamKey(account, stream)],
  );
  const consumerCause = lostPositionTexts(view).length > 0 ? "Consumer positions were lost" : null;
  const cause = causeOf(view, gone, missing) ?? consumerCause ?? asked.steps[0]?.why ?? asked.summary;
  const ofGone = view.streams.filter(({ dead }) => dead.some((name) => gone.includes(name))).map(({ key }) => key);
  return {
    // The reason of a step for a person may be whole sentences, but a cause has no full stop.
    cause: readableTimes(cause).replace(/\.$/, ""),
    servers: gone,
    streams: [...new Set([...missing.map(({ key }) => key), ...ofGone, ...ofSteps])],
    losses: [
      ...removalLossTexts(view, gone),
      ...noReplicaTexts(view, gone),
      ...consumerRiskTexts(findConsumersAtRisk(view, gone)),
      ...lostPositionTexts(view),
      ...shortfallTexts(view, plan.steps, accept),
    ],
    steps: [
      ...precautions(asked, canAct ? gone : []),
      ...(isUnsaved ? [backupsStep(recovery)] : stepsOf(recovery, { cause, willAct, isSettling })),
    ],
    otherwise: isUnsaved
      ? acceptStep(
          "If no backup exists, accept the data loss",
          missing.map(({ key }) => key),
        )
      : acceptStep(`If you changed ${shortNameList(mayBeMeant, 3)} intentionally, run`, mayBeMeant),
    work: canAct ? workText(plan) : null,
    recovery: canAct || (accept.length > 0 && plan.complete) ? recovery : null,
  };
}

function causeOf(view: View, gone: readonly string[], missing: readonly Shortfall[]): string | null {
  if (gone.length > 0) return `${nameList(gone)} ${gone.length === 1 ? "is" : "are"} permanently lost`;
  if (missing.length === 0) return null;
  const keys = missing.map(({ key }) => key);
  const lost = `Data loss in ${shortNameList(keys, 3)}`;
  if (missing.some(({ mayBeMeant }) => mayBeMeant)) return lost;
  const homes = [...new Set(keys.flatMap((key) => view.memory.get(key)?.servers ?? []))].sort();
  return homes.length === 0 ? lost : `${lost} (possible disk failure or power loss on ${shortNameList(homes)})`;
}

function precautions({ steps }: ClusterPlan, gone: readonly string[]): readonly AdvisedStep[] {
  const census =
    "Check that each server has the correct volume. " +
    "If not, stop all servers to prevent more data loss, then fix the mounts.";
  return [
    ...(steps.some(({ id }) => id === "ask:census") ? [{ text: census }] : []),
    ...(gone.length > 0 ? [{ text: `Make sure ${nameList(gone)} cannot restart with the old store directory.` }] : []),
  ];
}

const backupsStep = (recovery: DecidedRecovery): AdvisedStep => ({
  text: `No backups were found. Specify -r or ${Flag.backups} when you run`,
  command: recoveryCommand("apply", recovery),
});

/** A plan would accept the loss only on this host. A recovery tells the repository, and so the agent. */
const acceptStep = (text: string, accept: readonly string[]): AdvisedStep | null =>
  accept.length === 0 ? null : { text, command: recoveryCommand("apply", { words: noWords, accept }) };

interface Circumstances {
  readonly cause: string;
  /** The command has something to do, at once or after a wait. */
  readonly willAct: boolean;
  /** Servers are starting, so what blocks the plan now will pass. */
  readonly isSettling: boolean;
}

function stepsOf(recovery: DecidedRecovery, { cause, willAct, isSettling }: Circumstances): readonly AdvisedStep[] {
  const { plan, accept } = recovery;
  const accepted = `the unrecoverable data loss in ${shortNameList(accept, 3)}`;
  const byPerson = isSettling ? [] : personSteps(plan.steps, cause);
  if (willAct) {
    const allowedLoss = recovery.words.released.length > 0 ? "the data loss above" : null;
    const acceptedLoss = accept.length > 0 ? accepted : allowedLoss;
    const { cluster } = recovery.words;
    const action = cluster === undefined ? "Recover the cluster" : `Restore the lost streams in cluster ${cluster}`;
    const text = acceptedLoss === null ? action : `${action} and accept ${acceptedLoss}`;
    return [{ text, command: recoveryCommand("apply", recovery) }, ...byPerson];
  }
  const acceptance = acceptStep(`Accept ${accepted}`, accept);
  if (acceptance !== null) return [acceptance, ...byPerson];
  if (byPerson.length > 0)
    return [...byPerson, { text: "Check the plan again", command: recoveryCommand("plan", recovery) }];
  const [until] = plan.steps.flatMap((step) => step.until ?? []);
  const text = until === undefined ? "Wait a minute" : `Wait until ${readableTimes(until)} at the latest`;
  return [{ text: `${text}, then check the status again`, command: statusCommand }];
}

/** Steps with the same hint are told once. */
function personSteps(steps: readonly PlanStep[], cause: string): readonly AdvisedStep[] {
  const left = steps.filter(({ by, blockers }) => by === "operator" || blockers.length > 0);
  const byHint = Map.groupBy(left, ({ blockers, why }) => blockers[0]?.hint ?? why);
  const textOf = ({ blockers: [blocker], why }: PlanStep): string => {
    if (blocker === undefined) return why;
    return blocker.text === cause ? blocker.hint : `${blocker.text}. ${blocker.hint}`;
  };
  const texts = [...byHint.values()].flatMap((same) => same.slice(0, 1).map(textOf));
  const more = texts.length - shownSteps;
  return [
    ...texts.slice(0, shownSteps),
    ...(more > 0 ? [`Pass ${Flag.explain} to see ${countText(more, "more step")}.`] : []),
  ].map((text) => ({
    text: readableTimes(text),
  }));
}
