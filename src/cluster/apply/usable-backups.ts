import type { Manifest } from "../../formats/directory/manifest.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import { neverRestorable } from "../../restore/plan/never-restorable.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import type { DirectoryBackup, FoundBackups } from "./find-backups.ts";
import { type ProveBackupsOptions, proveBackups } from "./prove-backups.ts";

export interface UsableBackups {
  readonly backups: readonly UsableBackup[];
  /** Why each of the others cannot be used. */
  readonly refused: readonly string[];
}

/**
 * The backups that a plan for this cluster can rely on. Reads the archives that have no proof yet and may be needed;
 * each is read once in the life of the process. Throws CANCELLED.
 */
export async function usableBackups(
  candidates: FoundBackups,
  probe: Probe,
  options: ProveBackupsOptions = {},
): Promise<UsableBackups> {
  return selectForCluster(await proveBackups(candidates, probe, options), probe);
}

/**
 * Selects the backups that this plan can use, and gives the reasons against the others. A stream of the same name on
 * another cluster is a different stream, and a backup that no server here can restore does not count. Pure.
 */
export function selectForCluster({ backups, refused, inRepository = [] }: FoundBackups, probe: Probe): UsableBackups {
  const usable: UsableBackup[] = [];
  const refusals = [...refused];
  const versions = runningVersions(probe);
  for (const directory of backups) {
    const { backup } = directory;
    const reason = findIncompatibility(directory, probe, versions);
    if (reason === null) usable.push(backup);
    else refusals.push(`${backup.path} (${backup.stream}): ${reason}`);
  }
  const isDomainKnown = probe.servers.some(({ domain }) => isKnown(domain));
  for (const { entry, backup } of inRepository) {
    const { domain } = splitIdentity(entry.account);
    if (!isDomainKnown || probe.servers.some((server) => server.domain === domain)) usable.push(backup);
  }
  return { backups: usable, refused: refusals };
}

/** The distinct versions of the servers that respond. */
function runningVersions({ servers }: Probe): readonly ServerVersion[] {
  const versions = new Map<string, ServerVersion>();
  for (const { version, answers } of servers) {
    const parsed = answers === true && isKnown(version) ? parseServerVersion(version) : undefined;
    if (parsed) versions.set(parsed.text, parsed);
  }
  return [...versions.values()];
}

function findIncompatibility(
  { cluster, stored, facts }: DirectoryBackup,
  { servers, takenAt }: Probe,
  versions: readonly ServerVersion[],
): string | null {
  const clusterNames = servers.flatMap((server) => (typeof server.cluster === "string" ? [server.cluster] : []));
  const isForeign = cluster !== null && clusterNames.length > 0 && !clusterNames.includes(cluster);
  if (isForeign) return `the backup belongs to cluster ${cluster}`;
  // `neverRestorable` reads only the `content` of a manifest.
  const manifest = stored.manifest ?? (facts && ({ content: facts } as Manifest));
  for (const version of versions) {
    const refusal = neverRestorable({ ...stored, manifest }, version, Date.parse(takenAt));
    if (refusal) return `the backup cannot be restored on this cluster: ${refusal.text}`;
  }
  return null;
}
