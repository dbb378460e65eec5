import type { BackupSource } from "../../source/backup-source.ts";
import type { Context } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { RestoreOptions, RestoreTarget } from "../plan/restore-plan.ts";
import { type Claim, quotaClaim, type SharedQuota, shareQuota } from "../plan/share-quota.ts";
import { uncompressedBytes } from "../plan/store-compression.ts";
import { targetStreams } from "../plan/target-streams.ts";

type Backups = readonly [stream: string, sources: readonly BackupSource[]];

/** {@link shareQuota} for merges. A stream whose backups cannot be read claims nothing, and fails in its own plan. */
export async function shareAmongMerges(
  target: RestoreTarget,
  byStream: ReadonlyMap<string, readonly BackupSource[]>,
  options: RestoreOptions & Context,
): Promise<SharedQuota<Backups>> {
  const { limits, tiers = {} } = target.account;
  const isLimited = limits.max_storage >= 0 || limits.max_memory >= 0 || Object.keys(tiers).length > 0;
  if (!isLimited && target.unreservedBytes === undefined) return { target, ordered: [...byStream] };
  const claim = async ([stream, sources]: Backups): Promise<readonly [string, Claim | undefined]> => {
    const backups = await Array.fromAsync(sources, (one) => one.describe(options.signal)).catch(() => []);
    const live = targetStreams(target).byName.get(stream);
    const config = live?.config ?? backups.at(-1)?.config;
    // The merged stream has at most the messages of all.
    const bytes = backups.reduce((sum, { facts }) => sum + uncompressedBytes(facts), live?.state.bytes ?? 0);
    return [stream, config && quotaClaim({ config, bytes }, options)];
  };
  const claims = new Map(await Array.fromAsync(readAhead([...byStream], 16, claim)));
  return shareQuota<Backups>(target, [...byStream], ([stream]) => claims.get(stream));
}
