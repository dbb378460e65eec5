import type { RelightError } from "../../errors.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

/** A stream of which the repository lacks something, or may. Its name is "*" for the unknown streams of an account. */
export interface Lagging extends Named {
  readonly cause: () => RelightError;
  /** It waits for a snapshot that has not failed. A snapshot has long phases in which it reads nothing. */
  readonly isSlow?: boolean;
}

/** Streams that are behind for one reason. */
export interface Stall {
  readonly streams: readonly Named[];
  /** When the first of them last moved, by the store's clock; RFC 3339. */
  readonly since: string;
  readonly cause: RelightError;
}

/** What has changed with a look. */
export interface StallNews {
  /** Also streams that were stalled already, if they have a new cause. */
  readonly began: readonly Stall[];
  /** Stalls that have begun earlier, and whose streams have all moved. */
  readonly ended: readonly Stall[];
}

/** The code of the cause of a stall that nothing explains. */
export const unexplained = "INTERNAL";

/** A stream is stalled after so many looks. They are counted, because a process that stood still has seen nothing. */
const looksAllowed = { usual: 10, slow: 30 };

interface Watched extends Lagging {
  readonly since: string;
  readonly looks: number;
  /** The causes that were told; empty: it is not stalled yet. */
  readonly told: Set<string>;
  /** Its last cause that was not `unexplained`, and the look that found it. */
  readonly explained: { readonly cause: RelightError; readonly look: number } | undefined;
}

/** Finds the streams that are behind and have not moved, whatever the cause. */
export class Watchdog {
  #watched = new Map<string, Watched>();
  #open: readonly Stall[] = [];
  #lookedAt: string | undefined;

  /** Call it about every second, with the streams that have not moved since the last call. `now`: RFC 3339. */
  look(unmoved: Iterable<Lagging>, now: string): StallNews {
    const before = this.#watched;
    this.#watched = new Map();
    const news: Watched[] = [];
    for (const one of unmoved) {
      const watched = nextWatched(before.get(keyOf(one)), one, this.#lookedAt ?? now);
      this.#watched.set(keyOf(one), watched);
      if (watched.looks < (one.isSlow ? looksAllowed.slow : looksAllowed.usual)) continue;
      const kind = kindOf(watched.cause());
      if (!watched.told.has(kind)) news.push(watched);
      watched.told.add(kind);
    }
    this.#lookedAt = now;
    const { open = [], ended = [] } = Object.groupBy(this.#open, ({ streams }) =>
      streams.some((one) => this.#watched.has(keyOf(one))) ? "open" : "ended",
    );
    const began = byCause(news);
    // Streams that get a new cause end only once.
    const renewed = new Set(news.map(keyOf));
    this.#open = [...open.filter(({ streams }) => !streams.every((one) => renewed.has(keyOf(one)))), ...began];
    return { began, ended };
  }

  /** The streams that are stalled now, with their causes as they are now. */
  get stalls(): readonly Stall[] {
    return byCause([...this.#watched.values()].filter(({ told }) => told.size > 0));
  }

  /** The same for all streams that had not moved at the last look. */
  get suspects(): readonly Stall[] {
    return byCause([...this.#watched.values()]);
  }

  /** Groups any streams by their causes. Those that have moved at the last look are behind since `now`. */
  stallsOf(streams: readonly Lagging[], now: string): readonly Stall[] {
    return byCause(streams.map((one) => ({ ...one, since: this.#watched.get(keyOf(one))?.since ?? now })));
  }
}

/**
 * A cause ends before its stall does: after a server restart, a stream is reachable but has not had its next step yet.
 * So the last cause stands until the stream has had time to move.
 */
function nextWatched(before: Watched | undefined, stream: Lagging, lookedAt: string): Watched {
  const { since = lookedAt, told = new Set<string>() } = before ?? {};
  const looks = (before?.looks ?? 0) + 1;
  const observed = stream.cause();
  const explained = observed.code === unexplained ? before?.explained : { cause: observed, look: looks };
  const recentCause = explained && looks - explained.look < looksAllowed.usual ? explained.cause : undefined;
  const cause = (): RelightError => {
    const current = stream.cause();
    return current.code === unexplained ? (recentCause ?? current) : current;
  };
  return { ...stream, since, looks, told, explained, cause };
}

/** Errors of requests name their stream, so only their codes can be compared. */
const kindOf = ({ code, message, context }: RelightError): string =>
  (context.subject ?? context.stream) === undefined ? message : code;

function byCause(streams: readonly Pick<Watched, keyof Lagging | "since">[]): readonly Stall[] {
  const sorted = streams.map((one) => ({ ...one, error: one.cause() })).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  return [...Map.groupBy(sorted, ({ error }) => kindOf(error)).values()].map((same) => ({
    streams: same.map(({ account, stream }) => ({ account, stream })),
    since: same.map(({ since }) => since).sort()[0] as string,
    cause: same[0]?.error as RelightError,
  }));
}
