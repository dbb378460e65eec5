// The choices of the restore wizard and of an undo live in the address, so that they survive Reload and Back.
// An address leads at most to a plan. Running it always takes a typed confirmation.

import { choose } from "../place.ts";
import type { RestoreOptions } from "./restore-modes.ts";

/**
 * Clears all of them. `from`: the `at` that the first step has confirmed, or "latest". `asOf`: the time of the latest
 * backup at that moment. `copy`: the name of the copy.
 */
export const noChoices = {
  step: null,
  from: null,
  asOf: null,
  mode: null,
  copy: null,
  append: null,
  keepOrder: null,
  tail: null,
} as const;

export function readOptions(query: URLSearchParams): RestoreOptions {
  return {
    append: query.has("append") ? query.get("append") === "true" : undefined,
    keepOrder: query.get("keepOrder") === "true",
    tail: query.get("tail") === "true",
  };
}

export function chooseOptions({ append, keepOrder, tail }: RestoreOptions): void {
  choose({ append: append?.toString() ?? null, keepOrder: keepOrder ? "true" : null, tail: tail ? "true" : null });
}
