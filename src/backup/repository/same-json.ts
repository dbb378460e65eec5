import { isDeepStrictEqual } from "node:util";

/** Compares as JSON, so that undefined and missing fields are equal. Pure. */
export const isSameJson = (one: unknown, other: unknown): boolean =>
  isDeepStrictEqual(JSON.parse(JSON.stringify(one)), JSON.parse(JSON.stringify(other)));
