import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { formatBytes } from "../../text/text.ts";
import { expireHistory } from "../daily/update-daily-records.ts";
import { recordOperation } from "../history/operation.ts";
import { logMissingSnapshots } from "../reports/damage-log.ts";
import { findMissingSnapshots } from "../reports/missing-snapshots.ts";
import type { Repository } from "../repository.ts";
import { endNote } from "../runs/end-note.ts";
import { duePacks, type PruneNote, readPruneNotes, writePruneNote } from "../runs/prune-notes.ts";
import { removeTruncatedObjects } from "../runs/truncated-objects.ts";
import { spareSiteRecords } from "../sites/site-upkeep.ts";
import type { Catalogue, PackObject } from "../snapshots/catalogue.ts";
import { isInFuture } from "../snapshots/times.ts";
import { tryDelete } from "../store/deletions.ts";
import { RefusedWrites } from "../store/refused-writes.ts";
import { smallRequestConcurrency } from "../store/store.ts";
import { heldSnapshots } from "./holds.ts";
import { findLasting } from "./lasting-objects.ts";
import { deleteLeftovers } from "./leftovers.ts";
import { type PruneListener, splitPacks } from "./split-packs.ts";
import { type StartedTrim, startTrim, type TrimOptions } from "./trim-packs.ts";
import { defaultMaxRewriteBytes, type PackCount, sumOf, sumOfTrims, type TrimResult } from "./trim-result.ts";
import { readUnwanted } from "./unwanted.ts";

export interface PruneOptions {
  /**
   * How long a pack that no snapshot needs is kept after a prune has noted it. If given, it also ends a longer grace of
   * an earlier prune. Default: a day.
   */
  readonly graceMs?: number | undefined;
  /** With retention per stream: a prune starts no further rewrite of a pack once it has written this much. Default: 1 GiB. */
  readonly maxRewriteBytes?: number | undefined;
  readonly dryRun?: boolean | undefined;
  readonly onProgress?: PruneListener | undefined;
}

export interface PruneResult {
  /** Packs that a snapshot needs. */
  readonly kept: { readonly packs: number; readonly bytes: number };
  readonly deleted: { readonly packs: number; readonly bytes: number };
  /** Packs that the store refuses to delete yet. A later prune deletes them. */
  readonly locked: { readonly packs: number; readonly bytes: number };
  /** Packs that nothing needs, and that a prune after `graceMs` deletes. */
  readonly noted: { readonly packs: number; readonly bytes: number };
  /** Set if the site has retention per stream. `kept` includes the parts that are not freed yet. */
  readonly trimmed?: TrimResult | undefined;
  /** The ids of the snapshots that are gone without a `forget`. With any, no pack is deleted or trimmed. */
  readonly missingSnapshots?: readonly string[] | undefined;
  /** How many needed objects had their lock renewed, if the store locks objects. */
  readonly renewedLocks: number;
  /** LOCKS_NOT_RENEWED, if needed objects may be left without a new lock. */
  readonly lockFailure?: RelightError | undefined;
  /** What the store's settings or this user's permissions rule out when locks are renewed. */
  readonly lockWarning?: string | undefined;
  /** Why the store refused a write. The prune did everything else, but the caller must report a failure. */
  readonly writeFailure?: RelightError | undefined;
}

const defaultGraceMs = 24 * 3_600_000;

/**
 * Deletes unreferenced packs in two steps, because a running backup may still need them. The first prune records them
 * in a note. A prune after the grace period, by the store's clock, deletes those that are still unreferenced.
 *
 * If reading the repository fails, it throws before it deletes anything: a damaged snapshot could need any pack.
 * So could a missing one, which may still be put back. All packs then count as needed, and get new locks.
 * A refused write stops no deletion and no renewal of a lock, because a full store depends on both.
 */
export function pruneRepository(catalogue: Catalogue, options: PruneOptions = {}): Promise<PruneResult> {
  return recordOperation({ repository: catalogue, kind: "prune" }, async (operation) => {
    const result = await prune(catalogue, options);
    const { deleted, trimmed, lockFailure, writeFailure } = result;
    const freedBytes = deleted.bytes + (trimmed?.freed.bytes ?? 0);
    if (options.dryRun || freedBytes === 0) return result;
    operation.add({ summary: `Deleted ${formatBytes(freedBytes)} of unreferenced data` });
    if (lockFailure ?? writeFailure) operation.markIncomplete();
    return result;
  });
}

