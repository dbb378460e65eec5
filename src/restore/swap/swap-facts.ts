import type { StreamMark } from "./stream-mark.ts";

/** An event in a swap's append-only log. All decisions are derived from that log and the live stream. */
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
  /** Starts the rollback. */
  | { readonly kind: "gave-up" };

/** A plan supersedes the earlier facts, because the journal has their safety backups. */
export interface Planned {
  readonly kind: "planned";
  /** `create`: no live stream may be deleted. `open`: the live stream is complete, but still rejects publishes. */
  readonly work: "swap" | "create" | "open" | "none";
  /** The stream that the plan has seen. */
  readonly live: StreamMark | undefined;
  /** That stream was closed. If it has grown since, a transfer was still filling it. */
  readonly wasClosed: boolean;
  /** The plan has room only for the messages up to this sequence. Undefined: for any number. */
  readonly holdsUpTo?: number | undefined;
  /** The time of the newest message in the backups; ms since 1970. */
  readonly newestMs: number;
  /** True for a merge, which keeps the live messages. False for a replacement or a creation. */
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

/** Why a step failed. */
export type SetbackCause =
  /** Another client changed or recreated the stream. */
  | "contested"
  /** Another client created a consumer during the restore, or the meta leader ignored the restored ones. */
  | "consumers"
  /** The stream was restored with one replica, and the others could not be added. */
  | "no-scale"
  /** No server accepted the archive. */
  | "no-receiver"
  /** The cluster chose a dead server. It chooses again for each attempt. */
  | "misplaced"
  /** The restore hit a limit because of the placeholder stream, which has been deleted since. */
  | "no-room"
  /** The server rejected an optimised archive, or the stream that it made of it differs. */
  | "format"
  | "timeout"
  | "failure"
  | "cancelled"
  /** Any further request could cause damage. */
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
  return [...new Map(saved.filter(isOfItsStream).map((fact) => [fact.stream.created, fact])).values()];
}

/**
 * Whether a safety backup matches the stream as observed before it. It may have been reopened or recreated meanwhile.
 */
export function isOfItsStream({ stream, holds }: Saved): boolean {
  const added = holds.lastSequence - stream.lastSequence;
  const hasExpectedEnd = stream.isMirror ? added >= 0 : added === 0;
  return hasExpectedEnd && holds.messages <= stream.messages + added;
}
