import type { SessionsByIdentity } from "../../jetstream/accounts/sessions-by-identity.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import type { ResolvedTarget } from "../plan/stream-address.ts";
import { findEarlierOrigins, type PossibleOrigin } from "./earlier-origins.ts";
import { findRelatives } from "./find-relatives.ts";
import { resolveTargets } from "./observe-targets.ts";

export interface LocateRequest {
  readonly sources: readonly BackupSource[];
  readonly observed: RestoreTarget;
  /** Set if the caller has found the relatives in other accounts and domains, as a site restore and a recovery do. */
  readonly elsewhere: Elsewhere | undefined;
  readonly otherAccounts: SessionsByIdentity;
}

export interface LocatedStreams {
  /** By the names that the streams get. */
  readonly resolved: ReadonlyMap<string, ResolvedTarget>;
  readonly elsewhere: Elsewhere | undefined;
}

/**
 * Resolves the target of each stream, and finds its relatives outside of this restore: its origins (the streams that
 * it mirrors or sources) and its copies (the streams that mirror or source it). Origins that earlier commands have
 * restored are added to `job.restored`. Throws CANCELLED, and the store's errors.
 */
export async function locateStreams(job: RestoreJob, request: LocateRequest): Promise<LocatedStreams> {
  const targets = await resolveTargets(job, request.sources, request.observed);
  const names = new Set(targets.keys());
  const relatives = request.elsewhere ? undefined : await findRelatives(job, names, request.otherAccounts);
  if (!request.elsewhere) await noteEarlierOrigins(job, request, names, relatives?.origins ?? []);
  const elsewhere = request.elsewhere ?? relatives;
  for (const [name, target] of targets)
    targets.set(name, { ...target, warnings: [...target.warnings, ...(elsewhere?.warnings.get(name) ?? [])] });
  return { resolved: targets, elsewhere };
}

/** Lets restored copies resume from origins that an earlier command has restored: see {@link findEarlierOrigins}. */
async function noteEarlierOrigins(
  job: RestoreJob,
  { sources, observed }: LocateRequest,
  names: ReadonlySet<string>,
  externalOrigins: readonly PossibleOrigin[],
): Promise<void> {
  const { repository } = job.options;
  const account = await job.log.account();
  const localOrigins = observed.streams
    .filter(({ config }) => !names.has(config.name))
    .map((info) => ({
      key: keyOf({ account, stream: info.config.name }),
      nameInHeaders: info.config.name,
      readLive: async () => info,
    }));
  const origins = [...localOrigins, ...externalOrigins];
  const [oldestBackup] = sources
    .flatMap((source) => (source instanceof RepositorySource ? source.state.entry.takenAt : []))
    .sort();
  if (!repository || !oldestBackup || origins.length === 0) return;
  if (!versionRules(observed.version).remembersOrigins) return;
  const restores = (await readRestores(repository).catch(unlessUnreadable)) ?? [];
  for (const [name, lastSequence] of await findEarlierOrigins(origins, restores, oldestBackup))
    if (!job.restored.has(name)) job.restored.set(name, lastSequence);
}
