import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { checkLedger, type LedgerChoice, openLedger } from "../ledger/open-ledger.ts";
import { observeCluster } from "../observe/observe-cluster.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { Ledger } from "../state/ledger.ts";
import { checkNames } from "./check-names.ts";
import { type ClusterSession, observersOf, resolveDecisionAccounts } from "./cluster-session.ts";
import { backedUpStreamKeys, findBackups } from "./find-backups.ts";
import { recoverCluster } from "./recover-cluster.ts";
import type { RecoveryOptions, RecoveryOutcome, RecoveryRequest } from "./recovery-request.ts";
import { usableBackups } from "./usable-backups.ts";

/** The operator's request, before Relight connects or checks anything. */
export interface ApplyRequest
  extends Omit<
    RecoveryRequest,
    "system" | "account" | "others" | "unopened" | "jwts" | "ledger" | "backups" | "earlier"
  > {
  readonly connect: () => Promise<ClusterSession>;
  readonly ledger: LedgerChoice;
  readonly backups: readonly string[];
}

/** What is known when the recovery begins. */
export interface ApplyStart {
  readonly probe: Probe;
  readonly ledger: Ledger | undefined;
  /** Backups that cannot be used, with the reasons. */
  readonly refused: readonly string[];
}

export interface ApplyOptions extends RecoveryOptions {
  readonly onStart?: (start: ApplyStart) => void;
}

/**
 * Recovers a cluster for an operator: checks the request, connects, proves the backups, and calls {@link
 * recoverCluster}. Throws USAGE for a wrong request, and what connecting, reading backups and recovering throw.
 */
export async function applyRecovery(request: ApplyRequest, options: ApplyOptions): Promise<RecoveryOutcome> {
  const { connect, backups, ...rest } = request;
  const { signal, clock, onEvent, onStart } = options;
  await checkLedger(request.ledger);
  const foundBackups = await findBackups(backups, request.repository);
  await using session = await connect();
  const { system } = session;
  const { words, accept } = resolveDecisionAccounts(request, session);
  if (!system) {
    throw new RelightError("USAGE", "cluster recovery requires system account credentials", {
      hint: `Pass ${Flag.systemContext}, ${Flag.systemCreds}, ${Flag.systemNkey} or ${Flag.systemUser}.`,
    });
  }
  const { path: ledger, before: storedLedger } = await openLedger(request.ledger, system, request.repository);
  if (ledger === null) {
    throw new RelightError("USAGE", "cannot start a cluster recovery because the server is not part of a cluster", {
      hint: `To recover a standalone server, specify a file for the recorded stream state with ${Flag.ledger}.`,
    });
  }
  const probe = await observeCluster({ ...observersOf(session), ledger: storedLedger, signal, clock });
  checkNames(words, { probe, ledger: storedLedger, inBackups: backedUpStreamKeys(foundBackups) });
  const onReading = (count: number, bytes: number): void => onEvent?.({ kind: "reading-backups", count, bytes });
  const { refused } = await usableBackups(foundBackups, probe, { signal, onReading });
  onStart?.({ probe, ledger: storedLedger, refused });
  const { session: account, others, unopened, jwts } = session;
  // `await` keeps the connections open until the recovery has ended.
  return await recoverCluster(
    { ...rest, words, accept, backups, system, account, others, unopened, jwts, ledger, earlier: probe },
    { signal, clock, onEvent },
  );
}
