import type { GivenUpStream } from "../state/pending-restores.ts";
import type {
  Blocker,
  Condition,
  ConditionCode,
  PlanStep,
  StepArguments,
  StepKind,
  StepReason,
  StepState,
  StepTarget,
  Verification,
} from "./cluster-plan.ts";

/** What a planner says of a step. `makeStep` fills in the usual values for the rest. */
export interface StepDraft {
  readonly kind: StepKind;
  /** Without the kind: "APP/ORDERS" becomes the step id "restore:APP/ORDERS". A reason becomes part of it. */
  readonly id: string | readonly [StepReason, string];
  readonly target?: Partial<StepTarget>;
  readonly by?: "relight" | "operator";
  readonly why: string;
  readonly risk?: string;
  readonly precondition?: readonly Condition[];
  readonly after?: readonly string[];
  readonly verify: Verification;
  readonly undo?: string;
  /** The step may run without confirmation. */
  readonly safe?: boolean;
  readonly until?: string | null;
  /** The step has to wait, even if no end time (`until`) is known. */
  readonly waiting?: boolean;
  readonly blockers?: readonly Blocker[];
  readonly evidence?: readonly string[];
  readonly arguments?: Partial<StepArguments>;
  /** Streams that lose their last replica in this step. */
  readonly givesUp?: readonly GivenUpStream[];
}

export function makeStep(draft: StepDraft): PlanStep {
  const blockers = draft.blockers ?? [];
  const after = [...new Set(draft.after ?? [])];

  return {
    id: [draft.kind, draft.id].flat().join(":"),
    kind: draft.kind,
    ...(typeof draft.id !== "string" && { reason: draft.id[0] }),
    target: { server: null, peer: null, account: null, stream: null, consumer: null, ...draft.target },
    by: draft.by ?? "relight",
    why: draft.why,
    risk: draft.risk ?? "none",
    precondition: draft.precondition ?? [],
    after,
    verify: draft.verify,
    undo: draft.undo ?? null,
    safe: (draft.safe ?? false) && blockers.length === 0,
    state: initialState(draft),
    until: draft.until ?? null,
    blockers,
    evidence: draft.evidence ?? [],
    arguments: {
      replicas: null,
      quorumNeeded: null,
      backup: null,
      created: null,
      takenAt: null,
      newer: null,
      preferred: null,
      lastSeq: null,
      fewerWillDo: null,
      ...draft.arguments,
    },
    givesUp: draft.givesUp ?? [],
  };
}

function initialState({ blockers = [], after = [], until, waiting }: StepDraft): StepState {
  // Blockers take precedence, so that the operator can resolve them while earlier steps run.
  if (blockers.length > 0) return "blocked";
  if (after.length > 0) return "later";
  return until != null || waiting ? "waiting" : "ready";
}

/** Removes duplicate steps, keeping the first with each id. */
export function distinctSteps(steps: readonly PlanStep[]): readonly PlanStep[] {
  const stepsById = new Map<string, PlanStep>();
  for (const step of steps) if (!stepsById.has(step.id)) stepsById.set(step.id, step);
  return [...stepsById.values()];
}

export const condition = (code: ConditionCode, text: string): Condition => ({ code, text });

/** How each kind of change is checked, how often, and how long it may take: from experience with real clusters. */
export const verifications = {
  leaderStable: {
    text: "the leader is stable for three probes and all replicas are current",
    done: "leader-stable",
    pollMs: 500,
    giveUpMs: 30_000,
  },
  memberCurrent: {
    text: "the server is a current member of the meta group and passes its health check",
    done: "member-current",
    pollMs: 500,
    giveUpMs: 60_000,
  },
  healed: {
    text:
      "the server has left all Raft groups, every group has a leader, and all replicas on running servers are " +
      "current for three probes. No replicated stream has lost messages",
    done: "member-gone-and-healed",
    pollMs: 500,
    giveUpMs: 60_000,
  },
  replicasCurrent: {
    text: "all configured replicas are current for three probes and the message count has not dropped",
    done: "replicas-current",
    pollMs: 500,
    giveUpMs: 60_000,
  },
  survivorLeads: {
    text: "a surviving replica is the leader, with the same sequence range and message count as before",
    done: "survivor-leads",
    pollMs: 500,
    giveUpMs: 30_000,
  },
  peerDropped: {
    text:
      "the server is no longer a peer of the stream. " +
      "If a quorum is online, the stream has a leader and its message count has not dropped",
    done: "peer-dropped",
    pollMs: 500,
    giveUpMs: 60_000,
  },
  serverEmpty: {
    text: "the server has no replicas left and all streams are current on other servers",
    done: "server-empty",
    pollMs: 500,
    giveUpMs: 60_000,
  },
  offlineFlagged: {
    text: "the meta leader marks all lost peers as offline",
    done: "offline-flagged",
    pollMs: 2_000,
    giveUpMs: 240_000,
  },
  oneMetaLeader: {
    text: "there is exactly one meta leader and it has a quorum",
    done: "one-meta-leader",
    pollMs: 500,
    giveUpMs: 300_000,
  },
  backupProven: {
    text: "the backup has been read back and verified",
    done: "backup-proven",
    pollMs: 1_000,
    giveUpMs: 60_000,
  },
  // The deletion of an offline stream times out, but the servers still carry it out.
  streamGone: {
    text: "the stream is no longer listed in its account",
    done: "stream-gone",
    pollMs: 500,
    giveUpMs: 30_000,
  },
  contentEqual: {
    text: "all messages, sequence numbers and consumers match the backup",
    done: "content-equal",
    pollMs: 1_000,
    giveUpMs: 60_000,
  },
  person: { text: "confirmed by the operator", done: "person", pollMs: 5_000, giveUpMs: 3_600_000 },
} as const satisfies Record<string, Verification>;

/** Waiting is always safe. */
export const waitStep = (draft: Omit<StepDraft, "kind" | "safe">): PlanStep =>
  makeStep({ ...draft, kind: "wait", safe: true });

/** The precondition of nearly every change. */
export const oneMetaLeader = condition("one-meta-leader", "there is exactly one meta leader");

/** Whether one of the steps targets this stream. */
export const hasStepFor = (steps: readonly PlanStep[], account: string, stream: string): boolean =>
  steps.some(({ target }) => target.account === account && target.stream === stream);
