import { RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import type { KnownSite } from "../known-site.ts";
import type { OfSite } from "../repository.ts";
import { guardedStore } from "../store/guarded-store.ts";
import { listOwn } from "../store/object-names.ts";
import { withinSite } from "../store/site-folder.ts";
import { unlessWithheld } from "../store/store.ts";
import { noteName, notePrefix, readSites } from "./site-list.ts";

/** A follower writes every second, so it trusts one look at the site's notes for this long. */
const trustedMs = 3_000;

/** Whether a site has gone over to other servers, or has ended, since it was opened. Pure. */
export const hasMovedSince = (opened: KnownSite, now: KnownSite): boolean =>
  now.movedAt !== opened.movedAt || now.ended !== opened.ended;

/**
 * The site for a backup of its present servers. Once it has moved, it takes no snapshot and nothing that a follower
 * writes: those writes throw SITE_CHANGED, which `onMoved` gets too.
 */
export function untilMoved(repository: OfSite, onMoved?: (error: RelightError) => void): OfSite {
  const { site } = repository;
  let lastNote = noteName(site);
  let lookedAt = Number.NEGATIVE_INFINITY;
  const look = async (): Promise<void> => {
    const began = systemClock.monotonic();
    const note = (await listOwn(repository.store, notePrefix(site)).catch(unlessWithheld))?.at(-1)?.name ?? lastNote;
    const now = note === lastNote ? site : (await readSites(repository)).find(({ number }) => number === site.number);
    if (now && hasMovedSince(site, now)) {
      const error = new RelightError(
        "SITE_CHANGED",
        `site ${site.name} was moved, or its servers now belong to another site`,
      );
      onMoved?.(error);
      throw error;
    }
    lastNote = note;
    lookedAt = began;
  };
  const permit = async (stored: string): Promise<void> => {
    const name = withinSite(stored);
    const isDue = /^(?:logs|confirmations)\//.test(name) && systemClock.monotonic() - lookedAt > trustedMs;
    if (isDue || /^snapshots\/\d/.test(name)) await look();
  };
  return repository.wrapped((store) => guardedStore(store, permit)) as OfSite;
}
