import { ignoring } from "../../errors.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import { readImports } from "../../jetstream/accounts/read-imports.ts";
import type { SessionsByIdentity } from "../../jetstream/accounts/sessions-by-identity.ts";
import { splitIdentity, streamsOfSite } from "../../jetstream/accounts/site.ts";
import type { StreamConfig, StreamSource } from "../../jetstream/api-types.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { readSiteRecord, type SiteRecord } from "../../repository/sites/site-records.ts";
import { keyOf, latestEntries, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Renumbering } from "../../source/merge/renumbering.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import type { Elsewhere } from "../plan/external-copies.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import type { PossibleOrigin } from "./earlier-origins.ts";
import { OriginFinder } from "./find-origins.ts";
import { type ExternalCopy, readExternalCopies, uncheckedCopyText } from "./read-external-copies.ts";

type StreamKey = Pick<StreamEntry, "account" | "stream">;

/** A mirror or source whose origin is in another account or domain. */
interface ExternalLink {
  readonly copy: StreamKey;
  readonly source: StreamSource;
}

interface ResolvedLink extends ExternalLink {
  /** The keys of the streams that may be its origin. */
  readonly origins: readonly string[];
}

export interface Relatives extends Elsewhere {
  /** The streams in other accounts and domains that the restored streams copy. */
  readonly origins: readonly PossibleOrigin[];
}

const concurrency = 16;

/**
 * Finds the mirrors, sources and origins that the restored streams have in other accounts and domains. The repository
 * says where they are, and the servers say how far they have got. Returns undefined if the site has one account and
 * domain. `names`: those that the restored streams get. Throws CANCELLED, and the store's errors.
 */
export async function findRelatives(
  job: RestoreJob,
  names: ReadonlySet<string>,
  sessions: SessionsByIdentity,
): Promise<Relatives | undefined> {
  const { repository, recordIn } = job.options;
  if (repository) return await findInRepository(job, repository, names, sessions);
  // The restore of a directory must work while the repository's store is down.
  return recordIn && (await findInRepository(job, recordIn, names, sessions).catch(ignoreUnlessCancelled));
}

async function findInRepository(
  job: RestoreJob,
  repository: Repository,
  names: ReadonlySet<string>,
  sessions: SessionsByIdentity,
): Promise<Relatives | undefined> {
  const account = await job.log.account();
  const [entries, site] = await Promise.all([
    latestEntries(repository).catch(unlessUnreadable),
    readSiteRecord(repository).catch(unlessUnreadable),
  ]);
  const backedUp = [...(entries?.values() ?? [])];
  const notBackedUp = streamsOf(site).filter((stream) => stream.account !== account && !entries?.has(keyOf(stream)));
  if (notBackedUp.length === 0 && backedUp.every((entry) => entry.account === account)) return undefined;

  const isRestored = (stream: StreamKey): boolean => stream.account === account && names.has(stream.stream);
  const relevant = backedUp.filter((entry) => entry.account !== account || isRestored(entry));
  const links = [...(await linksInBackups(repository, relevant)), ...(await linksOnServers(sessions, notBackedUp))];
  const restored = [...names].map((stream) => ({ account, stream }));
  const streams = [...new Map([...backedUp, ...notBackedUp, ...restored].map((one) => [keyOf(one), one])).values()];
  const wanted = links.filter(({ copy, source }) => isRestored(copy) || names.has(source.name));
  const resolved = await resolveLinks(job, wanted, streams, site);

  const toRestored = resolved.filter(
    ({ copy, source, origins }) => !isRestored(copy) && origins.includes(keyOf({ account, stream: source.name })),
  );
  const accountNames = new AccountNames(site?.accounts ?? []);
  const certain = toRestored.filter(({ origins }) => origins.length === 1);
  const found = await readExternalCopies(externalCopies(certain, accountNames, sessions), job.context.signal);
  const warnings = new Map(found.warnings);
  for (const { copy, source } of toRestored.filter(({ origins }) => origins.length > 1)) {
    const name = `${accountNames.nameOf(copy.account)}/${copy.stream}`;
    const warning = uncheckedCopyText(name, "system account credentials are required to identify the origin account");
    warnings.set(source.name, [...(warnings.get(source.name) ?? []), warning]);
  }
  const origins = resolved.filter(({ copy }) => isRestored(copy)).flatMap((link) => originOf(link, sessions) ?? []);
  return {
    copies: found.copies,
    warnings,
    origins,
    renumbered: await renumberedOrigins(repository, job.choices.ifExists === "merge" ? origins : []),
    // A restore into one account leaves the streams of other accounts in place.
    takeCopiesAway: async () => [],
    wasTakenAway: () => false,
  };
}

