import { isDeepStrictEqual } from "node:util";
import { ignoring } from "../errors.ts";
import { systemClock } from "../system/clock.ts";
import { inParallel } from "../system/in-parallel.ts";
import { logMissingSnapshots } from "./reports/damage-log.ts";
import { classifyOrphans } from "./reports/missing-snapshots.ts";
import { type MissingSnapshot, readSeenSnapshots, type SeenSnapshots, writeSeenSnapshots } from "./seen-snapshots.ts";
import type { Catalogue, SnapshotName, Witness } from "./snapshots/catalogue.ts";
import {
  type Absences,
  findAbsences,
  hasSuccessor,
  listExpectedIds,
  receiptPrefix,
  withdrawReceipt,
  writeReceipt,
} from "./snapshots/receipts.ts";
import { timeOf } from "./snapshots/snapshot.ts";
import { isInFuture } from "./snapshots/times.ts";
import { tryDelete } from "./store/deletions.ts";
import type { Store } from "./store/store.ts";

interface WitnessedSite extends Catalogue {
  readonly store: Store;
  readonly timeline: NonNullable<Catalogue["timeline"]> & { readonly lastListing: readonly SnapshotName[] | undefined };
}

interface WitnessSettings {
  /** Identifies the site, the repository and its location in this host's state. Without it, nothing is remembered. */
  readonly key: string | undefined;
  /** False in a dry run. */
  readonly mayRecord: boolean;
}

/**
 * Notices missing snapshots at a constant cost, from this host's memory of the newest one. It records them in the
 * repository, as a receipt and in the damage log, so that the alarm reaches other hosts and outlasts later backups.
 */
export class SnapshotWitness implements Witness {
  readonly #site: WitnessedSite;
  readonly #settings: WitnessSettings;

  constructor(site: WitnessedSite, settings: WitnessSettings) {
    this.#site = site;
    this.#settings = settings;
  }

  async confirm(id: string, { remember = true } = {}): Promise<void> {
    // The backup is complete without its receipt.
    await writeReceipt(this.#site.store, id).catch(ignoring());
    if (!remember) return;
    const seen = await this.#readSeen();
    if (id > (seen.newest ?? "")) await this.#writeSeen({ ...seen, newest: id });
  }

  async check({ newestReceipts = false } = {}): Promise<readonly string[]> {
    const site = this.#site;
    const listed = site.timeline.lastListing ?? (await site.snapshots({ newest: true }));
    const listedIds = new Set(listed.map(({ id }) => id));
    const seen = await this.#readSeen();
    const expected = newestReceipts ? await listExpectedIds(site, { newest: true }) : [];
    const suspects = new Set([...expected, ...seen.unrecorded.map(({ id }) => id), seen.newest ?? []].flat());
    const absences = await findAbsences(site, [...suspects.difference(listedIds)]);
    const missing = await this.#selectMissing(absences, seen, listed);

    const isRecorded = missing.length === 0 || (await this.#record(missing));
    const last = listed.at(-1)?.id;
    // Another process of this host may have written a snapshot since the listing.
    const isListingStale = isLater(seen.newest, last) && !absences.absent.has(seen.newest);
    const newest = isListingStale ? seen.newest : last;
    const next = { newest, unrecorded: isRecorded ? [] : missing };
    if (!isDeepStrictEqual(next, seen)) await this.#writeSeen(next);
    return missing.map(({ id }) => id).sort();
  }

  /** Ends the alarm of these missing snapshots on every host, and lets prunes delete their packs. Throws the store's errors. */
  async accept(ids: readonly string[]): Promise<void> {
    await inParallel(ids, 8, async (id) => {
      await withdrawReceipt(this.#site, id);
      await tryDelete(this.#site.store, receiptPrefix + id);
    });
  }

  /** Drops what only this host knows. With read-only access, nothing else can end the alarm of a rollback. */
  async dismiss(): Promise<void> {
    const seen = await this.#readSeen();
    if (seen.unrecorded.length > 0) await this.#writeSeen({ ...seen, unrecorded: [] });
  }

  async #selectMissing(
    { orphans, traceless }: Absences,
    { newest, unrecorded }: SeenSnapshots,
    listed: readonly SnapshotName[],
  ): Promise<readonly MissingSnapshot[]> {
    const site = this.#site;
    const missing: MissingSnapshot[] = (await classifyOrphans(site, orphans)).missing.map((id) => ({ id }));
    for (const id of traceless) {
      // A later backup must not end the alarm, so this host's earlier verdict stands.
      const wasRolledBack = unrecorded.some((snapshot) => snapshot.id === id && snapshot.isRolledBack);
      const mayBeLast = id === newest && !listed.some((name) => name.id > id);
      if (wasRolledBack || (mayBeLast && !(await hasSuccessor(site, id)))) missing.push({ id, isRolledBack: true });
    }
    return missing;
  }

  /** Returns false if the store refuses. */
  async #record(missing: readonly MissingSnapshot[]): Promise<boolean> {
    if (!this.#settings.mayRecord) return false;
    const record = async (): Promise<boolean> => {
      for (const { id, isRolledBack } of missing) if (isRolledBack) await writeReceipt(this.#site.store, id);
      await logMissingSnapshots(
        this.#site,
        missing.map(({ id }) => id),
      );
      return true;
    };
    return (await record().catch(ignoring())) ?? false;
  }

  async #readSeen(): Promise<SeenSnapshots> {
    const { key } = this.#settings;
    return key === undefined ? { unrecorded: [] } : await readSeenSnapshots(key);
  }

  async #writeSeen(seen: SeenSnapshots): Promise<void> {
    if (this.#settings.key !== undefined) await writeSeenSnapshots(this.#settings.key, seen);
  }
}

/** An id from a clock that was ahead would stay the highest one for long. */
const isLater = (id: string | undefined, other = ""): id is string =>
  id !== undefined && id > other && !isInFuture(timeOf(id) ?? "", systemClock.now());
