import { basename, resolve } from "node:path";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import type { StreamJournal } from "../journal/stream-journal.ts";
import { withStreamUsage } from "../plan/account-limits.ts";
import { type Elsewhere, withCopiesElsewhere } from "../plan/external-copies.ts";
import { liveCopies } from "../plan/live-copies.ts";
import { withLiveContent } from "../plan/observe-live.ts";
import { restoreName } from "../plan/plan-config.ts";
import { type PreparedRestore, prepareRestore } from "../plan/prepare-restore.ts";
import { type VerifyOptions, verifyRestore } from "../plan/read-content.ts";
import type { RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { archiveContentBytes, quotaClaim, shareQuota } from "../plan/share-quota.ts";
import { leftoverOf, targetStreams } from "../plan/target-streams.ts";

export interface PlanJobOptions extends RestoreOptions, Pick<VerifyOptions, "signal" | "onEvent"> {
  readonly pending: PendingRestores;
  readonly journal?: StreamJournal | undefined;
  readonly elsewhere?: Elsewhere | undefined;
  /** Called for a backup that cannot be planned. The others are planned unless this throws. */
  readonly onFailure: (stream: string, error: unknown) => void;
}

/** Descriptions that are fetched at once. */
const ahead = 16;

/** Whether the name decides the restore, so that no message need be read. Pure. */
export const isNameTaken = ({ action, refusals }: RestorePlan): boolean =>
  action === "skip" || refusals.some(({ code }) => code === "exists" || code === "half-made");

/** Plans the restores of a run from their descriptions. All streams must fit into the account together. */
export async function planJob(
  api: JetStreamApi,
  sources: readonly BackupSource[],
  seen: RestoreTarget,
  options: PlanJobOptions,
): Promise<PreparedRestore[]> {
  const { pending, journal, signal, onFailure } = options;
  // Counts streams. V8 would let the heap of thousands grow to several times what it holds.
  const garbage = new GarbageNudge({ everyBytes: 200 });
  const describe = async (source: BackupSource) => {
    try {
      signal?.throwIfAborted();
      garbage.used(1);
      return [{ source, backup: await source.describe(signal) }];
    } catch (error) {
      onFailure(source.stream || basename(source.location), error);
      return [];
    }
  };
  const described = (await Array.fromAsync(readAhead(sources, ahead, describe))).flat();
  const { byName } = targetStreams(seen);
  const configs = described.map(({ backup }) => backup.config);
  const coming = configs.filter(({ name }) => options.ifExists === "replace" || !byName.has(name));
  const halfMade = pending.found.filter(({ state }) => state === "half-made").map(({ restore }) => restore);
  const { ordered, target: shared } = shareQuota(seen, described, ({ backup }) =>
    byName.has(options.as ?? backup.config.name)
      ? undefined
      : quotaClaim({ config: backup.config, bytes: archiveContentBytes(backup.facts) }, options),
  );
  let target: RestoreTarget = {
    ...shared,
    coming: new Map(coming.map((config) => [config.name, config])),
    halfMade: halfMade.map(({ stream }) => ({ name: stream, of: stream, kind: "half-made" })),
  };
  const optionsFor = ({ stream, location }: BackupSource): RestoreOptions => {
    const as = journal?.finished.get(stream);
    if (as !== undefined) return { ...options, ifExists: "skip", as };
    // "skip" only skips complete streams, so a safety backup replaces what a killed restore left.
    const isWayBack =
      options.ifExists === "skip" &&
      halfMade.some(({ before }) => before?.backup === (before?.snapshot ? location : resolve(location)));
    return isWayBack ? { ...options, ifExists: "replace" } : options;
  };
  const nameOf = ({ name }: StreamConfig): string => restoreName(options.config?.name ?? name, seen, options);
  const names = new Set(configs.map(nameOf).filter((name) => options.ifExists === "replace" || !byName.has(name)));
  const others = seen.streams.filter(({ config }) => !names.has(config.name));
  const own = await liveCopies(api, others, (name) => names.has(name), signal);
  const copies = withCopiesElsewhere(own, options.elsewhere);
  const planned: PreparedRestore[] = [];
  for (const { source, backup } of ordered) {
    try {
      const name = nameOf(backup.config);
      const existing = byName.get(name);
      const live = { copies: copies.get(name) ?? [], existing };
      let prepared = prepareRestore(source, backup, target, optionsFor(source), live);
      if (existing && prepared.plan.action === "replace") {
        prepared = await withLiveContent(api, prepared, existing, signal);
      }
      // Messages that have to be published may refuse the restore, and the stream then takes no room.
      const isPublished = prepared.plan.route === "by-message" && (prepared.backup.archive || !options.dryRun);
      if ((prepared.content.basis === "rough" || isPublished) && !isNameTaken(prepared.plan)) {
        prepared = await verifyRestore(prepared, options);
      }
      planned.push(prepared);
      garbage.used(1);
      const { plan, facts } = prepared;
      if (plan.action !== "create" && plan.action !== "replace") continue;
      // One stream must not take the room of another that is deleted already.
      const bytes = facts.bytes ?? facts.decodedBytes;
      const replaced = byName.get(plan.stream) ?? leftoverOf(target, plan.config);
      target = { ...target, account: withStreamUsage(target.account, plan.config, bytes, replaced) };
    } catch (error) {
      onFailure(source.stream || backup.config.name, error);
    }
  }
  return planned;
}
