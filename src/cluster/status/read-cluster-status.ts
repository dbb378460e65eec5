import { observersOf } from "../apply/cluster-session.ts";
import { type ClusterStatus, clusterStatus, isPlainlyHealthy, vanishedStreams } from "../diagnose/cluster-status.ts";
import { checkLedger } from "../ledger/open-ledger.ts";
import { readClusterState } from "../observe/observe-cluster.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { openClusterMemory, type RememberedProbeRequest, tellNoStreams } from "./probe-request.ts";

/** Probes again only when something is wrong. Throws what connecting and reading the ledger throw. */
export async function readClusterStatus({
  connect,
  ledger,
  once,
  signal,
  onWait,
  onNotice,
}: RememberedProbeRequest): Promise<{ readonly status: ClusterStatus; readonly clusterState: ClusterState }> {
  await checkLedger(ledger);
  await using session = await connect();
  const memory = await openClusterMemory(ledger, session, onNotice);
  const known = session.system ? memory.before : undefined;
  const enough = (first: ClusterState["later"]): boolean => once || isPlainlyHealthy(first, known);
  const clusterState = await readClusterState({ ...observersOf(session), enough, onWait, signal });
  await memory.remember(clusterState);
  await tellNoStreams(session, clusterState, onNotice);
  const vanished = known === undefined ? [] : vanishedStreams(known, clusterState);
  return { status: clusterStatus(clusterState, known, vanished), clusterState };
}
