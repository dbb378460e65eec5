import type { StreamInfo } from "../../jetstream/api-types.ts";
import { sourceKey } from "../../jetstream/copies/source-positions.ts";
import { serverHash } from "../../jetstream/server-hash.ts";
import { isAtLeast, type ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { LiveCopy } from "./live-copies.ts";
import type { PlannedCopy } from "./restore-plan.ts";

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
}

/** The highest sequence that a copy has seen, or may have seen. No other message may get it. Pure. */
export function highestSeen(copies: readonly LiveCopy[], existing: StreamInfo | undefined): number {
  const atMost = ({ seen, isExact }: LiveCopy): number => Math.max(seen, isExact ? 0 : (existing?.state.last_seq ?? 0));
  return copies.reduce((most, copy) => Math.max(most, atMost(copy)), 0);
}

/** Says where each copy continues, and what makes it continue there. Pure. */
export function planCopies(stream: CopiedStream): PlannedCopy[] {
  return stream.copies.map((copy) => {
    const { info, kind, source, isExact } = copy;
    const seen = isExact ? copy.seen : likelySeen(copy, stream);
    const common = { stream: info.config.name, kind, seen, isExact };
    // The position of a durable consumer is restored with the origin, and its source allows no opt_start_seq.
    if (kind === "mirror" || source.consumer) return { ...common, continuesAt: seen + 1, reconnects: false };
    // Only the server's memory has an inexact position. That is worth keeping while it is known to fit.
    const reconnects = isAtLeast(stream.version, 2, 10) && (isExact || !stream.existing);
    const startsAgain = takesForNew(copy, stream) || (reconnects && !copy.last);
    const own = Number(source.opt_start_seq ?? 0);
    if (!startsAgain) {
      const continuesAt = (reconnects ? copy.seen : seen) + 1;
      return { ...common, source: sourceKey(source), continuesAt, reconnects };
    }
    const continuesAt = Math.max(own, (hasEarlierHistory(copy, stream) ? Math.max(seen, stream.last) : seen) + 1);
    const start = continuesAt > Math.max(1, own) ? { startSequence: continuesAt } : {};
    return { ...common, source: sourceKey(source), continuesAt, reconnects, ...start };
  });
}

/** Where a source probably is whose last messages have left the copy. */
function likelySeen({ info, source, seen, last }: LiveCopy, stream: CopiedStream): number {
  if (stream.existing) {
    const reported = (info.sources ?? []) as readonly { name: string; lag?: number; active?: number }[];
    const own = reported.filter(({ name, active = -1 }) => name === source.name && active >= 0);
    const lag = Math.max(...own.map(({ lag = 0 }) => lag));
    return own.length === 0 ? seen : Math.max(seen, stream.existing.state.last_seq - lag);
  }
  const wasThere = last !== undefined || Date.parse(info.created) <= Date.parse(stream.lastTime ?? "");
  return wasThere ? Math.max(seen, stream.last) : seen;
}

/**
 * From 2.15 on, a source whose origin has another creation time starts again at its `opt_start_seq`, or at 1.
 * Source: nats-server server/stream.go (`trySetupSourceConsumer`).
 */
function takesForNew({ last, isExact }: LiveCopy, { version, created, existing }: CopiedStream): boolean {
  if (!versionRules(version).remembersOrigins) return false;
  // A header without an identity is from an older server. Reconnecting then makes the source forget the identity.
  if (last && last.identity === "" && (isExact || !existing)) return false;
  const known = last?.identity || (existing && serverHash(existing.created));
  return created === undefined || known !== serverHash(created);
}

/** Whether a copy has followed the stream from before that was created again: it has the backup's messages then. */
function hasEarlierHistory({ info, last }: LiveCopy, { existing, lastTime }: CopiedStream): boolean {
  if (!existing || !last || last.identity !== serverHash(existing.created)) return false;
  const [backedUp, first] = [Date.parse(lastTime ?? ""), Date.parse(existing.state.first_ts)];
  return Date.parse(info.created) <= backedUp && backedUp < Date.parse(existing.created) && backedUp < first;
}

/** What a copy will hold. `last`: the last sequence that the backup gives the origin. Pure. */
export function copyText(copy: PlannedCopy, origin: string, last: number): string {
  const { stream, kind, seen, isExact, continuesAt, startSequence } = copy;
  const who = kind === "mirror" ? `mirror "${stream}"` : `"${stream}", which sources "${origin}",`;
  const keeps = isExact
    ? seen > last
      ? `keeps what it copied up to sequence ${seen}, also what the restored stream lacks after ${last}`
      : seen === 0
        ? "has copied nothing yet"
        : `keeps what it copied up to sequence ${seen}`
    : `does not show how far it has copied, probably up to sequence ${seen}`;
  const again = continuesAt <= Math.min(seen, last) ? ", some of them again" : "";
  const start =
    startSequence === undefined
      ? ""
      : `; its source gets opt_start_seq ${startSequence} for that, which you can remove once it has copied a new message`;
  return `${who} ${keeps}, and gets the messages from ${continuesAt} on${again}${start}`;
}
