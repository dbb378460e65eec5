import { isDeepStrictEqual } from "node:util";
import { RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { compareSettings, type SettingsChanges } from "../../jetstream/compare-settings.ts";
import type { Repository } from "../../repository/repository.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { isOtherBranch } from "../../repository/snapshots/stream-record.ts";
import { type StreamState, statesOf } from "../../source/choose-state.ts";
import { restoreWarnings } from "../../source/moment-warnings.ts";
import { isNamed } from "../../source/select-streams.ts";
import { StreamReader } from "../../source/stream-reader.ts";
import { didYouMean } from "../../text/nearest-name.ts";

/** How a stream differs between two moments. */
export interface StreamDifference extends SettingsChanges {
  /** "APP/ORDERS". */
  readonly stream: string;
  /** "replaced" means that the stream was recreated or rolled back, so its sequences cannot be compared. */
  readonly change: "added" | "removed" | "replaced" | "changed";
  /** Sequences that only the later moment has. */
  readonly added: SequenceRanges;
  readonly removed: SequenceRanges;
  /** The stream at both moments. */
  readonly before: StreamReader | undefined;
  readonly after: StreamReader | undefined;
}

/**
 * Yields the streams that differ, by name. `moments`: snapshots or times, as {@link statesOf} takes them. `names`: only
 * these streams, unless it is empty. `onWarning` learns what is not exact at a time, also of streams that do not
 * differ. Throws STREAM_NOT_FOUND, and what reading the repository throws.
 */
export async function* diffStreams(
  repository: Repository,
  moments: readonly [before: string, after: string],
  typed: readonly string[],
  onWarning?: (stream: string, text: string) => void,
): AsyncGenerator<StreamDifference> {
  const before = await statesOf(repository, { snapshot: moments[0] });
  const after = await statesOf(repository, { snapshot: moments[1] });
  const states = new Map([...before, ...after]);
  const names = await withAccountKeys(
    repository,
    typed,
    [...states.values()].map(({ entry }) => entry),
  );
  for (const name of names) {
    if ([...states.values()].some(({ entry }) => isNamed(entry, name))) continue;
    const meant = didYouMean(
      name,
      [...states.values()].map(({ entry }) => entry),
    );
    throw new RelightError("STREAM_NOT_FOUND", `there was no stream ${name} at either time${meant}`);
  }
  for (const [stream, { entry }] of [...states].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (names.length > 0 && !names.some((name) => isNamed(entry, name))) continue;
    const [a, b] = [before.get(stream), after.get(stream)];
    if (a && b && isSameState(a, b)) continue;
    const [one, other] = [await open(repository, a), await open(repository, b)];
    for (const [state, reader] of [
      [a, one],
      [b, other],
    ] as const) {
      if (!state?.until || !reader) continue;
      for (const text of restoreWarnings(state, reader))
        onWarning?.(stream, `at ${state.until.toISOString()}, ${text}`);
    }
    const difference = await compare(stream, one, other);
    if (difference) yield difference;
  }
}

/** Returns undefined if the stream did not exist at that moment. */
async function open(repository: Repository, state: StreamState | undefined): Promise<StreamReader | undefined> {
  if (state === undefined || state.entry.vanishedAt !== null) return undefined;
  const reader = await StreamReader.open(repository, state);
  return state.until && Date.parse(reader.record.created) > state.until.getTime() ? undefined : reader;
}

const isSameState = (a: StreamState, b: StreamState): boolean =>
  !a.until &&
  !b.until &&
  a.entry.vanishedAt === b.entry.vanishedAt &&
  isDeepStrictEqual(a.entry.record, b.entry.record);

async function compare(
  stream: string,
  before: StreamReader | undefined,
  after: StreamReader | undefined,
): Promise<StreamDifference | undefined> {
  const [had, has] = [await sequencesOf(before), await sequencesOf(after)];
  const whole = { stream, added: has, removed: had, config: [], consumers: [], before, after };
  if (!before) return after && { ...whole, change: "added" };
  if (!after) return { ...whole, change: "removed" };
  const [a, b] = [before.record, after.record];
  const settings = compareSettings(a, b);
  const isOther = a.created !== b.created || isOtherBranch(a, b);
  if (isOther) return { ...whole, ...settings, change: "replaced" };
  const [added, removed] = [has.difference(had), had.difference(has)];
  if (added.count + removed.count + settings.config.length + settings.consumers.length === 0) return undefined;
  return { ...whole, ...settings, added, removed, change: "changed" };
}

const sequencesOf = async (reader: StreamReader | undefined): Promise<SequenceRanges> =>
  (await reader?.sequences()) ?? new SequenceRanges();