async function prune(
  { withSetAside: repository }: Catalogue,
  { graceMs: givenMs, maxRewriteBytes = defaultMaxRewriteBytes, dryRun = false, onProgress }: PruneOptions,
): Promise<PruneResult> {
  const graceMs = givenMs ?? defaultGraceMs;
  const writes = new RefusedWrites();
  if (!dryRun) await writes.attempt(() => removeTruncatedObjects(repository));
  const early = givenMs === undefined ? [] : await notesDueEarly(repository, givenMs);
  // Runs go by the notes. So the new one is stored before the runs are read, like that of an earlier prune.
  if (early.length > 0 && !dryRun) await writes.attempt(() => makeDue(repository, early));
  const notes = await readPruneNotes(repository);
  const now = await repository.store.now();
  const isDue = new Set([...duePacks(notes, now), ...(dryRun ? packsIn(early) : [])]);
  const unwanted = dryRun ? new Set<string>() : await unwantedNames(repository, writes);
  const split = await splitPacks(repository, now, { onProgress, unwanted });
  // This follows the reading of the snapshots, so it also finds one that has vanished meanwhile.
  const { missing } = await findMissingSnapshots(repository);
  const keepsAll = missing.length > 0;
  const { needed, spare, ending, siteRecords } = keepsAll
    ? { ...split, needed: [...split.needed, ...split.spare], spare: [], ending: [] }
    : split;
  const ofMissing = keepsAll && { missingSnapshots: missing };
  const due = spare.filter(({ id }) => isDue.has(id));
  const noted = spare.filter(({ id }) => !isDue.has(id));
  const trimOptions = { now, graceMs, maxRewriteBytes, dryRun, writes };
  const beginTrim = async () =>
    hasTrimmedPacks(repository) && !keepsAll ? await startTrim(repository, trimOptions) : undefined;
  if (dryRun) {
    const sizes = await finishTrim(repository, needed, await beginTrim());
    return { ...sizes, ...ofMissing, noted: total(noted), deleted: total(due), locked: total([]), renewedLocks: 0 };
  }

  // Deletions come first, because they make room for the writes.
  let done = 0;
  const deleted: PackObject[] = [];
  const locked: PackObject[] = [];
  await inParallel(due, smallRequestConcurrency, async (pack) => {
    const areGone = await Array.fromAsync(namesOf(pack), (name) => tryDelete(repository.deleting, name));
    (areGone.includes(false) ? locked : deleted).push(pack);
    onProgress?.("packs", ++done, due.length);
  });
  // Best effort: they only take a little space.
  await deleteLeftovers(repository.store, now).catch(ignoring("STORE_DENIED", "FILE_SYSTEM"));
  await expireHistory(repository, now).catch(ignoring("STORE_DENIED", "FILE_SYSTEM"));
  await writes.attempt(() => logMissingSnapshots(repository, missing));
  // A run that is still under way names its record only at its end.
  const sites = { named: siteRecords.named, now, graceMs: Math.max(graceMs, now.getTime() - siteRecords.since) };
  const spareRecords = keepsAll ? [] : await spareSiteRecords(repository, sites);
  for (const name of spareRecords)
    await tryDelete(repository.store, name).catch(ignoring("STORE_DENIED", "FILE_SYSTEM"));
  const trim = await beginTrim();

  await updateNotes(repository, notes, { noted, locked, now, graceMs, writes });
  const superseded = trim?.superseded ?? [];
  const notLasting = [...unwanted, ...spareRecords, ...superseded, ...[...spare, ...ending].flatMap(namesOf)];
  const locks = await renewLocks(repository, notLasting, now);
  const sizes = await finishTrim(repository, needed, trim);
  const counts = { noted: total(noted), deleted: total(deleted), locked: total(locked) };
  return { ...sizes, ...counts, ...locks, ...ofMissing, ...(writes.first && { writeFailure: writes.first }) };
}

interface NoteUpdate extends Pick<TrimOptions, "now" | "graceMs" | "writes"> {
  readonly noted: readonly PackObject[];
  readonly locked: readonly PackObject[];
}

/** Ends the obsolete notes, and records the unneeded packs that no note has yet. */
async function updateNotes(
  repository: Catalogue,
  notes: readonly PruneNote[],
  { noted, locked, now, graceMs, writes }: NoteUpdate,
): Promise<void> {
  // A note from a clock that was ahead is written again, or its packs would stay until that time.
  const misdated = new Set(notes.filter(({ written }) => isInFuture(written, now)));
  // A note is obsolete when each of its packs is deleted or needed again.
  const left = new Set([...noted, ...locked].map(({ id }) => id));
  for (const note of notes) {
    const isObsolete = misdated.has(note) || !note.packs.some((pack) => left.has(pack));
    if (isObsolete) await writes.attempt(() => endNote(repository, note.name));
  }
  const known = new Set(notes.flatMap((note) => (misdated.has(note) ? [] : note.packs)));
  const fresh = noted.filter(({ id }) => !known.has(id)).map(({ id }) => id);
  if (fresh.length > 0) await writes.attempt(() => writePruneNote(repository, fresh, graceMs));
}

