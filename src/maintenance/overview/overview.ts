import { type LossStatus, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { withoutUnnamedDuplicates } from "../../repository/losses/unreachable-accounts.ts";
import { coverage, type StreamTarget } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { isInFuture } from "../../repository/snapshots/times.ts";
import { newestTime } from "../../time/newest-time.ts";
import { effectiveTargetFinder } from "./effective-targets.ts";
import type { RepositoryFacts, StreamDrills } from "./facts.ts";
import { isOldBackup, type TestedBackup } from "./tested-backups.ts";

/** What would happen to one stream if it were lost now. */
export interface StreamOverview {
  readonly account: string;
  readonly stream: string;
  readonly messages: number;
  /** Everything until then can be restored; RFC 3339. */
  readonly safeUntil: string;
  /** Messages of this time would be lost, in ms. */
  readonly lossMs: number;
  readonly target: StreamTarget;
  /** How long its restore takes, by its last drill and what it holds now; null: no drill has shown it. */
  readonly restoreMs: number | null;
  /** That drill restored only the newest part, and read the rest. So `restoreMs` is an estimate. */
  readonly isPartlyDrilled?: true;
  /** Only if it would miss its `rto`, and has a tail: an estimate for `restore --tail`. */
  readonly tailMs?: number;
  /**
   * When a drill last restored it and found it right; null: never. If that drill restored an old backup and there are
   * newer ones, it is the time of that backup.
   */
  readonly provenAt: string | null;
  /** What that drill restored, if it is known. */
  readonly testedBackup?: TestedBackup & { readonly isOld: boolean };
  /** When all its stored messages were last compared with the server; null: never. */
  readonly comparedAt: string | null;
  /** The last drill found differences. */
  readonly hasFailedDrill: boolean;
  /** Whether the account has it, as far as backups and restores tell. */
  readonly isPresent: boolean;
  /** Since when the account no longer has it; null: it has. */
  readonly vanishedAt: string | null;
}

/** The same for every backed-up stream that is neither released nor excluded. */
export interface RepositoryOverview {
  /** RFC 3339. */
  readonly at: string;
  /** By account and name. */
  readonly streams: readonly StreamOverview[];
  /** Of the streams that the accounts have; null: there is none. */
  readonly total: OverviewTotal | null;
  readonly verifiedAt: string | null;
}

export interface OverviewTotal {
  readonly streams: number;
  /** Of the stream that would lose most. */
  readonly lossMs: number;
  /** All restores, one after another, and what the last drill of the whole site took besides; null: of some it is not known. */
  readonly restoreMs: number | null;
  /** How many streams were drilled only in part, if any. `restoreMs` is then an estimate. */
  readonly partlyDrilled?: number;
  /** Since when every stream is proven; null: some never were. */
  readonly provenAt: string | null;
  /** Set if some stream was tested only with an old backup: the time of the oldest one. */
  readonly oldTestedBackupAt?: string;
}

/**
 * Answers what would be lost, how long it would take to be back, and when that was last proven. Pure. `now`: by the
 * store's clock.
 */
export function overviewOf(facts: RepositoryFacts, now: Date): RepositoryOverview {
  const targets = facts.newest.targets?.content;
  const isCovered = targets && coverage(targets);
  const targetOf = targets && effectiveTargetFinder(targets);
  // Invariant: only an exclusion hides a backed-up stream. Which accounts the agent reaches today must not.
  const covered = withoutUnnamedDuplicates(facts.streams).filter((entry) => isCovered?.(entry));
  const statusOf = lossStatusFinder(facts.restores);
  const streams = covered
    .sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
    .map((entry) => {
      const target = (targetOf as NonNullable<typeof targetOf>)(entry);
      const followed = facts.followed?.streams.get(keyOf(entry));
      const stored = followed && followed.takenAt > entry.takenAt ? followed : entry;
      const confirmed = facts.confirmed?.get(keyOf(entry)) ?? "";
      const last = confirmed > stored.takenAt ? { ...stored, takenAt: confirmed } : stored;
      const row = streamOverview(last, {
        target,
        drills: facts.drills.get(keyOf(entry)),
        backup: entry,
        status: statusOf(stored),
        now,
      });
      const share = missesBackWithin(row) ? facts.tailShares?.get(keyOf(entry)) : undefined;
      const wholeMs = row.restoreMs ?? 0;
      return share === undefined ? row : { ...row, tailMs: Math.max(share * wholeMs, Math.min(fixedMs, wholeMs)) };
    });
  return {
    at: now.toISOString(),
    streams,
    total: totalOf(streams, facts.newest["drill-site"]?.content.beyondStreamsMs ?? 0),
    verifiedAt: facts.newest.verification?.at ?? null,
  };
}

/** The time of the last backup, or of the restore that has brought the stream back since. Pure. */
export const atRiskSince = ({ safeUntil, lossMs }: StreamOverview, now: number): string =>
  newestTime([safeUntil, new Date(now - lossMs).toISOString()]);

/** Pure. */
export const missesBackWithin = ({ restoreMs, target: { backWithinMs } }: StreamOverview): boolean =>
  restoreMs !== null && backWithinMs !== null && restoreMs > backWithinMs;

/** What even the smallest tail takes. */
const fixedMs = 1_000;

/** Below this number of messages, fixed costs dominate the time of a restore. */
const fewMessages = 10_000;

interface StreamContext {
  readonly target: StreamTarget;
  readonly drills: StreamDrills | undefined;
  /** The stream's entry in the last snapshot, without what followers have added. */
  readonly backup: StreamEntry;
  readonly status: LossStatus;
  readonly now: Date;
}

function streamOverview(entry: StreamEntry, { target, drills, backup, status, now }: StreamContext): StreamOverview {
  const { account, stream, messages, takenAt } = entry;
  const { isPresent, missingSince, returnedAt } = status;
  // The new messages of a restored stream are at risk from the restore on.
  const age = now.getTime() - Date.parse(returnedAt ?? takenAt);
  // A backup from the future may be of any age, so it must not look fresh until that time.
  const lossMs = isInFuture(takenAt, now) ? -age : Math.max(0, age);
  const proven = drills?.proven;
  const growth = proven ? Math.max(1, messages / Math.max(proven.messages, fewMessages)) : 1;
  return {
    account,
    stream,
    messages,
    safeUntil: takenAt,
    target,
    isPresent,
    vanishedAt: missingSince,
    lossMs: isPresent ? lossMs : 0,
    restoreMs: proven ? proven.restoreMs * growth : null,
    ...(proven?.isPartial && { isPartlyDrilled: true }),
    ...restoreTest(proven, backup, target),
    comparedAt: entry.compared?.at ?? null,
    hasFailedDrill: drills?.hasFailed ?? false,
  };
}

function restoreTest(
  proven: StreamDrills["proven"] | undefined,
  last: StreamEntry,
  { loseAtMostMs }: StreamTarget,
): Pick<StreamOverview, "provenAt" | "testedBackup"> {
  if (!proven?.backup) return { provenAt: proven?.at ?? null };
  const isOld = isOldBackup(proven.backup, loseAtMostMs);
  // Without a newer backup that a drill can restore, another drill would be due for ever.
  const hasNewerBackup = last.takenAt > proven.backup.at && !last.isSafety;
  return {
    provenAt: isOld && hasNewerBackup ? proven.backup.at : proven.at,
    testedBackup: { ...proven.backup, isOld },
  };
}

function totalOf(streams: readonly StreamOverview[], siteMs: number): OverviewTotal | null {
  const present = streams.filter(({ isPresent }) => isPresent);
  if (present.length === 0) return null;
  const restores = present.map(({ restoreMs }) => restoreMs);
  const proofs = present.map(({ provenAt }) => provenAt);
  const [oldTestedBackupAt] = present
    .flatMap(({ testedBackup }) => (testedBackup?.isOld ? testedBackup.at : []))
    .sort();
  const partlyDrilled = present.filter(({ isPartlyDrilled }) => isPartlyDrilled).length;
  return {
    streams: present.length,
    lossMs: present.reduce((most, { lossMs }) => Math.max(most, lossMs), 0),
    restoreMs: restores.includes(null) ? null : restores.reduce<number>((sum, one) => sum + (one ?? 0), siteMs),
    ...(partlyDrilled > 0 && { partlyDrilled }),
    ...(oldTestedBackupAt && { oldTestedBackupAt }),
    provenAt: proofs.includes(null) ? null : ([...proofs].sort()[0] ?? null),
  };
}
