// The mirrors and sourcing streams of a bucket in other accounts and domains. They receive the writes of an undo too.
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import { copyName, type ExternalLiveCopy } from "../../plan/live-copies.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { BucketContents } from "./bucket-contents.ts";
import type { KeyWrite } from "./keys-situation.ts";
import { type DownstreamStream, hasWritesAfter, lastWriteOf } from "./newer-in-copies.ts";

interface BucketUndo {
  readonly info: StreamInfo;
  readonly backups: readonly BucketContents[];
  readonly writes: readonly KeyWrite[];
}

/**
 * The copies that may have the only value of a key that will be written. A bucket can have a mirror on each leaf node, so
 * this leaves out those that only repeat the live bucket or its backups. Pure.
 */
export function withOnlyValues(
  copies: readonly ExternalLiveCopy[],
  { info, backups, writes }: BucketUndo,
): ExternalLiveCopy[] {
  const lastWrite = lastWriteOf(backups);
  const isRecreated = (parseRfc3339(info.created) ?? 0n) > lastWrite;
  const hasLostWrites = writes.some(({ live, old }) => !live || (old !== undefined && live.time < old.entry.time));
  return copies.filter((copy) => {
    // A source gives its messages later times, so only its position shows that it ends with a backup.
    const endsWithBackup =
      copy.isExact && !isRecreated && backups.some(({ origin }) => origin.lastSequence === copy.seen);
    const mayDifferFromLive = hasLostWrites || isRecreated || copy.seen > info.state.last_seq;
    return mayDifferFromLive && !endsWithBackup && hasWritesAfter(copy.info, lastWrite);
  });
}

/**
 * The copies that may have a value which both the bucket and its backups lack. That includes a mirror with keys that were
 * created after the backups and then purged, for which the backups cause no write. Pure.
 */
export function withLostValues(copies: readonly ExternalLiveCopy[], undo: BucketUndo): ExternalLiveCopy[] {
  const lastWrite = lastWriteOf(undo.backups);
  const outlastsBucket = ({ kind, info }: ExternalLiveCopy): boolean =>
    kind === "mirror" && info.state.first_seq < undo.info.state.first_seq && hasWritesAfter(info, lastWrite);
  return [...new Set([...withOnlyValues(copies, undo), ...copies.filter(outlastsBucket)])];
}

/** Pure. */
export function externalCopyWarnings(copies: readonly ExternalLiveCopy[], writes: readonly KeyWrite[]): string[] {
  if (copies.length === 0 || writes.length === 0) return [];
  const names = shortNameList(copies.map((copy) => `"${copyName(copy)}"`));
  return [`the writes will also reach ${countText(copies.length, "stream")} in other accounts or domains: ${names}`];
}

/** For the endangered copies that this run cannot back up. Pure. */
export const unsavedCopyRefusals = (bucket: string, endangered: readonly DownstreamStream[]): Refusal[] =>
  endangered
    .filter(({ home }) => home && !home.session)
    .map((copy) => ({
      code: "unsaved-copy",
      text: `the writes could overwrite values that only downstream stream "${copyName(copy)}" has`,
      hint: `Restore this bucket separately, which backs up that stream first: ${shellCommand`relight undo ${bucket}`}`,
    }));
