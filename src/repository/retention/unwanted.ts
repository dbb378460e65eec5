import { randomBytes } from "node:crypto";
import { endNote } from "../runs/end-note.ts";
import { readNotes } from "../runs/prune-notes.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";

/**
 * Snapshots and objects of the log that the store has refused to delete. They stay as good as any other, but no prune
 * renews their locks, which would otherwise never end.
 */
export interface Unwanted {
  readonly names: readonly string[];
  /** The next policy replaces what a policy has decided. What a person has named stays unwanted. */
  readonly by: "policy" | "person";
}

export interface UnwantedNote extends Unwanted {
  readonly name: string;
}

const prefix = "snapshots/unwanted-";

/** A note that cannot be read only keeps locks for longer. Throws the store's errors. */
export function readUnwanted(catalogue: Catalogue): Promise<readonly UnwantedNote[]> {
  return readNotes(
    catalogue,
    prefix,
    ({ name }, note: Unwanted) => ({ ...note, name }),
    () => {},
  );
}

/** Throws the store's errors. */
export async function noteUnwanted(catalogue: Catalogue, { names, by }: Unwanted): Promise<void> {
  if (by === "person" && names.length === 0) return;
  const earlier = (await readUnwanted(catalogue)).filter((note) => note.by === by);
  const noted = new Set(earlier.flatMap((note) => note.names));
  if (names.every((name) => noted.has(name)) && (by === "person" || noted.size === names.length)) return;
  if (names.length > 0) await catalogue.writeNote(prefix + randomBytes(8).toString("hex"), { names, by });
  for (const { name } of by === "policy" ? earlier : []) await endNote(catalogue, name);
}
