import { suggested } from "../../hints/shell-command.ts";
import {
  type DataGap,
  emptyReport,
  failedReport,
  inAccount,
  joinReports,
  type LossReport,
  uncheckedReport,
} from "../../restore/plan/loss-report.ts";
import { hasLostMessages } from "../plan/best-backup.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { coverageOf } from "../plan/coverage.ts";
import type { View } from "../plan/view.ts";
import type { StreamCounters } from "../state/cluster-state.ts";
import { streamKey } from "../state/ledger.ts";

type Reports = ReadonlyMap<string, LossReport>;

/** The server may have lived for this long after it was last heard. */
const heartbeatMs = 1_000;

/**
 * What is known of the streams that a step gives up or restores, by key. It is noted before the step, because
 * afterwards no probe shows it, and the run may be killed. Pure.
 */
export function lossesBefore({ kind, target, givesUp, arguments: given }: PlanStep, view: View): Reports {
  const noted = ({ account, stream }: Named, takenAt: string | null): LossReport => {
    const key = streamKey(account, stream);
    // The step that gave up the last replica knew best when its server was lost.
    const wasGivenUp = view.memory.get(key)?.owed != null || (kind === "delete-stub" && takenAt === null);
    const earlier = wasGivenUp ? view.request.ledger.unreported?.[key]?.inNoBackup[0] : undefined;
    const gap = earlier?.from === takenAt ? earlier : gapOf(view, { account, stream }, takenAt);
    const unchecked = takenAt === null ? emptyReport : uncheckedReport(stream, suggested`relight status`);
    return inAccount({ ...unchecked, inNoBackup: [gap] }, account);
  };
  const { account, stream } = target;
  if (kind === "restore" && account !== null && stream !== null)
    return new Map([[streamKey(account, stream), noted({ account, stream }, given.takenAt)]]);
  return new Map(givesUp.map((one) => [streamKey(one.account, one.stream), noted(one, one.backup?.takenAt ?? null)]));
}

interface Named {
  readonly account: string;
  readonly stream: string;
}

/** `takenAt`: the time of the backup that the stream comes back from. Null: it has none. */
function gapOf(view: View, { account, stream }: Named, takenAt: string | null): DataGap {
  const until = lostBy(view, streamKey(account, stream));
  const coverages = (["lost", "last"] as const).map((which) => coverageOf(view, account, stream, which));
  const { baseline = null, backup = null } = coverages.find((one) => (one.backup?.takenAt ?? null) === takenAt) ?? {};
  const atLeast = (baseline && heldAfter(baseline, backup?.lastSeq ?? 0)) || undefined;
  if (takenAt === null) return { stream, from: null, until, messages: null, atLeast, hasNoBackup: true };
  return { stream, from: takenAt, until: later(until, takenAt), messages: null, atLeast };
}

/** Sequences alone would also count values that were overwritten, and jobs that were finished. */
export const heldAfter = ({ messages, firstSeq, lastSeq }: StreamCounters, sequence: number): number =>
  Math.max(0, Math.min(messages, lastSeq - sequence, messages - (sequence - firstSeq + 1)));

/** The latest time at which a stream can have been lost: when its servers restarted or fell silent, or else now. */
function lostBy({ memory, servers, streamsByKey, request }: View, key: string): string {
  const { loss } = memory.get(key) ?? {};
  if (loss && streamsByKey.get(key)?.state) return loss.until;
  const homes = (memory.get(key)?.servers ?? []).map((name) => servers.get(name));
  const ends = homes.map((home) => (home?.kind === "gone" ? Date.parse(home.aliveUntil) + heartbeatMs : Infinity));
  const isMoved = (streamsByKey.get(key)?.movedFrom.length ?? 0) > 0;
  if (ends.length === 0 || isMoved) return request.now;
  return new Date(Math.min(Math.max(...ends), Date.parse(request.now))).toISOString();
}

const later = (one: string, other: string): string => (Date.parse(one) > Date.parse(other) ? one : other);

/** What a restore tells beside its report. */
export interface RestoredLoss {
  readonly report: LossReport;
  /** The stream got messages that its backup lacks, or will copy them again. So the probes cannot count what is lost. */
  readonly isRefilled: boolean;
  /** A report without a gap is right. Otherwise it may only have found what a killed run had restored. */
  readonly knowsGap: boolean;
}

/** The report of a restore, with what the probes have seen of the loss. `noted` is from {@link lossesBefore}. Pure. */
export function lossAfter({ report, isRefilled, knowsGap }: RestoredLoss, noted: DataGap): LossReport {
  const atLeast = isRefilled ? undefined : noted.atLeast;
  const narrowed = report.inNoBackup.map((gap): DataGap => {
    // A gap that begins later is that of another loss.
    if (Date.parse(gap.from ?? "") > Date.parse(noted.until)) return gap;
    const until = Date.parse(gap.until) < Date.parse(noted.until) ? gap.until : noted.until;
    const isCounted = gap.messages !== null && gap.messages >= (atLeast ?? 0);
    return isCounted ? { ...gap, until } : { ...gap, from: gap.from ?? noted.from, until, messages: null, atLeast };
  });
  const inNoBackup = narrowed.length === 0 && (atLeast || !knowsGap) ? [{ ...noted, atLeast }] : narrowed;
  return inAccount({ ...report, inNoBackup }, noted.account ?? "");
}

/**
 * The report of a run that ends. `noted`: what the ledger has of this run and of killed ones. `missing`: the keys of the
 * streams that are not back. Pure.
 */
export function recoveryLossReport(noted: Reports, missing: readonly string[], view: View | null): LossReport {
  const reports = new Map(noted);
  if (view === null) return joinReports([...reports.values()]);
  // A stream that was released needs no step.
  const released = view.regressions
    .filter(({ kind, account, stream }) => kind !== "consumer-reset" && coverageOf(view, account, stream).released)
    .map(({ account, stream }) => streamKey(account, stream));
  for (const key of [...released.filter((one) => !noted.has(one)), ...missing]) {
    const account = key.slice(0, key.lastIndexOf("/"));
    const stream = key.slice(key.lastIndexOf("/") + 1);
    const backup = coverageOf(view, account, stream, "lost").backup ?? coverageOf(view, account, stream).backup;
    const { loss, owed } = view.memory.get(key) ?? {};
    if (loss && !owed && backup && !hasLostMessages(backup, loss)) {
      // The stream's backups have nothing to bring back, and the last one may be from after the loss.
      const gap = { stream, from: null, until: loss.until, messages: null };
      reports.set(key, inAccount({ ...emptyReport, inNoBackup: [gap] }, account));
      continue;
    }
    const inNoBackup = noted.get(key)?.inNoBackup ?? [gapOf(view, { account, stream }, backup?.takenAt ?? null)];
    const isSaved = !inNoBackup.some(({ hasNoBackup }) => hasNoBackup);
    // A backup that is damaged, or that this run was not given, may still have the stream.
    const isUnknown = !isSaved && !released.includes(key);
    const report = isUnknown
      ? uncheckedReport(stream)
      : { ...(isSaved ? failedReport(stream) : emptyReport), inNoBackup };
    reports.set(key, inAccount(report, account));
  }
  return joinReports([...reports].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, report]) => report));
}
