import { ignoring, RelightError } from "../../errors.ts";
import { AccountNames } from "../../jetstream/accounts/account-names.ts";
import type { Site, SiteAccount, SiteServer, SiteSurvey } from "../../jetstream/accounts/site.ts";
import { currentDate } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { streamMeant } from "../../text/bucket-names.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { type StreamEntry, snapshotId, timeOf } from "../snapshots/snapshot.ts";
import { listOwn } from "../store/object-names.ts";
import { continueSite, type RecordedAccount, type RecordedSite } from "./continue-site.ts";

export type { RecordedAccount, RecordedSite } from "./continue-site.ts";

/** The site as the system account saw it, from `time` until the next record. See docs/design/site-records.md. */
export interface SiteRecord extends RecordedSite {
  readonly id: string;
  readonly time: Date;
}

export const sitePrefix = "sites/";

type Sites = Pick<Catalogue, "store" | "readNote" | "writeNote">;

/** One object. The record is the parts of `bases`, in order, and then its own. A null removes a part. */
export interface StoredSite {
  readonly format: "relight-site";
  readonly formatVersion: 1;
  readonly bases: readonly string[];
  readonly parts: Readonly<Record<string, unknown>>;
}

/** The ids of all records, oldest first. */
export async function listSiteRecords({ store }: Pick<Sites, "store">): Promise<readonly string[]> {
  return (await listOwn(store, sitePrefix)).map(({ name }) => name.slice(sitePrefix.length)).sort();
}

/** The record of a moment. Before the first record it is that one, which is the best that is known. Pure. */
export const siteRecordAt = (ids: readonly string[], at: Date | undefined): string | undefined =>
  ids.findLast((id) => at === undefined || (timeOf(id) as Date) <= at) ?? ids[0];

/**
 * Reads the newest record, that of a moment, or that with the `id` which a snapshot has in `siteRecord`. Undefined if
 * no backup of all accounts was made. Throws OBJECT_MISSING, REPOSITORY_DAMAGED.
 */
export async function readSiteRecord(
  repository: Sites,
  wanted: { readonly at?: Date | undefined; readonly id?: string | undefined } = {},
): Promise<SiteRecord | undefined> {
  const id = wanted.id ?? siteRecordAt(await listSiteRecords(repository), wanted.at);
  return id === undefined ? undefined : recordOf(id, partsOf(await readLayers(repository, id)));
}

/** The names of all accounts that the repository knows. Without a readable record, they keep their keys. */
export async function readAccountNames(repository: Sites): Promise<AccountNames> {
  const record = await readableRecord(repository).catch(ignoring());
  return record ? new AccountNames(record.accounts) : AccountNames.none;
}

/**
 * Puts keys in the place of the accounts' names in "APP/ORDERS", and streams in the place of buckets. `among`: the streams
 * that can be meant. Default: those that the site had at the last backup. Throws USAGE for a name of several accounts.
 */
export async function withAccountKeys(
  repository: Sites,
  streams: readonly string[],
  among?: Iterable<Pick<StreamEntry, "account" | "stream">>,
): Promise<readonly string[]> {
  const known = among && [...among];
  const meant = known ? streams.map((name) => streamMeant(name, known)) : streams;
  if (!meant.some((name) => name.includes("/"))) return meant;
  const names = await readAccountNames(repository);
  return (known ? names.among(known) : names).streamsOf(meant);
}

/** What {@link writeSiteRecord} would record. */
export async function nextSite(repository: Sites, survey: SiteSurvey): Promise<RecordedSite> {
  return continueSite(survey, await readableRecord(repository), currentDate());
}

async function readableRecord(repository: Sites): Promise<SiteRecord | undefined> {
  const layers = await newestReadable(repository, await listSiteRecords(repository));
  const newest = layers.at(-1)?.id;
  return newest === undefined ? undefined : recordOf(newest, partsOf(layers));
}

/** A record with more objects than this is written as the first of them and one more. */
const maxLayers = 16;

