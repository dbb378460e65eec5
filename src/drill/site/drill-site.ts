import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { SiteAccess, type SiteAccessOptions } from "../../jetstream/accounts/site-access.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import { reportOf } from "../../maintenance/overview/facts.ts";
import { hasPassed, type RestoreDrillReport } from "../../maintenance/overview/restore-drill-report.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSiteRecord, type SiteRecord } from "../../repository/sites/site-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { type RestoreSiteOptions, restoreSite } from "../../restore/site/restore-site.ts";
import { lackingBackups, type SiteBackup, selectSite } from "../../restore/site/select-site.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { prepareRestoreDrill, type RestoreDrillOptions, reportDrill, runDrill } from "../restore/drill-restore.ts";
import { DrilledBackup, type RestoredStream } from "../restore/drilled-backup.ts";
import { compareAll, siteDifferences, withFindings } from "./compare-drilled.ts";
import { type GivenKeys, makeDrillKeys, type SiteTrust } from "./drill-keys.ts";
import { planSiteDrill, streamsToDrill } from "./plan-site-drill.ts";
import { drillReplicas, siteLayout } from "./site-layout.ts";
import { SiteServers } from "./site-servers.ts";

export interface SiteDrillOptions extends RestoreDrillOptions {
  readonly keys: GivenKeys;
}

/**
 * Proves that a whole site restores. It starts servers on loopback that know only the operator and the system account,
 * and runs the real restore on them. Then it kills and restarts them, and compares every message and consumer with the
 * repository, which keeps the report.
 *
 * Throws what `drillRestore` throws, USAGE if no backup of all accounts was made, and AUTH_FAILED if the given user of
 * the system account is refused.
 */
export async function drillSite(repository: Repository, options: SiteDrillOptions): Promise<RestoreDrillReport> {
  const report = await reportDrill(repository, options, async () => {
    const site = await readSiteRecord(repository);
    if (site === undefined) {
      throw new RelightError("USAGE", "cannot test a site restore: the repository has no backup of all accounts", {
        hint: `Create a backup with ${Flag.allAccounts} first, or omit the flag to test only the streams.`,
      });
    }
    const selected = await selectSite(repository, options);
    if (selected.expired) options.onExpired?.(selected.expired);
    const backup = { ...selected, neverBackedUp: await lackingBackups(repository, selected) };
    const { id = "", jwt = null } = site.accounts.find((one) => one.id === site.systemAccount) ?? {};
    if (site.operators.length === 0 || jwt === null) return await withoutOperator(repository, backup, options);
    const trust = { operators: site.operators, system: { id, jwt }, accounts: backup.accounts };
    return await runSiteDrill(repository, { site, backup, trust }, options);
  });
  const [failure] = report.site?.differences ?? [];
  if (report.site?.accounts && (report.passed || failure !== undefined) && options.streams.length === 0) {
    const ofStreams = report.streams.reduce((sum, { restoreSeconds }) => sum + restoreSeconds, 0);
    const beyondStreamsMs = Math.round(Math.max(0, report.seconds.restore - ofStreams) * 1_000);
    await ifWritable(reportOf(repository, "drill-site", { beyondStreamsMs, failure }));
  }
  return report;
}

/** No server tells the users, limits and imports of a configuration file, so only the streams can be drilled. */
async function withoutOperator(
  repository: Repository,
  backup: SiteBackup,
  options: SiteDrillOptions,
): Promise<RestoreDrillReport> {
  const report = await runDrill(repository, options);
  const differences = siteDifferences(backup, undefined, options.shard);
  const unproven = [
    "whether users, limits and imports can be restored (they are defined in the server configuration files)",
  ];
  return { ...report, passed: hasPassed(report.streams, differences), site: { accounts: 0, differences, unproven } };
}

interface StoredSite {
  readonly site: SiteRecord;
  readonly backup: SiteBackup;
  readonly trust: SiteTrust;
}

