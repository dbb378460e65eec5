import { isDeepStrictEqual } from "node:util";
import { RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { compareSettings, type SettingsChanges } from "../../jetstream/compare-settings.ts";
import type { Repository } from "../../repository/repository.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wasMissing, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { isOtherBranch } from "../../repository/snapshots/stream-record.ts";
import { resolveChoice, type StreamState } from "../../source/choose-state.ts";
import { backupExpiredError } from "../../source/expired-streams.ts";
import { restoreWarnings } from "../../source/moment-warnings.ts";
import { isPattern, matchesStreamName } from "../../source/select-streams.ts";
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
 * Yields the streams that differ, by name. `moments`: snapshots or times, as {@link resolveChoice} takes them. `names`: only
 * these streams, unless it is empty. `onWarning` learns what is not exact at a time, also of streams that do not
 * differ. `onExpired` learns which streams cannot be compared, because a backup has expired. Throws STREAM_NOT_FOUND,
 * BACKUP_EXPIRED for a named stream, and what reading the repository throws.
 */
export async function* diffStreams(
  repository: Repository,
  moments: readonly [before: string, after: string],
  typed: readonly string[],
  onWarning?: (stream: string, text: string) => void,
  onExpired?: (streams: readonly StreamName[]) => void,
): AsyncGenerator<StreamDifference> {
  const first = await resolveChoice(repository, { snapshot: moments[0] });
  const second = await resolveChoice(repository, { snapshot: moments[1] });
  const before = first.states;
  const after = second.states;
  const states = new Map([...before, ...after]);
  const known = [...Array.from(states.values(), ({ entry }) => entry), ...first.expired, ...second.expired];
  const names = await withAccountKeys(repository, typed, known);
  for (const name of names) {
    if (known.some((entry) => matchesStreamName(entry, name))) continue;
    throw new RelightError(
      "STREAM_NOT_FOUND",
      `stream ${name} not found at either point in time${didYouMean(name, known)}`,
    );
  }
  const isMeant = (stream: StreamName): boolean =>
    names.length === 0 || names.some((name) => matchesStreamName(stream, name));
  const expired = new Map<string, StreamName>();
  for (const [moment, snapshot] of [[first, moments[0]] as const, [second, moments[1]] as const]) {
    // A stream that had been deleted by then needs no backup to be compared.
    for (const stream of moment.expired.filter((entry) => wasPresent(entry) && isMeant(entry))) {
      const isRequired = !onExpired || names.some((name) => !isPattern(name) && matchesStreamName(stream, name));
      if (isRequired) throw await backupExpiredError(repository, [stream], { snapshot });
      expired.set(keyOf(stream), stream);
    }
  }
  if (expired.size > 0) onExpired?.([...expired.values()]);
  for (const [stream, { entry }] of [...states].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (!isMeant(entry) || expired.has(stream)) continue;
    const a = before.get(stream);
    const b = after.get(stream);
    if (a && b && isSameState(a, b)) continue;
    const one = await open(repository, a);
    const other = await open(repository, b);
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
  if (state === undefined || wasMissing(state.entry)) return undefined;
  const reader = await StreamReader.open(repository, state);
  return state.until && Date.parse(reader.record.created) > state.until.getTime() ? undefined : reader;
}

const isSameState = (a: StreamState, b: StreamState): boolean =>
  !a.until &&
  !b.until &&
  wasPresent(a.entry) === wasPresent(b.entry) &&
  isDeepStrictEqual(a.entry.record, b.entry.record);

async function compare(
  stream: string,
  before: StreamReader | undefined,
  after: StreamReader | undefined,
): Promise<StreamDifference | undefined> {
  const had = await sequencesOf(before);
  const has = await sequencesOf(after);
  const whole = { stream, added: has, removed: had, config: [], consumers: [], before, after };
  if (!before) return after && { ...whole, change: "added" };
  if (!after) return { ...whole, change: "removed" };
  const a = before.record;
  const b = after.record;
  const settings = compareSettings(a, b);
  const isOther = a.created !== b.created || isOtherBranch(a, b);
  if (isOther) return { ...whole, ...settings, change: "replaced" };
  const added = has.difference(had);
  const removed = had.difference(has);
  if (added.count + removed.count + settings.config.length + settings.consumers.length === 0) return undefined;
  return { ...whole, ...settings, added, removed, change: "changed" };
}

const sequencesOf = async (reader: StreamReader | undefined): Promise<SequenceRanges> =>
  (await reader?.sequences()) ?? new SequenceRanges();
