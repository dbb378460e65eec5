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
  | { readonly kind: "proven"; readonly directory: DirectoryBackup }
  | { readonly kind: "invalid"; readonly reason: string };

/** By archive, and kept for the life of the process, because a recovery asks at every probe. */
const proofCache = new Map<string, Proof>();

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
  const toVerify = backups.filter(
    (directory) =>
      !directory.backup.proven && (all || needed.has(directory.backup.stream) || mayBeNeeded(directory, probe)),
  );
  const unread = toVerify.filter((directory) => !proofCache.has(cacheKey(directory)));
  if (unread.length > 0) {
    onReading?.(
      unread.length,
      unread.reduce((sum, { stored }) => sum + stored.archiveBytes, 0),
    );
  }
  const usable: DirectoryBackup[] = [];
  const refusals = [...refused];
  for (const directory of backups) {
    if (!toVerify.includes(directory)) {
      usable.push(directory);
      continue;
    }
    const proof = proofCache.get(cacheKey(directory)) ?? (await prove({ signal }, directory));
    proofCache.set(cacheKey(directory), proof);
    if (proof.kind === "invalid")
      refusals.push(`${directory.backup.path} (${directory.backup.stream}): ${proof.reason}`);
    else usable.push(proof.directory);
  }
  return { backups: usable, inRepository, refused: refusals };
}

const cacheKey = ({ stored, backup }: DirectoryBackup): string =>
  `${stored.archive} ${stored.archiveBytes} ${backup.takenAt} ${backup.account}`;

/** False only if the stream exists, and every stream of that name has a leader and has reached the backup's end. */
function mayBeNeeded({ backup, stored }: DirectoryBackup, { accounts }: Probe): boolean {
  const backupTrace = { ...backup, firstSeq: 0, lastTime: String(stored.state?.last_ts ?? backup.takenAt) };
  const streams = accounts.flatMap((account) => account.streams).filter(({ name }) => name === backup.stream);
  const areAllIntact = streams.every(({ leader, state }) => {
    const counters = knownOr(state, null);
    if (knownOr(leader, null) === null || reusesSequences(counters, backupTrace)) return false;
    return (counters?.lastSeq ?? 0) >= Math.max(backup.lastSeq, 1);
  });
  return streams.length === 0 || !areAllIntact;
}

async function prove({ signal }: Context, directory: DirectoryBackup): Promise<Proof> {
  try {
    await using archive = await openArchive(directory.stored);
    const { facts } = await proveArchive(archive.stored, { signal });
    return { kind: "proven", directory: provenBy(directory, facts, archive.stored.config) };
  } catch (error) {
    signal?.throwIfAborted();
    return { kind: "invalid", reason: asRelightError(error).message };
  }
}
