import { basename, resolve } from "node:path";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { collectEvery } from "../../system/files/garbage-nudge.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { PendingRestore } from "../journal/pending/pending-restore.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import type { StreamJournal } from "../journal/stream-journal.ts";
import { withStreamUsage } from "../plan/account-limits.ts";
import { type Elsewhere, withCopiesElsewhere } from "../plan/external-copies.ts";
import { liveCopies } from "../plan/live-copies.ts";
import { localOriginOf, withMirrorAheadCheck } from "../plan/mirror-ahead.ts";
import { withLiveContent } from "../plan/observe-live.ts";
import { restoreName } from "../plan/plan-config.ts";
import { type PreparedRestore, prepareRestore } from "../plan/prepare-restore.ts";
import { type VerifyOptions, verifyRestore } from "../plan/read-content.ts";
import type { RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { quotaClaim, shareQuota } from "../plan/share-quota.ts";
import { uncompressedBytes } from "../plan/store-compression.ts";
import { leftoverOf, targetStreams } from "../plan/target-streams.ts";

export interface PlanJobOptions extends RestoreOptions, Pick<VerifyOptions, "signal" | "onEvent"> {
  readonly pending: PendingRestores;
  readonly journal?: StreamJournal | undefined;
  readonly elsewhere?: Elsewhere | undefined;
  /** Called for a backup that cannot be planned. The others are planned unless this throws. */
  readonly onFailure: (stream: string, error: unknown) => void;
}

interface DescribedBackup {
  readonly source: BackupSource;
  readonly backup: BackupDescription;
}

const describeConcurrency = 16;

/** Whether an existing stream causes the restore to be skipped or refused, so that no message has to be read. Pure. */
export const isNameTaken = ({ action, refusals }: RestorePlan): boolean =>
  action === "skip" || refusals.some(({ code }) => code === "exists" || code === "half-made");

/**
 * Plans the restore of each backup from its description. All streams must fit into the account together, so each plan
 * sees the usage of the plans before it.
 */
export async function planJob(
  api: JetStreamApi,
  sources: readonly BackupSource[],
  observed: RestoreTarget,
  options: PlanJobOptions,
): Promise<PreparedRestore[]> {
  const limitHeap = collectEvery(200);
  const described = await describeBackups(sources, options, limitHeap);
  const configs = described.map(({ backup }) => backup.config);
  const existingStreams = targetStreams(observed).byName;
  const willRestore = (name: string): boolean => options.ifExists === "replace" || !existingStreams.has(name);
  const targetName = ({ name }: StreamConfig): string => restoreName(options.config?.name ?? name, observed, options);
  const partialRestores = options.pending.found
    .filter(({ state }) => state !== "missing")
    .map(({ restore }) => restore);

  const quota = shareQuota(observed, described, ({ backup }) => {
    if (existingStreams.has(options.as ?? backup.config.name)) return undefined;
    return quotaClaim({ config: backup.config, bytes: uncompressedBytes(backup.facts) }, options);
  });
  let target: RestoreTarget = {
    ...quota.target,
    coming: new Map(configs.filter(({ name }) => willRestore(name)).map((config) => [config.name, config])),
    halfMade: partialRestores.map(({ stream }) => ({ name: stream, of: stream, kind: "half-made" })),
  };
  const copies = await findCopies(api, observed, new Set(configs.map(targetName).filter(willRestore)), options);

  const planned: PreparedRestore[] = [];
  for (const { source, backup } of quota.ordered) {
    try {
      const name = targetName(backup.config);
      const existing = existingStreams.get(name);
      const live = { copies: copies.get(name) ?? [], existing };
      let prepared = prepareRestore(source, backup, target, optionsFor(source, options, partialRestores), live);
      if (existing && prepared.plan.action === "replace") {
        prepared = await withLiveContent(api, prepared, existing, options.signal);
      }
      if (needsEarlyVerification(prepared, options)) prepared = await verifyRestore(prepared, options);
      const origin = localOriginOf(prepared.plan.config);
      const liveOrigin = origin === undefined || target.coming?.has(origin) ? undefined : existingStreams.get(origin);
      const isRenamed = name !== backup.config.name;
      const plan = withMirrorAheadCheck(prepared.plan, liveOrigin?.state.last_seq, target.version, { isRenamed });
      prepared = { ...prepared, plan };
      planned.push(prepared);
      limitHeap();
      target = withPlannedUsage(target, prepared, existingStreams.get(prepared.plan.stream));
    } catch (error) {
      options.onFailure(source.stream || backup.config.name, error);
    }
  }
  return planned;
}

/** Reports and omits the backups that cannot be read. */
async function describeBackups(
  sources: readonly BackupSource[],
  { signal, onFailure }: PlanJobOptions,
  limitHeap: () => void,
): Promise<DescribedBackup[]> {
  const describe = async (source: BackupSource): Promise<DescribedBackup[]> => {
    try {
      signal?.throwIfAborted();
      limitHeap();
      return [{ source, backup: await source.describe(signal) }];
    } catch (error) {
      onFailure(source.stream || basename(source.location), error);
      return [];
    }
  };
  return (await Array.fromAsync(readAhead(sources, describeConcurrency, describe))).flat();
}

/** By origin, the streams that mirror or source a restored stream and are not restored themselves. */
async function findCopies(
  api: JetStreamApi,
  observed: RestoreTarget,
  restoredNames: ReadonlySet<string>,
  { signal, elsewhere }: PlanJobOptions,
) {
  const otherStreams = observed.streams.filter(({ config }) => !restoredNames.has(config.name));
  const localCopies = await liveCopies(api, otherStreams, (name) => restoredNames.has(name), signal);
  return withCopiesElsewhere(localCopies, elsewhere);
}

/** Overrides `ifExists` for a stream that an interrupted run has worked on. */
function optionsFor(
  { stream, location }: BackupSource,
  options: PlanJobOptions,
  partialRestores: readonly PendingRestore[],
): RestoreOptions {
  const finishedAs = options.journal?.finished.get(stream);
  if (finishedAs !== undefined) return { ...options, ifExists: "skip", as: finishedAs };
  if (options.ifExists !== "skip") return options;
  // "skip" only skips complete streams. Restoring the safety backup of an interrupted replacement is a manual rollback.
  const isSafetyBackup = partialRestores.some(
    ({ before }) => before?.backup === (before?.snapshot ? location : resolve(location)),
  );
  return isSafetyBackup ? { ...options, ifExists: "replace" } : options;
}

/** Whether the backup must be read now, because its messages determine how much space the stream needs. */
function needsEarlyVerification({ plan, backup, content }: PreparedRestore, { dryRun }: PlanJobOptions): boolean {
  if (isNameTaken(plan)) return false;
  // The metadata does not show which messages pass the filters.
  if (content.basis === "rough") return true;
  // A message that cannot be republished causes a refusal. A dry run reads only local archives for this.
  return plan.route === "by-message" && (backup.archive !== undefined || !dryRun);
}

/** Reserves the stream's space, so that no other restore takes it after the old stream is deleted. */
function withPlannedUsage(
  target: RestoreTarget,
  { plan, facts }: PreparedRestore,
  existing: StreamInfo | undefined,
): RestoreTarget {
  if (plan.action !== "create" && plan.action !== "replace") return target;
  const bytes = facts.bytes ?? facts.decodedBytes;
  const replaced = existing ?? leftoverOf(target, plan.config);
  return { ...target, account: withStreamUsage(target.account, plan.config, bytes, replaced) };
}