/** Stores what differs from the newest readable record, and returns the record that now holds. Throws the store's errors. */
export async function writeSiteRecord(repository: Sites, survey: SiteSurvey, now: Date): Promise<SiteRecord> {
  const ids = await listSiteRecords(repository);
  const layers = await newestReadable(repository, ids);
  const newest = layers.at(-1)?.id;
  const before = partsOf(layers);
  const parts = partsIn(continueSite(survey, newest === undefined ? undefined : recordOf(newest, before), now));
  const isSame = Object.keys(changes(before, parts)).length === 0;
  if (isSame && newest !== undefined && newest === ids.at(-1)) return recordOf(newest, before);
  const bases = layers.length < maxLayers ? layers : layers.slice(0, 1);
  // Names give the order, so a record's name follows the last one even if the clock has gone back.
  const id = snapshotId(new Date(Math.max(now.getTime(), Number(timeOf(ids.at(-1) ?? "") ?? 0) + 1)));
  const stored: StoredSite = {
    format: "relight-site",
    formatVersion: 1,
    bases: bases.map((layer) => layer.id),
    parts: changes(partsOf(bases), parts),
  };
  await repository.writeNote(`${sitePrefix}${id}`, stored);
  return recordOf(id, parts);
}

interface Layer extends Pick<StoredSite, "parts"> {
  readonly id: string;
}

/** Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
export async function readStoredSite(repository: Sites, id: string): Promise<StoredSite> {
  const stored = (await repository.readNote(`${sitePrefix}${id}`)) as StoredSite;
  if (stored.formatVersion === 1) return stored;
  throw new RelightError(
    "REPOSITORY_DAMAGED",
    `${sitePrefix}${id} has unsupported format version ${stored.formatVersion}`,
    {
      hint: "Upgrade Relight.",
    },
  );
}

async function readLayers(repository: Sites, id: string): Promise<readonly Layer[]> {
  const { bases, parts } = await readStoredSite(repository, id);
  const read = async (base: string): Promise<Layer> => ({ ...(await readStoredSite(repository, base)), id: base });
  return [...(await Array.fromAsync(readAhead(bases, 8, read))), { id, parts }];
}

/** Damage must not stop backups. What only a damaged record had is stored again. */
async function newestReadable(repository: Sites, ids: readonly string[]): Promise<readonly Layer[]> {
  for (const id of ids.slice(-2 * maxLayers).reverse()) {
    try {
      return await readLayers(repository, id);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  }
  return [];
}

type Parts = ReadonlyMap<string, unknown>;

function partsOf(layers: readonly Layer[]): Parts {
  const parts = new Map(layers.flatMap((layer) => Object.entries(layer.parts)));
  return new Map([...parts].filter(([, value]) => value !== null).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function changes(before: Parts, after: Parts): StoredSite["parts"] {
  const differs = (key: string): boolean => JSON.stringify(before.get(key)) !== JSON.stringify(after.get(key));
  const keys = [...new Set([...before.keys(), ...after.keys()])];
  return Object.fromEntries(keys.filter(differs).map((key) => [key, after.get(key) ?? null]));
}

/** Streams have a part of their own, so that a new stream does not store the JWT again. */
function partsIn({ operators, systemAccount, servers, accounts }: RecordedSite): Parts {
  return new Map<string, unknown>([
    ["site", { operators, systemAccount }],
    ...servers.map((server) => [`server/${server.name}`, server] as const),
    ...accounts.flatMap(({ id, name, jwt, vanishedAt, domains }) => [
      [`account/${id}`, { id, name, jwt, vanishedAt }] as const,
      [`streams/${id}`, domains] as const,
    ]),
  ]);
}

function recordOf(id: string, parts: Parts): SiteRecord {
  const all = <Part>(kind: string): Part[] =>
    [...parts].flatMap(([key, value]) => (key.startsWith(`${kind}/`) ? [value as Part] : []));
  return {
    ...(parts.get("site") as Pick<Site, "operators" | "systemAccount">),
    id,
    time: timeOf(id) as Date,
    servers: all<SiteServer>("server"),
    accounts: all<Omit<RecordedAccount, "domains">>("account").map((account) => {
      return { ...account, domains: parts.get(`streams/${account.id}`) as SiteAccount["domains"] };
    }),
  };
}
