import { ignoring } from "../../errors.ts";
import { isLeaf, splitIdentity } from "../../jetstream/accounts/site.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores } from "../../repository/restores/restore-records.ts";
import { isDeletedAccount } from "../../repository/sites/continue-site.ts";
import type { RecordedAccount, RecordedSite } from "../../repository/sites/site-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { mayHaveLoss, type StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { dayMs } from "../../time/duration.ts";
import { newestTime } from "../../time/newest-time.ts";

type Entry = Pick<StreamEntry, "account" | "stream" | "takenAt" | "vanishedAt" | "beforeLosses">;

/** A stream that vanished or was created again between two times; RFC 3339. */
export interface Disappearance {
  readonly entry: Entry;
  readonly after: string;
  readonly before: string;
}

/**
 * Backups that reach the new servers before the restore find streams missing, or created again. This tells them from
 * streams that somebody has deleted: no other stream of their domain has outlived the loss.
 *
 * Throws the store's errors.
 */
export async function lostWithSite(
  repository: Repository,
  entries: readonly StreamEntry[],
  site: Pick<RecordedSite, "servers" | "accounts"> | undefined,
): Promise<readonly Disappearance[]> {
  if (!entries.some(mayHaveLoss)) return [];
  const restores = await readRestores(repository);
  const createdOf = async ({ record }: StreamEntry): Promise<string | undefined> => {
    const { created } = (await repository.readRecord(record).catch(ignoring())) ?? {};
    return created && new Date(created).toISOString();
  };
  const losses = await lossesWithoutSurvivor(entries, restores, createdOf);
  // Nothing outlives a deleted account in a leaf node that only it has used. Its JWT was in the hub, so that is asked.
  const hubs = new Set(site?.servers.filter((server) => !isLeaf(server)).map(({ domain }) => domain));
  const gone = new Set(site?.accounts.filter(isDeletedAccount).map(({ id }) => id));
  const isInHub = ({ account }: Entry): boolean => hubs.has(splitIdentity(account).domain);
  const isDoubted = (entry: Entry): boolean => !isInHub(entry) && gone.has(splitIdentity(entry.account).account);
  if (!losses.some(({ entry }) => isDoubted(entry))) return losses;
  const witnesses = entries.some(isInHub) ? entries.filter((one) => isInHub(one) || isDoubted(one)) : entries;
  const withHub = await lossesWithoutSurvivor(witnesses, restores, createdOf, () => null);
  const confirmed = new Set(withHub.map(({ entry }) => entry));
  return losses.filter(({ entry }) => !isDoubted(entry) || confirmed.has(entry));
}

type Restore = Pick<RestoreRecord, "account" | "stream" | "at" | "backups" | "fromAccount">;

/** The keys of vanished streams that live on in another account, which is backed up. Pure. */
export function movedStreams(entries: readonly Entry[], restores: readonly Restore[]): ReadonlySet<string> {
  const seen = new Map(entries.map((entry) => [keyOf(entry), entry.takenAt]));
  return new Set(
    restores.flatMap(({ fromAccount, ...one }) => {
      const old = keyOf({ account: fromAccount ?? "", stream: one.stream });
      return fromAccount && (seen.get(old) ?? "") < one.at && one.at <= (seen.get(keyOf(one)) ?? "") ? old : [];
    }),
  );
}

/** `createdOf` gives undefined if the stream's record cannot be read. Streams of one `placeOf` are lost together. */
export async function lossesWithoutSurvivor<Given extends Entry>(
  entries: readonly Given[],
  restores: readonly Restore[],
  createdOf: (entry: Given) => Promise<string | undefined>,
  placeOf = ({ account }: Given): string | null => splitIdentity(account).domain,
): Promise<readonly Disappearance[]> {
  const found: Disappearance[] = [];
  const restoresOf = Map.groupBy(restores, keyOf);
  const moved = movedStreams(entries, restores);
  const withBirth = async (entry: Given): Promise<{ entry: Given; born: string | undefined }> => {
    const created = await createdOf(entry);
    // A restored stream may keep its creation time.
    const restored = (restoresOf.get(keyOf(entry)) ?? []).flatMap(({ at }) => (at <= entry.takenAt ? at : []));
    return { entry, born: created && newestTime([created, ...restored]) };
  };
  for (const own of Map.groupBy(entries, placeOf).values()) {
    let losses: Disappearance[] = own.flatMap((entry) =>
      entry.vanishedAt === null || moved.has(keyOf(entry))
        ? []
        : { entry, after: entry.takenAt, before: entry.vanishedAt },
    );
    const changed = own.filter(({ vanishedAt, beforeLosses }) => vanishedAt === null && beforeLosses);
    for await (const { entry, born = "" } of readAhead(changed, 16, withBirth)) {
      const after = entry.beforeLosses?.findLast((time) => time < born);
      if (after !== undefined) losses.push({ entry, after, before: born });
    }
    // A stream that came back from a later backup has outlived the loss too, before another disaster.
    const restoredFrom = newestTime(
      own.flatMap((entry) => restoresOf.get(keyOf(entry)) ?? []).map(({ backups }) => backups.toSorted()[0] ?? ""),
    );
    losses = losses.filter(({ before }) => before > restoredFrom);
    const [first] = losses.map(({ before }) => before).sort();
    const last = newestTime(losses.map(({ after }) => after));
    const seenSince = own.filter(({ takenAt }) => first !== undefined && takenAt >= first);
    for await (const { entry, born } of readAhead(seenSince, 16, withBirth)) {
      if (born === undefined || born > last) continue;
      losses = losses.filter(({ after, before }) => born > after || entry.takenAt < before);
      if (losses.length === 0) break;
    }
    for (const loss of losses) found.push(loss);
  }
  return found;
}

/** The vanished accounts that went with the streams of `losses`, and were not deleted by somebody. Pure. */
export function accountsLostWith(
  losses: readonly Disappearance[],
  accounts: readonly Pick<RecordedAccount, "id" | "vanishedAt">[],
  entries: readonly Entry[],
): readonly string[] {
  if (losses.length === 0) return [];
  const idOf = ({ account }: Entry): string => splitIdentity(account).account;
  const spanOf = (some: readonly Disappearance[]): Pick<Disappearance, "after" | "before"> => ({
    after: newestTime(some.map(({ after }) => after)),
    before: newestTime(some.map(({ before }) => before)),
  });
  const ofAccounts = Map.groupBy(losses, ({ entry }) => idOf(entry));
  const ofSite = spanOf(losses);
  const lost = new Set(losses.map(({ entry }) => entry));
  const deleted = Map.groupBy(
    entries.filter((entry) => entry.vanishedAt !== null && !lost.has(entry)),
    idOf,
  );
  return accounts.flatMap(({ id, vanishedAt = "" }) => {
    const own = ofAccounts.get(id);
    const { after, before } = own ? spanOf(own) : ofSite;
    // A stream may be created again long before a backup looks.
    const isThen = vanishedAt > after && Date.parse(vanishedAt) < Date.parse(before) + dayMs;
    return isThen && !deleted.get(id)?.some((entry) => (entry.vanishedAt ?? "") > after) ? id : [];
  });
}
