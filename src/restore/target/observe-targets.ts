import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { clusterResponds } from "../../jetstream/cluster-responds.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { restoreName } from "../plan/plan-config.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import type { ResolvedTarget } from "../plan/stream-address.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { requireTargetAccount } from "./check-account.ts";
import { homeClusterOf, resolveTarget, type StreamToResolve } from "./resolve-target.ts";

const concurrency = 16;

/** Compares the account of each backup with the one that the server reports. Throws ACCOUNT_MISMATCH. */
export async function checkTargetAccounts(job: RestoreJob, sources: readonly BackupSource[]): Promise<void> {
  const { accountChoice = "default" } = job.options;
  const changesStreams = job.choices.ifExists === "merge" || job.choices.ifExists === "replace";
  const stored = sources.filter((source) => source instanceof RepositorySource);
  const repositoryByAccount = new Map(stored.map(({ state, repository }) => [state.entry.account, repository]));
  for (const [source, repository] of repositoryByAccount) {
    const connected = await job.log.account();
    await requireTargetAccount(repository, {
      source: job.choices.missed?.owner ?? source,
      connected,
      logins: job.session.logins,
      accountChoice,
      changesStreams,
    });
  }
}

/** Reads the inputs of {@link resolveTarget}. Returns the targets by the names that the streams get. Throws CANCELLED. */
export async function resolveTargets(
  job: RestoreJob,
  sources: readonly BackupSource[],
  observed: RestoreTarget,
): Promise<Map<string, ResolvedTarget>> {
  const { api } = job.session;
  const inspected = await Array.fromAsync(readAhead(sources, concurrency, (source) => inspect(job, source, observed)));
  // A merge has several backups of a stream, oldest first. The newest one counts.
  const newestByName = new Map<string, StreamToResolve>();
  for (const stream of inspected) if (stream) newestByName.set(stream.name, stream);
  const streams = [...newestByName.values()];
  const identity = await job.log.account();
  const defaultCluster = observed.clustered ? connectedCluster(api.info, identity) : undefined;
  const clusters = await availableClusters(api, observed, streams, defaultCluster);
  const site = (job.options.repository ?? job.options.recordIn)?.site?.name ?? streams[0]?.origin?.site;
  const destination = { site, identity, defaultCluster, clusters };
  return new Map(streams.map((stream) => [stream.name, resolveTarget(stream, destination, job.choices)]));
}

/** Undefined for an unreadable backup without a name. Planning reports the damage. */
async function inspect(
  { choices, context }: RestoreJob,
  source: BackupSource,
  observed: RestoreTarget,
): Promise<StreamToResolve | undefined> {
  const needsDescription = observed.clustered || source.stream === "";
  const backup = needsDescription ? await source.describe(context.signal).catch(ignoreUnlessCancelled) : undefined;
  const original = source.stream || backup?.config.name;
  if (original === undefined) return undefined;
  const name = restoreName(choices.config?.name ?? original, observed, choices);
  const origin =
    source instanceof RepositorySource
      ? { site: source.repository.site?.name, identity: source.state.entry.account, stream: original }
      : undefined;
  const live = targetStreams(observed).byName.get(name);
  return { name, live, config: backup?.config, backupCluster: backup?.cluster, origin };
}

/** The cluster of the connected server says nothing about the streams of another domain. Pure. */
export function connectedCluster(info: JetStreamApi["info"], identity: string): string | undefined {
  const connectedDomain = (info as { readonly domain?: string } | undefined)?.domain ?? null;
  return connectedDomain === splitIdentity(identity).domain ? info?.cluster : undefined;
}

async function availableClusters(
  api: JetStreamApi,
  observed: RestoreTarget,
  streams: readonly StreamToResolve[],
  defaultCluster: string | undefined,
): Promise<ReadonlySet<string>> {
  if (observed.clusters) return observed.clusters;
  if (defaultCluster === undefined) return new Set();
  const withLeaders = observed.streams.flatMap(({ cluster }) => (cluster?.leader && cluster.name) || []);
  const clusters = new Set([defaultCluster, ...withLeaders]);
  const homes = new Set(streams.flatMap((stream) => homeClusterOf(stream) ?? []));
  const addIfAvailable = async (name: string): Promise<void> => {
    if (!clusters.has(name) && (await clusterResponds(api, name))) clusters.add(name);
  };
  await Promise.all([...homes].map(addIfAvailable));
  return clusters;
}
