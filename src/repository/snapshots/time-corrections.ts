import { newestTime } from "../../time/newest-time.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";
import type { StreamRecord } from "./stream-record.ts";
import { isInFuture } from "./times.ts";

/** Overrides the time of a snapshot that a wrong clock has dated, since snapshots are immutable. All times are RFC 3339. */
export interface TimeCorrection {
  readonly id: string;
  /** The time that counts for the snapshot, and for all that its run stored. */
  readonly time: string;
  /** The first and the last time that the run read from the wrong clock. */
  readonly from: string;
  readonly to: string;
  /** The packs with the run's records, which may outlive the snapshot. */
  readonly packs: readonly string[];
}

/** A run that seems to take longer than this has seen the clock jump. */
const longestRunMs = 24 * 3_600_000;

/** `stored`: the snapshot as it was written. Pure. */
export function correctionOf(
  stored: Pick<Snapshot, "id" | "started" | "finished" | "streams">,
  time: Date,
): TimeCorrection {
  const { id, started, finished, streams } = stored;
  const from = newestTime([started, new Date(Date.parse(finished) - longestRunMs).toISOString()]);
  const entriesOfRun = streams.filter(({ takenAt }) => takenAt >= from && !isInFuture(takenAt, Date.parse(finished)));
  return {
    id,
    time: time.toISOString(),
    from,
    to: newestTime([finished, ...entriesOfRun.map(({ takenAt }) => takenAt)]),
    packs: [...new Set(entriesOfRun.map(({ record }) => record.pack))],
  };
}

const covers = ({ from, to }: TimeCorrection, time: string): boolean => from <= time && time <= to;

/** Replaces wrong times while snapshots and records are read, so that comparing times gives their true order. */
export class TimeCorrections {
  readonly #byId: ReadonlyMap<string, TimeCorrection>;
  readonly #byPack: ReadonlyMap<string, readonly { readonly correction: TimeCorrection }[]>;

  /** Of two corrections for one snapshot, the later one in the list counts. */
  constructor(corrections: readonly TimeCorrection[] = []) {
    this.#byId = new Map(corrections.map((correction) => [correction.id, correction]));
    const pairs = [...this.#byId.values()].flatMap((correction) =>
      correction.packs.map((pack) => ({ pack, correction })),
    );
    this.#byPack = Map.groupBy(pairs, ({ pack }) => pack);
  }

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }

  /** Returns undefined if the time in the snapshot's id counts. */
  ofId(id: string): Date | undefined {
    const correction = this.#byId.get(id);
    return correction && new Date(correction.time);
  }

  /** Use it only for a time that is known to be wrong: a right clock reaches the same time one day. */
  ofTime(time: string): string | undefined {
    return [...this.#byId.values()].find((correction) => covers(correction, time))?.time;
  }

  snapshot(stored: Snapshot): Snapshot {
    const correction = this.#byId.get(stored.id);
    const finished = correction?.time ?? stored.finished;
    const finishedMs = Date.parse(finished);
    // A snapshot repeats entries of earlier ones. None of their times can be after its own end.
    const correct = (time: string): string => {
      if (correction && covers(correction, time)) return finished;
      if (time <= finished) return time;
      const isTolerableSkew = !correction && !isInFuture(time, finishedMs);
      if (isTolerableSkew) return time;
      const moved = this.ofTime(time) ?? finished;
      return Date.parse(moved) < finishedMs ? moved : finished;
    };
    const mayChange = ({ takenAt, vanishedAt, beforeLosses, auditedUntil, losses, compared }: StreamEntry): boolean =>
      Boolean(correction || vanishedAt || beforeLosses || losses) ||
      takenAt > finished ||
      (auditedUntil ?? "") > finished ||
      (compared?.at ?? "") > finished ||
      (compared?.since ?? "") > finished;
    const corrected = (entry: StreamEntry): StreamEntry => ({
      ...entry,
      takenAt: correct(entry.takenAt),
      vanishedAt: entry.vanishedAt && correct(entry.vanishedAt),
      beforeLosses: entry.beforeLosses?.map(correct),
      ...(entry.auditedUntil && { auditedUntil: correct(entry.auditedUntil) }),
      ...(entry.losses && {
        losses: entry.losses.map((loss) => ({
          ...loss,
          backupAt: correct(loss.backupAt),
          seenAt: correct(loss.seenAt),
          detectedAt: correct(loss.detectedAt),
        })),
      }),
      ...(entry.compared && {
        compared: {
          ...entry.compared,
          at: entry.compared.at && correct(entry.compared.at),
          since: correct(entry.compared.since),
        },
      }),
    });
    const streams = stored.streams.map((entry) => (mayChange(entry) ? corrected(entry) : entry));
    return { ...stored, started: correct(stored.started), finished, streams };
  }

  record(place: PiecePlace, stored: StreamRecord): StreamRecord {
    if (this.#byPack.size === 0) return stored;
    const correct = ({ pack }: PiecePlace, time: string): string =>
      this.#byPack.get(pack)?.find(({ correction }) => covers(correction, time))?.correction.time ?? time;
    return {
      ...stored,
      takenAt: correct(place, stored.takenAt),
      before: stored.before.map((pinned) => ({ ...pinned, takenAt: correct(pinned.record, pinned.takenAt) })),
    };
  }
}
