import { asRelightError, ignoring } from "../../errors.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { accountIdentity, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import type { DrilledStream } from "../../maintenance/overview/restore-drill-report.ts";
import { isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import type { RestoreSiteOptions } from "../../restore/site/restore-site.ts";
import type { RestoredSite } from "../../restore/site/restored-site.ts";
import type { SiteBackup } from "../../restore/site/select-site.ts";
import { SiteRun } from "../../restore/site/site-run.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { until } from "../../system/until.ts";
import { notCompared } from "../read-stream.ts";
import { compareRestored } from "../restore/compare-restored.ts";
import type { RestoredStream } from "../restore/drilled-backup.ts";
import { backupTimeOf } from "../restore/planned-stream.ts";

/**
 * Adds to each stream what the restore's own comparison has found. `restored` is by key. `inFiles`: the accounts that
 * have stand-ins. Pure.
 */
export function withFindings(
  restored: ReadonlyMap<string, RestoredStream>,
  { plan, comparison }: RestoredSite,
  inFiles: ReadonlySet<string>,
): readonly RestoredStream[] {
  const differing = Map.groupBy(comparison?.differences ?? [], ({ about }) => about);
  const waiting = Map.groupBy(comparison?.waiting ?? [], ({ about }) => about);
  const textsOf = (found: typeof waiting, name: string): string[] => (found.get(name) ?? []).map(({ text }) => text);
  const accountOf = (key: string): string => splitIdentity(key.slice(0, key.lastIndexOf("/"))).account;
  // A stand-in has no way to other accounts.
  const isCutOff = (copy: string, origin: string): boolean =>
    copy !== origin && (inFiles.has(copy) || inFiles.has(origin));
  return plan.streams.flatMap(({ key, name, origins }) => {
    const one = restored.get(key);
    if (one === undefined) return [];
    const { mirror, sources } = one.planned.record.config;
    // An origin that no backup has is not in the drill, and one that has failed has its own result.
    const shouldReach =
      origins.length >= (mirror ? 1 : (sources?.length ?? 0)) &&
      !origins.some((origin) => restored.get(origin)?.error || isCutOff(accountOf(key), accountOf(origin)));
    const waits = textsOf(waiting, name);
    return {
      ...one,
      differences: [...(one.differences ?? []), ...textsOf(differing, name), ...(shouldReach ? waits : [])],
      notes: [...one.notes, ...(shouldReach ? [] : waits)],
    };
  });
}

/** Reads every message of the streams, as the users that restored them. Throws CANCELLED. */
export async function compareAll(
  access: SiteAccess,
  options: RestoreSiteOptions,
  restored: readonly RestoredStream[],
): Promise<DrilledStream[]> {
  const { backup } = options;
  const run = new SiteRun(access, options);
  for (const { id, jwt } of backup.accounts) if (jwt !== null) run.jwts.set(id, jwt);
  const targets = new Map(options.choices.accountMap);
  const streams: DrilledStream[] = [];
  for (const [account, own] of Map.groupBy(restored, ({ planned }) => planned.record.account)) {
    await using opened = new ResourceStack();
    const { account: id, domain } = splitIdentity(account);
    const isThere = own.some(({ error }) => !error);
    const session = isThere
      ? await run
          .openWhenReady(accountIdentity(targets.get(id) ?? id, domain), [])
          .then((one) => opened.use(one), asRelightError)
      : undefined;
    for (const one of own) {
      throwIfCancelled(options);
      const { stream, takenAt } = one.planned.record;
      if (session && !(session instanceof Error) && !one.error && mayBeClustered(session.api))
        await awaitElections(options, session, stream);
      const comparison =
        session === undefined || session instanceof Error
          ? notCompared(
              stream,
              one.error ? `restore failed: ${one.error.message}` : `failed to read the stream: ${session?.message}`,
            )
          : await compareRestored(options, session, one);
      streams.push({
        ...comparison,
        account,
        takenAt,
        backedUpAt: backupTimeOf(one.planned),
        restoreSeconds: one.seconds,
      });
    }
  }
  return streams;
}

/** After the kill, each stream and consumer of a cluster elects a leader. The comparison names those that do not. */
async function awaitElections(context: Context, { api }: Session, stream: string): Promise<void> {
  await until(context, timings.restart, async () => {
    const info = await api
      .request<StreamInfo>(`STREAM.INFO.${stream}`, undefined, { timeoutMs: 2_000 })
      .catch(ignoring());
    if (info && (info.config.num_replicas ?? 1) === 1) return true;
    const listed = info?.cluster?.leader ? await api.consumers(stream).catch(ignoring()) : undefined;
    return listed?.missing.length === 0;
  });
}

/** What would be missing after a real restore, and is not about a stream with a backup. Pure. */
export function siteDifferences(
  { accounts, neverBackedUp = [] }: SiteBackup,
  result: RestoredSite | undefined,
  shard: Shard | undefined,
): readonly string[] {
  const names = new AccountNames(accounts);
  const planned = result?.plan.accounts ?? [];
  const ofAccounts = new Set(planned.map(({ name }) => name));
  const isOwn = (key: string): boolean => {
    const slash = key.lastIndexOf("/");
    return isInShard({ account: key.slice(0, slash), stream: key.slice(slash + 1) }, shard);
  };
  const reasons = [
    ...planned.flatMap(({ name, refusal }) => (refusal ? [`account ${name}: ${refusal.text}`] : [])),
    ...(result?.failedAccounts ?? []).map(({ name, error }) => `account ${name}: ${error.message}`),
    ...(result?.comparison?.differences ?? []).flatMap(({ about, text }) =>
      ofAccounts.has(about) ? [`account ${about}: ${text}`] : [],
    ),
    ...neverBackedUp
      .filter(isOwn)
      .map((key) => `${names.inText(key)}: the stream exists on the site but has no backup`),
  ];
  return [...new Set(reasons)];
}
