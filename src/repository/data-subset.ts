import { hash } from "node:crypto";

/** One of `count` disjoint parts of the stored data. As in restic's `n/t`, `number` starts at 1. */
export interface DataPart {
  readonly number: number;
  readonly count: number;
}

/** A random share of the data from 0 to 1, or a fixed part. */
export type DataSubset = number | DataPart;

/** An object's part depends only on its name, so the runs 1/t to t/t together read every object once. */
export function isInSubset(name: string, subset: DataSubset): boolean {
  if (typeof subset === "number") return Math.random() < subset;
  return hash("sha256", name, "buffer").readUInt32BE() % subset.count === subset.number - 1;
}