async function runSiteDrill(
  repository: Repository,
  { site, backup, trust }: StoredSite,
  options: SiteDrillOptions,
): Promise<RestoreDrillReport> {
  const { tool, signal, shard, onEvent, liftMaxAge = false } = options;
  const sinceBegin = stopwatch(options);
  const planned = await streamsToDrill(repository, backup, shard);
  const replicasOf = drillReplicas(site);
  const { found } = await prepareRestoreDrill(
    planned,
    (version, room) => [planSiteDrill(planned, replicasOf, version, room)],
    options,
  );
  const layout = siteLayout(
    site,
    planned.map(({ record }) => record),
  );
  await using files = await scratchDirectory();
  const keys = await makeDrillKeys(trust, layout, options.keys, files.path);
  await using servers = await SiteServers.start(layout, { ...keys, binary: found.path });
  await using access = await connect(options, keys.accessTo(servers.url));
  await servers.awaitLeaves(options, access.system);
  const start = sinceBegin();
  onEvent?.({ kind: "started", version: found.version, servers: servers.count });

  const sinceRestore = stopwatch(options);
  const common = { version: parseServerVersion(found.version) as ServerVersion, liftMaxAge };
  const backups = new Map(
    planned.map((one) => [keyOf(one.record), new DrilledBackup(one, { ...common, replicas: replicasOf(one.record) })]),
  );
  const restored = new Map<string, RestoredStream>();
  const restoreOptions: RestoreSiteOptions = {
    repository,
    tool,
    signal,
    choices: { ifExists: "fail", whatFits: true, accountMap: [...keys.standIns], liftInactiveThreshold: true },
    isRecorded: false,
    backup: { ...backup, accounts: keys.accounts, states: planned.map(({ state }) => state), others: [] },
    wrap: (source, { entry }) => backups.get(keyOf(entry))?.wrap(source) ?? source,
    onResult: ({ key, messages, error, detail }) => {
      const seconds = detail?.status === "restored" ? detail.done.seconds : 0;
      const one = backups.get(key)?.restored(detail ?? { error: error ?? "the stream was skipped" }, seconds);
      if (one && isInShard(one.planned.record, shard)) restored.set(key, one);
      if (!error) onEvent?.({ kind: "restored", stream: key, messages, seconds });
    },
  };
  const result = await restoreSite(access, restoreOptions);
  throwIfCancelled(options);
  const restore = sinceRestore();

  const sinceComparison = stopwatch(options);
  const all = withFindings(restored, result, new Set(keys.standIns.keys()));
  const isInMemory = ({ planned: { record } }: RestoredStream): boolean => record.config.storage === "memory";
  // Streams in memory do not outlive the kill.
  const streams = await compareAll(access, restoreOptions, all.filter(isInMemory));
  // A connection that reconnects would log in with whoever has bound the port of a killed server.
  await access[Symbol.asyncDispose]();
  const sinceKill = stopwatch(options);
  await servers.crash();
  const restart = sinceKill();
  await using accessAfterCrash = await connect(options, keys.accessTo(servers.url));
  await servers.awaitLeaves(options, accessAfterCrash.system);
  onEvent?.({ kind: "restarted", seconds: restart });
  streams.push(
    ...(await compareAll(
      accessAfterCrash,
      restoreOptions,
      all.filter((one) => !isInMemory(one)),
    )),
  );
  for (const one of streams) onEvent?.({ kind: "compared", comparison: { ...one, stream: keyOf(one) } });
  const differences = siteDifferences(backup, result, shard);
  return {
    passed: hasPassed(streams, differences),
    snapshot: options.snapshot,
    serverVersion: found.version,
    streams,
    site: { accounts: result.pushed.length, differences, unproven: keys.unproven },
    seconds: { start, restore, restart, compare: sinceComparison() - restart, total: sinceBegin() },
  };
}

async function connect({ signal }: Context, options: SiteAccessOptions): Promise<SiteAccess> {
  return await SiteAccess.connect(options, signal).catch((error: unknown) => {
    if (!isRelightError(error, "AUTH_FAILED")) throw error;
    const message = "cannot start the restore: the test servers rejected the system account credentials";
    throw new RelightError("AUTH_FAILED", message, {
      cause: error,
      hint: "Check that the user belongs to this site, has not expired, and may connect from 127.0.0.1.",
    });
  });
}
