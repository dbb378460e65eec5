import type { Hold } from "../repository/retention/holds.ts";

export interface HoldJson {
  readonly snapshot: string;
  /** A manual hold keeps the whole snapshot until it is released. A restore places a safety hold. */
  readonly kind: "manual" | "safety";
  /** The streams that a safety hold covers, as "ACCOUNT/STREAM". */
  readonly streams: readonly string[] | null;
  /** When a safety hold expires; RFC 3339. */
  readonly until: string | null;
  /** `until` has passed, but the restore has not finished. */
  readonly extended: boolean;
  /** Only if the repository has several sites, or a named one. */
  readonly site?: string | undefined;
}

export interface HoldsJson {
  /** The holds that are in force, oldest first. */
  readonly holds?: readonly HoldJson[];
}

export function holdJson({ snapshot, streams, until, isExtended }: Hold): HoldJson {
  const kind = streams ? "safety" : "manual";
  return { snapshot, kind, streams: streams ?? null, until: until ?? null, extended: isExtended ?? false };
}
