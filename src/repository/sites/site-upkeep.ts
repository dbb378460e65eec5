import { ignoring, type RelightError } from "../../errors.ts";
import { logBegins } from "../log/log-names.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isDamage, isUnreadable } from "../snapshots/latest-entries.ts";
import { timeOf } from "../snapshots/snapshot.ts";
import { listSiteRecords, readStoredSite, sitePrefix, siteRecordAt } from "./site-records.ts";

/**
 * The site records that no snapshot and no followed moment needs. `named`: those that snapshots name. A record that
 * held within `graceMs` stays, because a running backup may build on it. If a needed one cannot be read, none is spare.
 */
export async function spareSiteRecords(
  repository: Catalogue,
  { named, now, graceMs }: { readonly named: ReadonlySet<string>; readonly now: Date; readonly graceMs: number },
): Promise<readonly string[]> {
  const ids = await listSiteRecords(repository);
  if (ids.length < 2) return [];
  const since = new Date(Math.min(now.getTime() - graceMs, (await logBegins(repository.store)) ?? Number(now)));
  // Other runs, and those of older versions, name no record. They need the one of their time.
  const times = [since, ...(await repository.snapshots()).map(({ time }) => time)];
  const needed = new Set([
    ...named,
    ...times.flatMap((time) => siteRecordAt(ids, time) ?? []),
    ...ids.filter((id) => id === ids.at(-1) || (timeOf(id) as Date) >= since),
  ]);
  try {
    for (const id of ids.filter((one) => needed.has(one))) {
      for (const base of (await readStoredSite(repository, id)).bases) needed.add(base);
    }
  } catch (error) {
    if (isUnreadable(error)) return [];
    throw error;
  }
  return ids.filter((id) => !needed.has(id)).map((id) => `${sitePrefix}${id}`);
}

/** Reads every site record, and reports those that are damaged, or missing although `named` or a record needs them. */
export async function verifySiteRecords(
  repository: Catalogue,
  named: ReadonlySet<string>,
  report: (object: string, error: unknown) => void,
): Promise<void> {
  const listed = await listSiteRecords(repository);
  const needed = new Set([...named, ...listed.slice(-1)]);
  for (const id of new Set([...needed, ...listed.toReversed()])) await check(id);

  async function check(id: string): Promise<void> {
    try {
      const { bases } = await readStoredSite(repository, id);
      for (const base of needed.has(id) ? bases : []) {
        if (!listed.includes(base)) await readStoredSite(repository, base).catch((error) => missing(base, error));
      }
    } catch (error) {
      // A prune may have deleted one that nothing needs.
      if (needed.has(id) || (await repository.store.list(`${sitePrefix}${id}`)).length > 0) missing(id, error);
    }
  }
  function missing(id: string, error: unknown): void {
    report(`${sitePrefix}${id}`, error);
  }
}

/**
 * Gives the target the records of these snapshots or moments, under the same ids. Throws
 * the errors of both stores. `onDamaged` gets each record that cannot be copied.
 */
export async function copySiteRecords(
  source: Catalogue,
  target: Catalogue,
  snapshots: readonly { readonly time: Date; readonly siteRecord?: string | undefined }[],
  onDamaged: (object: string, error: RelightError) => void,
): Promise<void> {
  const ids = await listSiteRecords(source);
  if (ids.length === 0) return;
  const there = new Set(await listSiteRecords(target));
  const copy = async (id: string): Promise<void> => {
    if (there.has(id)) return;
    const stored = await readStoredSite(source, id);
    for (const base of stored.bases) await copy(base);
    await target.writeNote(`${sitePrefix}${id}`, stored).catch(ignoring("OBJECT_EXISTS"));
    there.add(id);
  };
  for (const id of new Set(
    snapshots.flatMap(({ time, siteRecord }) => [siteRecord ?? [], siteRecordAt(ids, time) ?? []].flat()),
  )) {
    await copy(id).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      onDamaged(`${sitePrefix}${id}`, error);
    });
  }
}
