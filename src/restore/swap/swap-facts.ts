import type { StreamMark } from "./stream-mark.ts";

/** One thing that a swap has done or learned. Their list is all that it remembers. */
export type SwapFact =
  | Planned
  /** Another process has written about the stream in the journal, or has held its lock. */
  | { readonly kind: "news" }
  /** `isTight`: no message can reach it. A mirror cannot be blocked, and a user may lack the permission. */
  | { readonly kind: "blocked"; readonly stream: StreamMark; readonly isTight: boolean }
  | Saved
  /** The request may or may not have reached the server. */
  | { readonly kind: "deleting" }
  /** The new stream was compared with what was sent. */
  | { readonly kind: "restored"; readonly stream: StreamMark }
  | { readonly kind: "setback"; readonly cause: SetbackCause }
  /** From here on, the swap puts back what it has found. */
  | { readonly kind: "gave-up" };

/** A plan takes the place of all facts before it, because the journal has what those have saved. */
export interface Planned {
  readonly kind: "planned";
  /** `create`: it takes nobody's stream. `open`: the live stream is complete, but takes no messages. */
  readonly work: "swap" | "create" | "open" | "none";
  /** The stream that the plan has seen. */
  readonly live: StreamMark | undefined;
  /** That stream was closed. If it has grown since, a transfer was still filling it. */
  readonly wasClosed: boolean;
  /** The plan has room only for the messages up to this sequence. Undefined: for any number. */
  readonly holdsUpTo?: number | undefined;
  /** The time of the newest message in the backups; ms since 1970. */
  readonly newestMs: number;
  /** False for a replacement: the new stream gets nothing of the old one. */
  readonly keeps: boolean;
  /** An earlier run has begun with this stream, and has not ended. */
  readonly isContinued: boolean;
}

/** A blocked stream is in a safe place, and the journal says so. */
export interface Saved {
  readonly kind: "saved";
  readonly stream: StreamMark;
  /** What the safety backup has. */
  readonly holds: Pick<StreamMark, "messages" | "lastSequence">;
}

/**
 * `contested`: somebody else has changed the stream or taken its name. `consumers`: somebody was quicker with a
 * consumer. `no-scale`: a single replica could not get the others. `no-receiver`: no server took the archive.
 * `misplaced`: the cluster chose a dead server for the archive, and chooses anew each time. `dangerous`: any further
 * request could do harm. `no-room`: the restore did not fit beside the temporary stream, which is gone now.
 */
export type SetbackCause =
  | "contested"
  | "consumers"
  | "no-scale"
  | "no-receiver"
  | "misplaced"
  | "no-room"
  | "timeout"
  | "failure"
  | "cancelled"
  | "dangerous";

export type OfKind<Fact extends SwapFact, Kind> = Extract<Fact, { readonly kind: Kind }>;

export const allOf = <Fact extends SwapFact, Kind extends SwapFact["kind"]>(
  facts: readonly Fact[],
  kind: Kind,
): OfKind<Fact, Kind>[] => facts.filter((fact): fact is OfKind<Fact, Kind> => fact.kind === kind);

/** The facts after the last one of these kinds. */
export const since = <Fact extends SwapFact>(facts: readonly Fact[], ...kinds: SwapFact["kind"][]): Fact[] =>
  facts.slice(facts.findLastIndex(({ kind }) => kinds.includes(kind)) + 1);

export const findPlannedFact = <Fact extends SwapFact>(facts: readonly Fact[]): OfKind<Fact, "planned"> =>
  allOf(facts, "planned").at(-1) as OfKind<Fact, "planned">;

export const hasGivenUp = (facts: readonly SwapFact[]): boolean => facts.some(({ kind }) => kind === "gave-up");

export const hasDeleted = (facts: readonly SwapFact[]): boolean => facts.some(({ kind }) => kind === "deleting");

/** The last safety backup of each stream that has had the name since the plan, oldest first. */
export function savedStreams<Fact extends SwapFact>(facts: readonly Fact[]): OfKind<Fact, "saved">[] {
  const saved = allOf(since(facts, "planned"), "saved") as (OfKind<Fact, "saved"> & Saved)[];
  return [...new Map(saved.filter(isOfItsStream).map((one) => [one.stream.created, one])).values()];
}

/** A backup takes a while, so it may be of a stream that somebody has opened or put there meanwhile. Pure. */
export function isOfItsStream({ stream, holds }: Saved): boolean {
  const added = holds.lastSequence - stream.lastSequence;
  return (stream.isMirror ? added >= 0 : added === 0) && holds.messages <= stream.messages + added;
}
