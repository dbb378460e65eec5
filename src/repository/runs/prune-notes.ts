import { randomBytes } from "node:crypto";
import { isRelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { randomPart, type Shard, shardOfId } from "../snapshots/shard.ts";
import { overlaps } from "../snapshots/shard-cover.ts";
import { withoutWithdrawn } from "../store/deletions.ts";
import { listOwn } from "../store/object-names.ts";
import type { StoredObject } from "../store/store.ts";

/** Packs that a later prune deletes, unless a snapshot needs them by then. */
export interface PruneNote {
  readonly name: string;
  readonly packs: readonly string[];
  readonly written: Date;
  /** When they may be deleted, by the store's clock. */
  readonly due: Date;
}

const prefix = "snapshots/prune-";
/** Notes that are read in parallel. */
const concurrency = 8;

/** The prefix for notes of unfinished runs. */
export const pendingPrefix = "snapshots/pending-";
/**
 * How long the note of a killed run stays valid. A process that sleeps longer than this between its last check and its
 * snapshot is not protected.
 */
export const pendingMs = 30 * 24 * 3_600_000;

export async function readPruneNotes(
  catalogue: Catalogue,
  onUnreadable?: (note: StoredObject) => void,
): Promise<readonly PruneNote[]> {
  return await readNotes(
    catalogue,
    prefix,
    ({ name, modified }, note: { packs: readonly string[]; graceMs: number }) => {
      return { name, packs: note.packs, written: modified, due: new Date(modified.getTime() + note.graceMs) };
    },
    onUnreadable,
  );
}

/** The packs that a prune may delete by now. Pure. */
export const duePacks = (notes: readonly PruneNote[], now: Date): ReadonlySet<string> =>
  new Set(notes.filter(({ due }) => due <= now).flatMap(({ packs }) => packs));

/** Finds the packs that unfinished runs need: those they list, and all stored since the earliest run began. */
export async function pendingPacks(catalogue: Catalogue, now: Date): Promise<PendingPacks> {
  const notes = await readNotes(catalogue, pendingPrefix, ({ modified }, note: PendingNote) => ({ ...note, modified }));
  const recent = notes.filter(({ modified }) => now.getTime() - modified.getTime() <= pendingMs);
  const [earliest] = recent.flatMap((note) => note.since ?? []).sort();
  // Some stores report only whole seconds.
  const since = earliest === undefined ? Number.POSITIVE_INFINITY : Date.parse(earliest) - 1_000;
  return { packs: new Set(recent.flatMap(({ packs }) => packs)), since };
}

export interface PendingPacks {
  readonly packs: ReadonlySet<string>;
  /** Any pack from this time on may be a run's, in ms. Infinite if no run is active. */
  readonly since: number;
}

interface PendingNote {
  readonly packs: readonly string[];
  /** RFC 3339, by the store's clock. */
  readonly since?: string | undefined;
}

/** All notes of a kind, without those that were ended. Without `onUnreadable` it throws for a bad one. */
export async function readNotes<Content, Note>(
  catalogue: Catalogue,
  under: string,
  noteOf: (object: StoredObject, content: Content) => Note,
  onUnreadable?: (note: StoredObject) => void,
): Promise<readonly Note[]> {
  const notes: Note[] = [];
  await inParallel(withoutWithdrawn(await listOwn(catalogue.store, under)), concurrency, async (object) => {
    try {
      notes.push(noteOf(object, (await catalogue.readNote(object.name)) as Content));
    } catch (error) {
      // The note's writer has finished since the listing.
      if (isRelightError(error, "OBJECT_MISSING")) return;
      if (!onUnreadable || !isUnreadable(error)) throw error;
      onUnreadable(object);
    }
  });
  return notes;
}

export async function writePruneNote(catalogue: Catalogue, packs: readonly string[], graceMs: number): Promise<void> {
  await catalogue.writeNote(`${prefix}${randomBytes(8).toString("hex")}`, { packs, graceMs });
}

/** A new name for the note of a run. That of a shard says so, and still has the length that every release knows. */
export const pendingName = (shard: Shard | undefined): string =>
  pendingPrefix + (shard ? `ffffff${randomPart(shard)}` : randomBytes(8).toString("hex"));

/** False for the note of a run that has none of the shard's streams. */
export const isNoteFor = (name: string, shard: Shard | undefined): boolean => overlaps(shardOfId(name), shard);
