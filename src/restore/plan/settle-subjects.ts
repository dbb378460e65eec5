import { subjectsOverlap } from "../../formats/subjects/subject-pattern.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import { type StreamEntry, wasMissing } from "../../repository/snapshots/snapshot.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { overlapCandidates } from "./overlap-candidates.ts";
import { readRecords } from "./read-records.ts";

/** A deleted stream that stays away, because a newer one has its subjects. */
export interface Superseded {
  readonly entry: StreamEntry;
  /** The name of the newer stream. */
  readonly by: string;
}

export interface SettledSubjects {
  /** In the given order. No two of one account have overlapping subjects. */
  readonly states: readonly StreamState[];
  readonly superseded: readonly Superseded[];
}

/**
 * Backups of different times may give one subject to two streams, which no server allows. The newer stream keeps it.
 * The older one stays away if `isUnwanted`, and else comes back without that subject. Throws the store's errors.
 */
export async function settleSubjects(
  repository: Repository,
  states: readonly StreamState[],
  isUnwanted: (entry: StreamEntry) => boolean,
): Promise<SettledSubjects> {
  const accounts = [...Map.groupBy(states, ({ entry }) => entry.account).values()].filter(({ length }) => length > 1);
  const configs = await readRecords(repository, accounts.flat(), ({ config }, state) => state.config ?? config);
  const changed = new Map<StreamState, StreamState | Superseded>();
  for (const own of accounts) {
    const ranked = own.toSorted(newestFirst).flatMap((state) => {
      const config = configs.get(state);
      return config ? { state, config } : [];
    });
    const winners = new Map<StreamState, readonly string[]>();
    for (const { state, config } of ranked) {
      const { subjects = [] } = config;
      const rivals = overlapCandidates(ranked, subjects);
      const takerOf = (subject: string): string | undefined =>
        rivals.find((one) => winners.get(one.state)?.some((theirs) => subjectsOverlap(subject, theirs)))?.config.name;
      const kept = subjects.filter((subject) => takerOf(subject) === undefined);
      const by = subjects.map(takerOf).find((name) => name !== undefined);
      if (by !== undefined && isUnwanted(state.entry)) {
        changed.set(state, { entry: state.entry, by });
        continue;
      }
      if (by !== undefined) changed.set(state, withOnly(state, config, kept, by));
      winners.set(state, kept);
    }
  }
  const all = states.map((state) => changed.get(state) ?? state);
  return {
    states: all.filter((one): one is StreamState => !("by" in one)),
    superseded: all.filter((one) => "by" in one),
  };
}

const newestFirst = ({ entry: a }: StreamState, { entry: b }: StreamState): number =>
  Number(wasMissing(a)) - Number(wasMissing(b)) || Date.parse(b.takenAt) - Date.parse(a.takenAt);

function withOnly(state: StreamState, config: StreamConfig, kept: readonly string[], by: string): StreamState {
  const { subjects = [], ...rest } = config;
  const lost = subjects.filter((subject) => !kept.includes(subject)).join(", ");
  return {
    ...state,
    config: kept.length > 0 ? { ...config, subjects: [...kept] } : rest,
    warnings: [
      ...(state.warnings ?? []),
      `subjects that overlap with the newer backup of ${by} are not restored: ${lost}`,
    ],
  };
}