async function renewLocks(
  repository: Catalogue,
  notLasting: readonly string[],
  now: Date,
): Promise<Pick<PruneResult, "renewedLocks" | "lockFailure" | "lockWarning">> {
  try {
    const locks = await repository.store.renewLocks?.(await findLasting(repository, notLasting), now);
    return { renewedLocks: locks?.renewed ?? 0, lockWarning: locks?.warning };
  } catch (error) {
    if (!isRelightError(error, "LOCKS_NOT_RENEWED")) throw error;
    return { renewedLocks: Number(error.context.renewed ?? 0), lockFailure: error };
  }
}

/** Repacks, and measures the needed packs afterwards. */
async function finishTrim(
  repository: Catalogue,
  needed: readonly PackObject[],
  trim: StartedTrim | undefined,
): Promise<Pick<PruneResult, "kept" | "trimmed">> {
  if (trim === undefined) return { kept: total(needed) };
  const trimmed = await trim.repack();
  const ids = new Set(needed.map(({ id }) => id));
  return { kept: total((await repository.packs()).filter(({ id }) => ids.has(id))), trimmed };
}

const hasTrimmedPacks = (catalogue: Catalogue): catalogue is Repository =>
  catalogue.timeline?.expiry.isPerStream === true;

const namesOf = (pack: PackObject): readonly string[] => (pack.objects ?? [pack]).map(({ name }) => name);

/** The notes that are `graceMs` old, and have a longer grace that has not ended for all their packs. */
async function notesDueEarly(repository: Catalogue, graceMs: number): Promise<readonly PruneNote[]> {
  const notes = await readPruneNotes(repository);
  const longer = notes.filter(({ written, due }) => +written + graceMs < +due);
  if (longer.length === 0) return [];
  const now = await repository.store.now();
  const due = duePacks(notes, now);
  return longer.filter(({ written, packs }) => +written + graceMs <= +now && !packs.every((pack) => due.has(pack)));
}

const packsIn = (notes: readonly PruneNote[]): readonly string[] => [...new Set(notes.flatMap(({ packs }) => packs))];

/** On a full disk, the old notes make room for the new one. They are not due, so no prune deletes by them. */
async function makeDue(repository: Catalogue, notes: readonly PruneNote[]): Promise<void> {
  try {
    await writePruneNote(repository, packsIn(notes), 0);
  } catch (error) {
    if (!isRelightError(error, "FILE_SYSTEM")) throw error;
    for (const { name } of notes) await endNote(repository, name);
    await writePruneNote(repository, packsIn(notes), 0);
  }
}

/** What the store has refused to delete, unless it was held since. It also ends the notes that are spent. */
async function unwantedNames(repository: Catalogue, writes: RefusedWrites): Promise<ReadonlySet<string>> {
  const notes = await readUnwanted(repository);
  if (notes.length === 0) return new Set();
  const there = new Set((await repository.snapshots()).map(({ name }) => name));
  for (const { name, names, by } of notes) {
    if (by === "person" && !names.some((one) => there.has(one))) await writes.attempt(() => endNote(repository, name));
  }
  const held = new Set([...(await heldSnapshots(repository))].map((id) => `snapshots/${id}`));
  return new Set(notes.flatMap(({ names }) => names).filter((name) => !held.has(name)));
}

/** Prunes each site by itself, and adds the results up. Throws what {@link pruneRepository} throws. */
export async function pruneSites(sites: readonly Catalogue[], options: PruneOptions): Promise<PruneResult> {
  const results: PruneResult[] = [];
  let maxRewriteBytes = options.maxRewriteBytes ?? defaultMaxRewriteBytes;
  for (const site of sites) {
    const result = await pruneRepository(site, { ...options, maxRewriteBytes });
    maxRewriteBytes -= result.trimmed?.writtenBytes ?? 0;
    results.push(result);
  }
  const sum = (key: "kept" | "deleted" | "locked" | "noted"): PackCount => sumOf(results.map((result) => result[key]));
  const trims = results.flatMap(({ trimmed }) => trimmed ?? []);
  const missingSnapshots = results.flatMap((result) => result.missingSnapshots ?? []);
  return {
    ...(missingSnapshots.length > 0 && { missingSnapshots }),
    ...(trims.length > 0 && { trimmed: sumOfTrims(trims) }),
    kept: sum("kept"),
    deleted: sum("deleted"),
    locked: sum("locked"),
    noted: sum("noted"),
    renewedLocks: results.reduce((all, one) => all + one.renewedLocks, 0),
    lockFailure: results.find(({ lockFailure }) => lockFailure)?.lockFailure,
    lockWarning: results.find(({ lockWarning }) => lockWarning)?.lockWarning,
    writeFailure: results.find(({ writeFailure }) => writeFailure)?.writeFailure,
  };
}

const total = (packs: readonly { readonly bytes: number }[]): { packs: number; bytes: number } => ({
  packs: packs.length,
  bytes: packs.reduce((sum, { bytes }) => sum + bytes, 0),
});
