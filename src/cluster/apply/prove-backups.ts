import { openArchive } from "../../archive/open-archive.ts";
import { proveArchive } from "../../archive/prove-archive.ts";
import { reusesSequences } from "../../backup/loss/history-trace.ts";
import { asRelightError } from "../../errors.ts";
import type { Context } from "../../system/context.ts";
import type { Probe } from "../state/cluster-state.ts";
import { knownOr } from "../state/known.ts";
import { type DirectoryBackup, type FoundBackups, provenBy } from "./find-backups.ts";

export interface ProveBackupsOptions extends Context {
  /** Prove every backup, including those of healthy streams. */
  readonly all?: boolean;
  /** Names of streams whose backups are needed although they look healthy, see `unsettledStreams`. */
  readonly needed?: ReadonlySet<string>;
  /** Called before unproven archives are read, which can take long. */
  readonly onReading?: ((backups: number, bytes: number) => void) | undefined;
}

type Proof =
  | { readonly kind: "proven"; readonly found: DirectoryBackup }
  | { readonly kind: "invalid"; readonly reason: string };

/** By archive, and kept for the life of the process, because a recovery asks at every probe. */
const proofs = new Map<string, Proof>();

/**
 * Reads the archives of backups without proof, such as those of the `nats` CLI. If an archive is complete, the backup
 * counts as proven. Skips backups that cannot be needed, because the stream is healthy and holds at least as much.
 * Throws CANCELLED.
 */
export async function proveBackups(
  { backups, refused, inRepository = [] }: FoundBackups,
  probe: Probe,
  { all = false, needed = new Set(), signal, onReading }: ProveBackupsOptions = {},
): Promise<FoundBackups> {
  const wanted = backups.filter(
    (one) => !one.backup.proven && (all || needed.has(one.backup.stream) || mayBeNeeded(one, probe)),
  );
  const unread = wanted.filter((one) => !proofs.has(keyOf(one)));
  if (unread.length > 0) {
    onReading?.(
      unread.length,
      unread.reduce((sum, { stored }) => sum + stored.archiveBytes, 0),
    );
  }
  const settled: DirectoryBackup[] = [];
  const bad = [...refused];
  for (const one of backups) {
    if (!wanted.includes(one)) {
      settled.push(one);
      continue;
    }
    const proof = proofs.get(keyOf(one)) ?? (await prove({ signal }, one));
    proofs.set(keyOf(one), proof);
    if (proof.kind === "invalid") bad.push(`${one.backup.path} (${one.backup.stream}): ${proof.reason}`);
    else settled.push(proof.found);
  }
  return { backups: settled, inRepository, refused: bad };
}

const keyOf = ({ stored, backup }: DirectoryBackup): string =>
  `${stored.archive} ${stored.archiveBytes} ${backup.takenAt} ${backup.account}`;

function mayBeNeeded({ backup, stored }: DirectoryBackup, { accounts }: Probe): boolean {
  const told = { ...backup, firstSeq: 0, lastTime: String(stored.state?.last_ts ?? backup.takenAt) };
  const streams = accounts.flatMap((account) => account.streams).filter(({ name }) => name === backup.stream);
  const well = streams.filter(({ leader, state }) => {
    const counters = knownOr(state, null);
    if (knownOr(leader, null) === null || reusesSequences(counters, told)) return false;
    return (counters?.lastSeq ?? 0) >= Math.max(backup.lastSeq, 1);
  });
  return streams.length === 0 || well.length < streams.length;
}

async function prove({ signal }: Context, found: DirectoryBackup): Promise<Proof> {
  try {
    await using archive = await openArchive(found.stored);
    const { facts } = await proveArchive(archive.stored, { signal });
    return { kind: "proven", found: provenBy(found, facts, archive.stored.config) };
  } catch (error) {
    signal?.throwIfAborted();
    return { kind: "invalid", reason: asRelightError(error).message };
  }
}
