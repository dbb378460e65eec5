import { RelightError } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Context } from "../../system/context.ts";
import { timestamp } from "../../system/timestamp.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import { mergeLedgerFile } from "../ledger/ledger-file.ts";
import {
  checkLedger,
  type LedgerChoice,
  type OpenedLedger,
  openLedger,
  optionalLedger,
} from "../ledger/open-ledger.ts";
import { readClusterState } from "../observe/observe-cluster.ts";
import type { ClusterPlan } from "../plan/cluster-plan.ts";
import { lessThanBackups } from "../plan/less-than-backup.ts";
import { missingHint } from "../plan/missing-streams.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { defaultThresholds, isNamedByOperator, type OperatorWords, type PlanRequest } from "../plan/plan-request.ts";
import { askOperatorStep } from "../plan/simple-steps.ts";
import { viewOf } from "../plan/view.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { emptyLedger, type Ledger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { unsettledStreams } from "../state/pending-restores.ts";
import { checkNames } from "./check-names.ts";
import { type ClusterSession, observersOf, resolveDecisionAccounts } from "./cluster-session.ts";
import { backedUpStreamKeys, findBackups, withEarlierBackups } from "./find-backups.ts";
import { usableBackups } from "./usable-backups.ts";

/** The operator's request for a plan. */
export interface PlanningRequest extends Context {
  readonly connect: () => Promise<ClusterSession>;
  readonly ledger: LedgerChoice;
  readonly backups: readonly string[];
  /** A repository whose last backups count too. */
  readonly repository?: Repository | undefined;
  /** The operator's decisions, such as which servers are gone and which losses are accepted. */
  readonly words: OperatorWords;
  /** Streams ("ACCOUNT/STREAM") whose present state is correct. */
  readonly accept: readonly string[];
  /** Called before the wait for the second probe. */
  readonly onWait: (ms: number) => void;
  /** Called before unproven archives are read, which can take long. */
  readonly onReading: (backups: number, bytes: number) => void;
}

export interface PlannedRecovery {
  readonly plan: ClusterPlan;
  /** What the plan was made from. */
  readonly facts: PlanRequest;
  /** Why some backups cannot be used. The plan's notes say it too. */
  readonly refused: readonly string[];
  readonly clusterState: ClusterState;
  readonly ledger: Ledger;
  /** The ledger's file before this run. Nothing is added to it without the system account. */
  readonly file: OpenedLedger;
}

/**
 * Plans the recovery of a cluster. Changes nothing in the cluster, and adds what it saw to the ledger. Throws USAGE for
 * a wrong request, and what connecting and reading backups throw.
 */
export async function planRecovery(request: PlanningRequest): Promise<PlannedRecovery> {
  const { signal, clock, onWait, onReading } = request;
  await checkLedger(request.ledger);
  const requestedBackups = await findBackups(request.backups, request.repository);
  await using session = await request.connect();
  const { words, accept } = resolveDecisionAccounts(request, session);
  const connection = session.system ?? session.account?.connection;
  if (!connection?.info?.cluster) {
    throw new RelightError("USAGE", "cannot plan a recovery: the server is not part of a cluster", {
      hint:
        "Check the server with `relight cluster status`. " +
        "To restore a lost stream, run: relight stream restore <backup>",
    });
  }
  const storedLedger = await openLedger(optionalLedger(request.ledger), connection, request.repository);
  const allBackups =
    storedLedger.path === null
      ? requestedBackups
      : await withEarlierBackups(requestedBackups, storedLedger.before, recoveryPlaces(storedLedger.path).newBackups);
  const inBackups = backedUpStreamKeys(allBackups);
  const clusterState = await readClusterState({
    ...observersOf(session),
    ledger: storedLedger.before,
    // Decides whether one probe is enough. Checking the names here reports a typo before the wait for the second.
    enough: (probe) => {
      checkNames(words, { probe, ledger: storedLedger.before, inBackups });
      // Without the system account, a second probe shows nothing new.
      return session.system === undefined;
    },
    onWait,
    signal,
    clock,
  });
  // Without the system account, the cluster state is incomplete and must not be written to the ledger.
  const file = session.system ? storedLedger : { ...storedLedger, path: null };
  const ledger =
    file.path === null
      ? mergeLedger(emptyLedger, clusterState)
      : await mergeLedgerFile(file.path, clusterState, accept, inBackups, (key) => isNamedByOperator(words, key));
  const needed = unsettledStreams(storedLedger.before, words.restore);
  const { backups, refused } = await usableBackups(allBackups, clusterState.later, { needed, signal, onReading });
  const now = timestamp(request);
  const facts = { clusterState, ledger, backups, words, thresholds: defaultThresholds, now };
  const plan = withNotes(planWithDoubts(facts), storedLedger.path === null ? null : ledger, refused);
  return { plan, facts, refused, clusterState, ledger, file };
}

/**
 * Like `planCluster`, but does not call a cluster healthy while a stream has less data than its backup. The stream may
 * have been recreated on purpose, so the plan asks the operator.
 */
export function planWithDoubts(request: PlanRequest): ClusterPlan {
  const plan = planCluster(request);
  if (plan.outlook !== "whole") return plan;
  const steps = lessThanBackups(viewOf(request))
    .filter(({ health }) => health !== null)
    .map(({ account, name, key, text }) =>
      askOperatorStep(`missing:${key}`, text, missingHint(key), { target: { account, stream: name } }),
    );
  if (steps.length === 0) return plan;
  return { ...plan, steps, outlook: "blocked", complete: false, summary: "Manual action is required to continue." };
}

function withNotes(plan: ClusterPlan, ledger: Ledger | null, refused: readonly string[]): ClusterPlan {
  const notes = [
    ...plan.notes,
    ...refused.map((text) => `Skipped backup: ${text}.`),
    ...(ledger?.checks ?? []).map(({ text, hint }) => `Unresolved from an earlier recovery: ${text}. ${hint}`),
  ];
  if (plan.steps.some(({ kind }) => kind === "restore")) {
    notes.push(
      "Backup data has not been verified yet. `relight cluster apply` verifies it before the first irreversible " +
        "step. To verify it now, run `relight verify` (repository) or `relight archive verify` (directory).",
    );
  }
  if (ledger === null) {
    notes.push(
      "No cluster ledger (the record of earlier stream state) is available. Relight cannot detect deleted or " +
        "recreated streams, or tell how long an operation has been stuck. It also cannot check whether backups cover " +
        "unresponsive streams.",
    );
  }
  return { ...plan, notes };
}
