import { observersOf } from "../apply/cluster-session.ts";
import { type ClusterStatus, clusterStatus, isPlainlyHealthy } from "../diagnose/cluster-status.ts";
import { checkLedger } from "../ledger/open-ledger.ts";
import { takePicture } from "../observe/take-picture.ts";
import type { Picture } from "../state/picture.ts";
import type { RememberedLook } from "./cluster-look.ts";
import { openClusterMemory } from "./cluster-memory.ts";
import { tellNoStreams } from "./tell-no-streams.ts";

/** Looks again only when something is wrong. Throws what connecting and reading the ledger throw. */
export async function readClusterStatus({
  connect,
  ledger,
  once,
  signal,
  onWait,
  onNotice,
}: RememberedLook): Promise<{ readonly status: ClusterStatus; readonly picture: Picture }> {
  await checkLedger(ledger);
  await using session = await connect();
  const memory = await openClusterMemory(ledger, session, onNotice);
  const known = session.system ? memory.before : undefined;
  const enough = (first: Picture["later"]): boolean => once || isPlainlyHealthy(first, known);
  const picture = await takePicture({ ...observersOf(session), enough, onWait, signal });
  await memory.remember(picture);
  await tellNoStreams(session, picture, onNotice);
  return { status: clusterStatus(picture, known), picture };
}
