import type { StreamInfo } from "../../jetstream/api-types.ts";
import { sourceKey } from "../../jetstream/copies/source-positions.ts";
import { serverHash } from "../../jetstream/server-hash.ts";
import { isAtLeast, type ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { isMoved, type Renumbering } from "../../source/merge/renumbering.ts";
import { systemClock } from "../../system/clock.ts";
import { copyName, type LiveCopy } from "./live-copies.ts";
import type { PlannedCopy, RestorePlan, RestoreTarget } from "./restore-plan.ts";
import { isSentAsV1 } from "./sent-format.ts";

/** A stream that is restored while others copy from it. */
export interface CopiedStream {
  readonly copies: readonly LiveCopy[];
  /** The stream that has the name now. */
  readonly existing: StreamInfo | undefined;
  /** The last sequence that the backup gives it. */
  readonly last: number;
  /** When its last message was stored. */
  readonly lastTime: string | null;
  /** The creation time that it will have. Undefined: a new one. */
  readonly created: string | undefined;
  readonly version: ServerVersion;
  /** Set if a merge gives other sequences to the messages of `existing`. */
  readonly renumbering?: Renumbering | undefined;
}

/** The highest sequence that a copy has seen, or may have seen. No other message may get it. Pure. */
export function highestSeen(copies: readonly LiveCopy[], existing: StreamInfo | undefined): number {
  const atMost = ({ seen, isExact }: LiveCopy): number => Math.max(seen, isExact ? 0 : (existing?.state.last_seq ?? 0));
  return copies.reduce((most, copy) => Math.max(most, atMost(copy)), 0);
}

/** Whether the restored stream gets the creation time of its backup. Pure. */
export const keepsCreated = (plan: RestorePlan, { clustered }: RestoreTarget): boolean =>
  !clustered && isSentAsV1(plan);

/** A source asks for a new consumer when its origin's heartbeats, one a second, have been missing for 10 s. */
const unnoticedMs = 8_000;

/**
 * Whether a source may copy messages twice if it is reconnected after its origin was missing for so long. Only a single
 * server answers each of its own requests for a missing stream. Pure.
 */
export const mayRepeat = ({ info, source, home }: LiveCopy, version: ServerVersion, missingMs: number): boolean =>
  versionRules(home?.api.hostVersion ?? version).repeatsSourceRequests &&
  Boolean(source.external || info.cluster?.name) &&
  missingMs > unnoticedMs;

/** Says where each copy continues, and what makes it continue there. Pure. */
export function planCopies(stream: CopiedStream): PlannedCopy[] {
  return stream.copies.map((copy) => {
    const { kind, source, isExact } = copy;
    const reported = isExact ? undefined : reportedPosition(copy, stream);
    const seen = isExact ? copy.seen : (reported ?? assumedPosition(copy, stream));
    const moved = hasMovedMessages(copy, reported, stream) ? stream.renumbering : undefined;
    const common = { stream: copyName(copy), kind, seen, isExact, ...(moved && { getsAgain: true }) };
    // The position of a durable consumer is restored with the origin, and its source allows no opt_start_seq.
    if (kind === "mirror" || source.consumer) return { ...common, continuesAt: seen + 1, reconnects: false };
    const isRisky = mayRepeat(copy, stream.version, stream.existing ? 0 : Number.POSITIVE_INFINITY);
    // Only the server's memory has an inexact position. That is worth keeping while it is known to fit.
    const reconnects = isAtLeast(stream.version, 2, 10) && reported === undefined && !isRisky;
    const planned = { ...common, source: sourceKey(source), reconnects };
    if (!takesForNew(copy, reconnects, stream) && !(reconnects && !copy.last)) {
      return { ...planned, continuesAt: (reconnects ? copy.seen : seen) + 1 };
    }
    const own = Number(source.opt_start_seq ?? 0);
    const startAt = (continuesAt: number): PlannedCopy =>
      continuesAt === Math.max(1, own)
        ? { ...planned, continuesAt }
        : { ...planned, continuesAt, startSequence: continuesAt };
    // With an opt_start_seq it has skipped the first messages of the new stream.
    if (moved && own > moved.first && own <= seen) return startAt(moved.first + moved.by);
    if (moved) return { ...startAt(seen + moved.by + 1), getsAgain: false };
    if (hasEarlierHistory(copy, stream)) return startAt(Math.max(seen, stream.last) + 1);
    return startAt(copy.last ? Math.max(seen, copy.seen) + 1 : Math.max(own, seen + 1));
  });
}

/** Where a source is that follows the live stream, by the lag that its server reports. */
function reportedPosition({ info, source, seen }: LiveCopy, stream: CopiedStream): number | undefined {
  const { existing, renumbering, version } = stream;
  // An older server may be waiting for a stream that was created again to reach its position.
  if (!existing || (renumbering && !versionRules(version).remembersOrigins)) return undefined;
  const ageMs = (Date.parse(info.ts ?? "") || systemClock.now()) - Date.parse(existing.created);
  const all = (info.sources ?? []) as readonly { name: string; lag?: number; active?: number }[];
  const own = all.filter(({ name, active = -1 }) => name === source.name && active >= 0 && active / 1e6 < ageMs);
  if (own.length === 0) return undefined;
  return Math.max(renumbering ? 0 : seen, existing.state.last_seq - Math.max(...own.map(({ lag = 0 }) => lag)));
}

/** A copy that is as old as the backup's last message has most likely copied it. */
function assumedPosition({ info, seen, last }: LiveCopy, stream: CopiedStream): number {
  const wasThere = last !== undefined || Date.parse(info.created) <= Date.parse(stream.lastTime ?? "");
  return wasThere ? Math.max(seen, stream.last) : seen;
}

/** Whether the last message that a copy has seen gets another sequence. */
function hasMovedMessages(copy: LiveCopy, reported: number | undefined, { renumbering }: CopiedStream): boolean {
  if (!renumbering) return false;
  if (reported !== undefined) return isMoved(renumbering, reported, renumbering.since);
  const timeMs = copy.kind === "mirror" ? Date.parse(copy.info.state.last_ts) : copy.last?.timeMs;
  return timeMs !== undefined && timeMs > 0 && isMoved(renumbering, copy.seen, BigInt(timeMs + 1) * 1_000_000n);
}

/**
 * From 2.15 on, a source whose origin has another creation time starts again at its `opt_start_seq`, or at 1.
 * Source: nats-server server/stream.go (`trySetupSourceConsumer`).
 *
 * Its messages do not show which stream it has met last. It drops its position as soon as it asks a recreated origin,
 * even if it copies nothing from that. So every stream that it may have met must have the restored one's creation time.
 */
function takesForNew({ last }: LiveCopy, reconnects: boolean, stream: CopiedStream): boolean {
  const { version, created, existing, renumbering } = stream;
  if (!versionRules(version).remembersOrigins) return false;
  // A header without an identity is from an older server. Reconnecting then makes the source forget the identity.
  if (last && last.identity === "" && reconnects) return false;
  // An interrupted merge has deleted the recreated stream.
  if (created === undefined || (renumbering && !existing)) return true;
  const identities = [last?.identity, existing && serverHash(existing.created)].filter(Boolean);
  return identities.length === 0 || identities.some((identity) => identity !== serverHash(created));
}

/** Whether a copy has followed the stream from before that was created again: it has the backup's messages then. */
function hasEarlierHistory({ info, last }: LiveCopy, { existing, lastTime }: CopiedStream): boolean {
  if (!existing || !last || last.identity !== serverHash(existing.created)) return false;
  const backedUp = Date.parse(lastTime ?? "");
  const first = Date.parse(existing.state.first_ts);
  return Date.parse(info.created) <= backedUp && backedUp < Date.parse(existing.created) && backedUp < first;
}

/** What a copy will hold. `last`: the last sequence that the backup gives the origin. Pure. */
export function copyText(copy: PlannedCopy, origin: string, last: number): string {
  const { stream, kind, continuesAt, startSequence } = copy;
  const who = kind === "mirror" ? `mirror "${stream}"` : `stream "${stream}" (sourcing from "${origin}")`;
  const keeps = keptMessagesText(copy, last);
  const start = startSequence === undefined ? "" : `. Its source will be set to opt_start_seq ${startSequence}`;
  return `${who} ${keeps}. It will resume at sequence ${continuesAt}${duplicatesText(copy, last)}${start}`;
}

function duplicatesText({ getsAgain, continuesAt, seen, isExact }: PlannedCopy, last: number): string {
  if (getsAgain) return " and store some messages twice, because their sequence numbers change";
  if (continuesAt <= Math.min(seen, last)) return " and receive some messages again";
  return isExact ? "" : ", so duplicates are possible";
}

function keptMessagesText({ seen, isExact, getsAgain }: PlannedCopy, last: number): string {
  if (!isExact) return `has probably copied up to sequence ${seen} (exact position unknown)`;
  if (seen > last && getsAgain === undefined)
    return `will keep its messages up to sequence ${seen}, although the restored stream ends at ${last}`;
  return seen === 0 ? "has not copied any messages yet" : `will keep its messages up to sequence ${seen}`;
}
