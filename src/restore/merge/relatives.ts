import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { highestCopied, isCreatedSince } from "../../source/merge/copied-again.ts";
import type { MirrorInput } from "../../source/merge/extend-by-mirrors.ts";
import { firstFrom, type History, openHistory } from "../../source/merge/history.ts";
import { selected } from "../../source/merge/merge-histories.ts";
import type { Renumbering } from "../../source/merge/renumbering.ts";
import { ignoreUnlessCancelled, type LiveCopy } from "../plan/live-copies.ts";
import { localOriginOf } from "../plan/mirror-ahead.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { liveHistory } from "./live-history.ts";

/** The streams that copy a stream which is merged, and those that it copies. */
export interface Relatives {
  readonly copies: readonly LiveCopy[];
  /** What the same run has of copies: their backups, and what it has saved of them. */
  readonly backedUp: readonly { readonly config: StreamConfig; readonly source: BackupSource }[];
  /** Its origins that the same run merges, by the names that its headers give them. */
  readonly origins: ReadonlyMap<string, MergedOrigin>;
}

export interface MergedOrigin {
  readonly renumbering: Renumbering | undefined;
  /** What it will hold. Undefined: the server has that. */
  readonly merged: History | undefined;
}

/** An origin as it is after the run. Undefined if it does not exist or cannot be read. Throws CANCELLED. */
export async function openOrigin(
  session: Session,
  name: string,
  { origins }: Relatives,
  signal: AbortSignal | undefined,
): Promise<History | undefined> {
  return origins.get(name)?.merged ?? (await openLive(session, name, signal));
}

/** Undefined if the stream does not exist or cannot be read. Throws CANCELLED. */
async function openLive(session: Session, name: string, signal: AbortSignal | undefined): Promise<History | undefined> {
  const info = await fetchLeaderInfo(session, name).catch(ignoreUnlessCancelled);
  return info && (await liveHistory(session, info, signal).catch(ignoreUnlessCancelled));
}

/** Where the origin of a mirror ends after the run. Undefined if that is unknown. Throws CANCELLED. */
export async function originLastSequence(
  session: Session,
  config: StreamConfig,
  { origins }: Relatives,
): Promise<number | undefined> {
  const name = localOriginOf(config);
  if (name === undefined) return undefined;
  // A busy origin and its mirror may both have passed the end of the origin's plan.
  const info = await fetchLeaderInfo(session, name).catch(ignoreUnlessCancelled);
  const { merged, renumbering } = origins.get(name) ?? {};
  // Until its swap, the origin's newer messages still have their old sequences.
  const liveEnd = info && info.state.last_seq + (merged && renumbering ? renumbering.by : 0);
  const ends = [liveEnd, merged?.lastSequence].filter((end) => end !== undefined);
  return ends.length > 0 ? Math.max(...ends) : undefined;
}

/** The streams that may have what a backup lacks: the stream's mirrors, and the origin of a mirror. Pure. */
export function mirrorInputs(
  session: Session,
  { config, older, newer }: { readonly config: StreamConfig; readonly older: History; readonly newer: History },
  relatives: Relatives,
  signal: AbortSignal | undefined,
): MirrorInput[] {
  const live = relatives.copies
    .filter(({ info, home }) => !home && filtersOf(info.config))
    .map(
      ({
        info: {
          config: { name },
        },
        seen,
      }) => ({ stream: name, lastSequence: seen, open: () => openLive(session, name, signal) }),
    );
  const backedUp = relatives.backedUp
    .filter((one) => filtersOf(one.config))
    .map(({ config: { name }, source }) => ({
      stream: name,
      lastSequence: Number.MAX_SAFE_INTEGER,
      open: () => openHistory(source, signal).catch(ignoreUnlessCancelled),
    }));
  const origin = config.mirror;
  const subjects = filtersOf(config);
  if (!origin || origin.external || !subjects) return [...live, ...backedUp];
  const open = async (wanted: SequenceRanges): Promise<History | undefined> => {
    const history = await openOrigin(session, origin.name, relatives, signal);
    const end = await firstFrom(older, older.sequences.last);
    if (!history || !end || (await isCreatedSince(history, end.time))) return undefined;
    const among = history.sequences.intersection(wanted);
    return {
      ...history,
      sequences: subjects.length > 0 ? await selected(history, among, { subjects }, signal) : among,
    };
  };
  // The mirror itself fetches what comes after its last sequence.
  return [{ stream: origin.name, lastSequence: newer.lastSequence, open }, ...live, ...backedUp];
}

/** Which subjects of its origin a mirror copies (empty: all), and whether it stores them under other ones. Pure. */
export function mirroredSubjects({ mirror, subject_transform }: StreamConfig): {
  readonly subjects: readonly string[];
  readonly changesSubjects: boolean;
} {
  const transforms = (mirror?.subject_transforms ?? []) as readonly { readonly src?: string; readonly dest?: string }[];
  const filter = mirror?.filter_subject ? [String(mirror.filter_subject)] : [];
  return {
    subjects: [...transforms.map(({ src }) => src || ">"), ...filter],
    changesSubjects: Boolean(subject_transform) || transforms.some(({ src, dest }) => dest && dest !== (src || ">")),
  };
}

/** The filters of a mirror that keeps the subjects of its origin. Undefined for any other stream. */
function filtersOf(config: StreamConfig): readonly string[] | undefined {
  const { subjects, changesSubjects } = mirroredSubjects(config);
  return config.mirror && !changesSubjects ? subjects : undefined;
}

/** The highest sequence of a stream that the backups of its copies have seen. Throws CANCELLED. */
export async function highestBackedUp(
  stream: string,
  { backedUp }: Relatives,
  signal: AbortSignal | undefined,
): Promise<number> {
  const seenBy = async ({ config, source }: Relatives["backedUp"][number]): Promise<number> =>
    config.mirror
      ? (await source.describe(signal)).facts.streamLastSequence
      : await highestCopied(await openHistory(source, signal), stream, signal);
  // A damaged backup is reported when its own stream is planned.
  const seen = await Array.fromAsync(backedUp, async (one) => (await seenBy(one).catch(ignoreUnlessCancelled)) ?? 0);
  return Math.max(0, ...seen);
}
