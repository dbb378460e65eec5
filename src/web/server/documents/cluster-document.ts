import type { ServerInfo } from "@nats-io/nats-core";
import type { Advice } from "../../../cluster/advice/advice.ts";
import { examine } from "../../../cluster/doctor/examine.ts";
import type { Severity } from "../../../cluster/doctor/finding.ts";
import type { ClusterPlan, PlanStep, StepKind } from "../../../cluster/plan/cluster-plan.ts";
import { stepObject } from "../../../cluster/plan/step-label.ts";
import type { ClusterState } from "../../../cluster/state/cluster-state.ts";
import type { Ledger } from "../../../cluster/state/ledger.ts";
import type { SuggestedCommand } from "../../../hints/shell-command.ts";
import { nowhere, withWhereabouts } from "../../../hints/suggested-commands.ts";
import { readableTimes, shortNameList, timeText } from "../../../text/text.ts";
import type { ClusterAdvice, ClusterDocument, ClusterPicture, ClusterStep, PageState } from "../api.ts";
import { clusterPicture } from "./cluster-picture.ts";

export interface ClusterSource {
  readonly clusterState: ClusterState;
  readonly ledger: Ledger;
  /** As it was before this probe. */
  readonly known: Ledger | undefined;
  readonly plan: ClusterPlan;
}

const severities: Readonly<Record<Severity, PageState>> = { critical: "wrong", warning: "late", info: "safe" };

/** Evidence that is shown; the command line has all. */
const shownLines = 3;

/** `flags` lead a recovery to the repository and the servers. Pure. */
export function clusterDocument(
  source: ClusterSource,
  flags: readonly string[],
): ClusterPicture & Pick<ClusterDocument, "findings" | "steps" | "summary"> {
  const { clusterState, ledger, known, plan } = source;
  const { findings } = examine(clusterState, { now: plan.plannedAt, ledger: known });
  return {
    summary: plan.summary,
    ...clusterPicture(clusterState, ledger),
    findings: findings.map(({ severity, title, evidence, hint }) => {
      const more = evidence.length - shownLines;
      const seen = [...evidence.slice(0, shownLines), ...(more > 0 ? [`and ${more} more`] : [])].join("; ");
      const completed = withWhereabouts(hint, { ...nowhere, cluster: { plan: flags, apply: flags } });
      return { severity: severities[severity], text: title, evidence: readableTimes(seen), cure: completed };
    }),
    steps: plan.steps.map(stepDocument),
  };
}

/** The page has buttons in the place of the commands that look and recover. `complete` gives a command its flags. Pure. */
export function adviceDocument(
  { cause, losses, steps, otherwise, work, recovery, servers }: Advice,
  complete: (command: SuggestedCommand) => string,
  gone: readonly string[] = [],
): ClusterAdvice {
  const byHand = steps.flatMap(({ text, command }) => (command ? [] : [text]));
  const givenUp = recovery ? [...recovery.accept, ...recovery.words.released] : [];
  const accepted = givenUp.length > 0 ? ` This accepts the data loss in ${shortNameList(givenUp, 3)}.` : "";
  // For a failed server, the page has its own way to a removal, until the operator has chosen it.
  const command = servers.every((name) => gone.includes(name)) ? otherwise?.command : undefined;
  return {
    cause,
    losses,
    steps: recovery === null ? [...byHand, "Then continue on this page, which refreshes automatically."] : byHand,
    work: recovery && `The recovery will ${work ?? "not change any stream"}.${accepted}`,
    otherwise: otherwise && command ? { text: otherwise.text, command: complete(command) } : null,
  };
}

/** Of a server that belongs to no cluster, so nothing has to be recovered but streams. Pure. */
export function standaloneDocument({
  server_name: name,
  version,
}: Pick<ServerInfo, "server_name" | "version">): ClusterDocument {
  return {
    summary: "This is a standalone server, so cluster recovery does not apply. You can still restore streams.",
    servers: [{ name, version, state: "safe", text: "reachable" }],
    findings: [],
    steps: [],
    command: "",
    plan: null,
    confirm: [],
  };
}

const verbs: Readonly<Record<StepKind, (what: string) => string>> = {
  wait: (what) => `Wait for ${what}`,
  ask: (what) => `Decide on ${what}`,
  "add-node": () => "Add a server",
  "back-up-first": (what) => `Back up ${what}`,
  salvage: (what) => `Salvage the readable data of ${what}`,
  "peer-remove": (what) => `Remove ${what} from the cluster`,
  "scale-down": (what) => `Reduce the replica count of ${what}`,
  "scale-up": (what) => `Increase the replica count of ${what}`,
  "step-down": (what) => `Elect a new leader for ${what}`,
  move: (what) => `Move ${what}`,
  "cancel-move": (what) => `Cancel the move of ${what}`,
  evacuate: (what) => `Move all replicas off ${what}`,
  "meta-rescue": () => "Recover the meta leader",
  "delete-stub": (what) => `Delete the empty placeholder stream ${what}`,
  restore: (what) => `Restore ${what}`,
  "restore-consumers": (what) => `Restore the consumer positions of ${what}`,
};

/** A step in words, without its state. Pure. */
export function stepText({
  id,
  kind,
  target,
  arguments: { takenAt },
}: Pick<PlanStep, "id" | "kind" | "target" | "arguments">): string {
  const { server, account, stream, consumer } = target;
  const name = stream === null ? stepObject(id, server) : `${account}/${stream}`;
  const from = kind === "restore" && takenAt !== null ? ` from the backup at ${timeText(takenAt)}` : "";
  return `${verbs[kind](consumer === null ? name : `consumer ${consumer} of ${name}`)}${from}`;
}

/** Pure. */
export function stepDocument(step: PlanStep): ClusterStep {
  const { by, state, blockers, why } = step;
  const isLeft = by === "operator" || state === "blocked";
  const stands = blockers.map(({ text, hint }) => `${text}: ${hint}`).join(" ");
  return { text: stepText(step), state: isLeft ? "blocked" : "planned", note: readableTimes(stands || why) };
}
