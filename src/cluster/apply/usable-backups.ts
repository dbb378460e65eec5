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
  /** Why each of the others does not count, for a person. */
  readonly refused: readonly string[];
}

/**
 * The backups that a plan for this cluster can rely on. Reads the archives that have no proof yet and may be needed;
 * each is read once in the life of the process. Throws CANCELLED.
 */
export async function usableBackups(
  found: FoundBackups,
  probe: Probe,
  options: ProveBackupsOptions = {},
): Promise<UsableBackups> {
  return selectForCluster(await proveBackups(found, probe, options), probe);
}

/**
 * Selects the backups that this plan can use, and gives the reasons against the others. A stream of the same name on
 * another cluster is a different stream, and a backup that no server here can restore does not count. Pure.
 */
export function selectForCluster(
  { backups, refused, inRepository = [] }: FoundBackups,
  { servers, takenAt }: Probe,
): UsableBackups {
  const here = servers.flatMap(({ cluster }) => (typeof cluster === "string" ? [cluster] : []));
  const versions = new Map<string, ServerVersion>();
  for (const { version, answers } of servers) {
    const parsed = answers === true && isKnown(version) ? parseServerVersion(version) : undefined;
    if (parsed) versions.set(parsed.text, parsed);
  }
  const whyNot = ({ cluster, stored, facts }: DirectoryBackup): string | null => {
    // Only the content of a manifest is looked at.
    const manifest = stored.manifest ?? (facts && ({ content: facts } as Manifest));
    if (cluster !== null && here.length > 0 && !here.includes(cluster))
      return `the backup belongs to cluster ${cluster}`;
    for (const version of versions.values()) {
      const refusal = neverRestorable({ ...stored, manifest }, version, Date.parse(takenAt));
      if (refusal) return `the backup cannot be restored on this cluster: ${refusal.text}`;
    }
    return null;
  };
  const isDomainKnown = servers.some(({ domain }) => isKnown(domain));
  const ofDomain = inRepository.filter(({ entry }) => {
    const { domain } = splitIdentity(entry.account);
    return !isDomainKnown || servers.some((server) => server.domain === domain);
  });
  const judged = backups.map((one) => ({ ...one, why: whyNot(one) }));
  return {
    backups: [...judged.filter(({ why }) => why === null), ...ofDomain].map(({ backup }) => backup),
    refused: [
      ...refused,
      ...judged.flatMap(({ backup, why }) => (why === null ? [] : [`${backup.path} (${backup.stream}): ${why}`])),
    ],
  };
}