const streamsOf = (site: SiteRecord | undefined): StreamKey[] =>
  [...(site ? streamsOfSite(site) : [])].flatMap(([account, names]) => names.map((stream) => ({ account, stream })));

const linksOf = (copy: StreamKey, config: StreamConfig | undefined): ExternalLink[] =>
  (config ? configuredOrigins(config) : []).filter(({ external }) => external).map((source) => ({ copy, source }));

async function linksInBackups(repository: Repository, entries: readonly StreamEntry[]): Promise<ExternalLink[]> {
  const read = async (entry: StreamEntry): Promise<ExternalLink[]> =>
    linksOf(entry, (await repository.readRecord(entry.record).catch(unlessUnreadable))?.config);
  return (await Array.fromAsync(readAhead(entries, concurrency, read))).flat();
}

/** Mirrors are often excluded from backups, so only their servers have their configuration. */
async function linksOnServers(sessions: SessionsByIdentity, streams: readonly StreamKey[]): Promise<ExternalLink[]> {
  const read = async (stream: StreamKey): Promise<ExternalLink[]> => {
    const session = await sessions.open(stream.account).catch(ignoreUnlessCancelled);
    return linksOf(stream, (await session?.api.findStream(stream.stream).catch(ignoreUnlessCancelled))?.config);
  };
  return (await Array.fromAsync(readAhead(streams, concurrency, read))).flat();
}

/** Accounts in the servers' configuration have no JWT, so the servers are asked for their imports if that matters. */
async function resolveLinks(
  { session, context }: RestoreJob,
  links: readonly ExternalLink[],
  streams: readonly StreamKey[],
  site: SiteRecord | undefined,
): Promise<ResolvedLink[]> {
  const accounts = site?.accounts ?? [];
  const finder = new OriginFinder(accounts, streams);
  const resolved = links.map((link) => ({ ...link, origins: finder.find(link.copy, link.source) }));
  const unclear = resolved.filter(({ origins }) => origins.length > 1);
  if (unclear.length === 0) return resolved;
  await using system = await session.borrowSystem?.(context).catch(ignoreUnlessCancelled);
  if (system === undefined) return resolved;
  const link = { ...context, system: system.connection, timeoutMs: session.api.timeoutMs };
  const ids = new Set(unclear.map(({ copy }) => splitIdentity(copy.account).account));
  const imported = await Array.fromAsync(ids, async (id) => {
    return { id, jwt: null, imports: await readImports(link, id).catch(ignoring()) };
  });
  const informed = new OriginFinder([...accounts, ...imported], streams);
  return resolved.map((one) => {
    const origins = one.origins.length > 1 ? informed.find(one.copy, one.source) : [];
    return origins.length === 1 ? { ...one, origins } : one;
  });
}

function externalCopies(
  links: readonly ResolvedLink[],
  accountNames: AccountNames,
  sessions: SessionsByIdentity,
): ExternalCopy[] {
  return Array.from(Map.groupBy(links, ({ copy }) => keyOf(copy)).values(), (linksOfCopy) => {
    const { account, stream } = (linksOfCopy[0] as ResolvedLink).copy;
    const origins = new Set(linksOfCopy.map(({ source }) => originInHeaders(source)));
    return {
      accountName: accountNames.nameOf(account),
      stream,
      origins: [...new Set(linksOfCopy.map(({ source }) => source.name))],
      isOrigin: (source) => origins.has(originInHeaders(source)),
      open: async () => (await sessions.open(account)).api,
      openSession: () => sessions.open(account),
    };
  });
}

/** Undefined unless exactly one stream can be the origin. */
function originOf({ source, origins }: ResolvedLink, sessions: SessionsByIdentity): PossibleOrigin | undefined {
  const [key, other] = origins;
  if (key === undefined || other !== undefined) return undefined;
  const findLive = async () => (await sessions.open(key.slice(0, -source.name.length - 1))).api.findStream(source.name);
  return { key, nameInHeaders: originInHeaders(source), readLive: () => findLive().catch(ignoreUnlessCancelled) };
}

/** How the last merge of each origin has moved its messages. A copy that is merged later has to follow that. */
async function renumberedOrigins(
  repository: Repository,
  origins: readonly PossibleOrigin[],
): Promise<Map<string, Renumbering>> {
  const restores = origins.length > 0 ? await readRestores(repository) : [];
  const renumbered = new Map<string, Renumbering>();
  for (const { key, nameInHeaders } of origins) {
    const moved = restores.findLast((restore) => keyOf(restore) === key)?.renumbered;
    if (moved) renumbered.set(nameInHeaders, { ...moved, since: BigInt(moved.since) });
  }
  return renumbered;
}
