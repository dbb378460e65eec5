import type { Run } from "../../repository/runs/run.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { type BackupSelection, streamSelector } from "./account-streams.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

/** What a failed run leaves to the next one. */
export interface KeptProgress {
  /** How many streams are stored completely, and are in no snapshot yet. */
  readonly finished: number;
  /** The streams that are stored in part. `bytes`: what the repository has beyond their last backups. */
  readonly parts: readonly (Named & { readonly bytes: number })[];
}

/** Counts what is kept of the streams that a run has failed to back up. `backup`: its result, unless it threw. Pure. */
export function keptProgress(
  { kept, known }: Pick<Run, "kept" | "known">,
  backup: { readonly snapshot: Pick<Snapshot, "unexpected"> } | undefined,
  selection: BackupSelection,
): KeptProgress | undefined {
  const failed = new Set(backup?.snapshot.unexpected.filter(({ code }) => code === "failed").map(keyOf));
  const hasRunFailed = backup === undefined;
  const hasAccountFailed = (account: string): boolean => failed.has(keyOf({ account, stream: "*" }));
  const selects = streamSelector(selection, [...known.values()]);
  const hasFailed = ({ account, stream }: Named): boolean =>
    selects({ account, stream }) &&
    (hasRunFailed || hasAccountFailed(account) || failed.has(keyOf({ account, stream })));
  const parts = kept.parts.filter(hasFailed).map(({ account, stream, segments }) => {
    const committedPacks = new Set(known.get(keyOf({ account, stream }))?.packs);
    return {
      account,
      stream,
      bytes: segments.reduce((sum, segment) => sum + (committedPacks.has(segment.pack) ? 0 : segment.length), 0),
    };
  });
  const finished = kept.entries.filter(hasFailed).length;
  return finished + parts.length > 0 ? { finished, parts } : undefined;
}
