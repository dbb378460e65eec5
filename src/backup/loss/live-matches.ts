import { ignoring } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import { subjectText } from "../../formats/subjects/subject-text.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { readOutlines } from "../../jetstream/capture/read-outlines.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";

export type LiveSource = Context & { readonly session: Pick<Session, "api"> };

/** Pure. */
export function subjectMatcher(filters: readonly string[]): (subject: string) => boolean {
  const patterns = filters.map((filter) => new SubjectPattern(filter));
  return (subject) => patterns.some((pattern) => pattern.covers(subject));
}

/** Passes on the subjects of the live messages from `first` to `last`. Returns false if the server did not send all. */
export async function readLiveSubjects(
  source: LiveSource,
  info: StreamInfo,
  { first, last }: Pick<SequenceRanges, "first" | "last">,
  take: (sequence: number, subject: string) => void,
): Promise<boolean> {
  try {
    const range = { from: first, through: last, signal: source.signal };
    await readOutlines(source.session.api, info, range, ({ sequence, subject }) =>
      take(sequence, subjectText(subject)),
    );
    return true;
  } catch (error) {
    return unlessCancelled(source)(error) ?? false;
  }
}

/** The live messages `among` that match a consumer's filters, as far as the server sends them. Throws only CANCELLED. */
export async function liveMatches(
  source: LiveSource,
  info: StreamInfo,
  among: SequenceRanges,
  config: Readonly<Record<string, unknown>>,
): Promise<SequenceRanges> {
  const matches = new SequenceRanges();
  if (among.count === 0) return matches;
  const isMatch = subjectMatcher(subjectsOf(config));
  await readLiveSubjects(source, info, among, (sequence, subject) => {
    if (isMatch(subject)) matches.append(sequence);
  });
  return matches.intersection(among);
}

/** Evidence that cannot be read proves nothing, and must not fail the backup. */
export const unlessCancelled =
  (context: Context) =>
  (error: unknown): undefined => {
    throwIfCancelled(context);
    return ignoring()(error);
  };
