/** The oracle of the queue histories. It imports nothing, and all times are in ms on the test's clock. */

/** What the publisher and the workers recorded about one job that the stream has acknowledged. */
export interface JobRecord {
  readonly id: number;
  readonly subject: string;
  readonly sequence: number;
  readonly sentAt: number;
  readonly storedAt: number;
  /** For each consumer that should receive the job, the times at which its worker ran it. */
  readonly runs: readonly (readonly JobRun[])[];
}

export interface JobRun {
  readonly at: number;
  /** When the server confirmed the acknowledgement. */
  readonly confirmedAt: number | undefined;
}

export interface PurgeRecord {
  readonly request: { readonly filter?: string; readonly seq?: number };
  readonly answeredAt: number;
  readonly removed: number;
  readonly remaining: number;
  readonly wasAgentListening: boolean;
  /** The last sequence of the last backup that was complete before the purge. */
  readonly backedUpSequence: number;
  /** A follower that keeps its RPO has all jobs that were stored by this time. 0 if there is none. */
  readonly followedUntil: number;
}

export interface QueueObservation {
  readonly jobs: readonly JobRecord[];
  readonly purge: PurgeRecord | undefined;
  readonly alarm: { readonly at: number; readonly text: string; readonly hasEnded: boolean } | undefined;
  /** Whether `relight undo` without a name has ever listed the queue. */
  readonly wasListed: boolean;
  /** When the operator began to undo the purges. */
  readonly repairAt: number;
  readonly undo: { readonly exitCode: number | null; readonly output: string } | undefined;
}

export interface Violation {
  readonly kind: "false alarm" | "listed" | "no alarm" | "open alarm" | "lost jobs" | "repeated jobs" | "error";
  readonly text: string;
}

export interface QueueVerdict {
  readonly violations: readonly Violation[];
  readonly outcome:
    | "healthy"
    | "small purge"
    | "undone"
    | "undone without an event"
    | "asked for a time"
    | "not played";
  readonly restoredJobs: number;
  /** Jobs that survived the purge and were finished well after it, and so must not run again. */
  readonly checkedSurvivors: number;
}

/** Far more than the agent needs, so that a busy machine does not cause a failure. */
export const alarmTimeoutMs = 45_000;
/** A survivor that is finished sooner after the purge may be in no later backup, and then looks purged. */
const wellAfterMs = 3_000;

/** Pure. */
export function judgeQueue(observation: QueueObservation): QueueVerdict {
  const { jobs, purge, alarm, undo, repairAt } = observation;
  const isPurged = (job: JobRecord): boolean => purge !== undefined && matchesPurge(job, purge);
  const isRecoverable = (job: JobRecord): boolean => purge !== undefined && isLarge(purge) && isCovered(job, purge);
  const lost = jobs.filter((job) => !isFinished(job) && (!isPurged(job) || isRecoverable(job)));
  const finishedBefore = jobs.filter((job) => lastConfirmation(job) < repairAt);
  const repeated = finishedBefore.filter((job) => ranSince(job, repairAt));

  if (!purge || !isLarge(purge)) {
    const violations = [
      ...violationIf(alarm !== undefined, "false alarm", alarm?.text ?? ""),
      ...violationIf(!purge && observation.wasListed, "listed", "`relight undo` listed a healthy queue"),
      ...jobViolation("lost jobs", lost),
      ...jobViolation("repeated jobs", repeated),
    ];
    return { violations, outcome: purge ? "small purge" : "healthy", restoredJobs: 0, checkedSurvivors: 0 };
  }

  const restoredJobs = jobs.filter((job) => isPurged(job) && ranSince(job, repairAt)).length;
  const openAlarm = violationIf(alarm?.hasEnded === false, "open alarm", alarm?.text ?? "");
  const hasChangedNothing = restoredJobs + repeated.length === 0 && lost.every(isPurged);
  if (!purge.wasAgentListening && hasChangedNothing && /relight undo .*--at /.test(undo?.output ?? "")) {
    return { violations: [], outcome: "asked for a time", restoredJobs, checkedSurvivors: 0 };
  }

  // The alarm follows the first backup after the purge. Without an event, nothing promises such a backup.
  const survivorsKnownAt = purge.wasAgentListening
    ? Math.max(purge.answeredAt + wellAfterMs, alarm?.at ?? 0)
    : repairAt;
  const survivors = finishedBefore.filter((job) => !isPurged(job) && lastConfirmation(job) > survivorsKnownAt);
  const repeatedSurvivors = survivors.filter((job) => ranSince(job, repairAt));
  const isAlarmInTime = alarm !== undefined && alarm.at - purge.answeredAt <= alarmTimeoutMs;
  const size = `none in ${alarmTimeoutMs} ms after ${purge.removed} of ${purge.removed + purge.remaining} were purged`;
  const violations = [
    ...violationIf(purge.wasAgentListening && !isAlarmInTime, "no alarm", size),
    ...violationIf(undo !== undefined && undo.exitCode !== 0, "error", `the undo exited with code ${undo?.exitCode}`),
    ...openAlarm,
    ...jobViolation("lost jobs", lost),
    ...jobViolation("repeated jobs", repeatedSurvivors),
  ];
  const outcome = purge.wasAgentListening ? "undone" : "undone without an event";
  return { violations, outcome, restoredJobs, checkedSurvivors: survivors.length };
}

/** Whether a purge reaches the threshold of an alarm. */
export const isLarge = ({ removed, remaining }: Pick<PurgeRecord, "removed" | "remaining">): boolean =>
  removed > 0 && removed >= Math.min(1_000, (removed + remaining) / 10);

/** Includes jobs that were already finished, and those whose publication raced with the purge. */
function matchesPurge({ subject, sequence, sentAt }: JobRecord, { request, answeredAt }: PurgeRecord): boolean {
  const matchesFilter = subject.startsWith(request.filter?.replace(/>$/, "") ?? "");
  return sentAt <= answeredAt && matchesFilter && sequence < (request.seq ?? Number.POSITIVE_INFINITY);
}

const isCovered = ({ sequence, storedAt }: JobRecord, purge: PurgeRecord): boolean =>
  sequence <= purge.backedUpSequence || storedAt <= purge.followedUntil;

const isFinished = ({ runs }: JobRecord): boolean => runs.every((ofConsumer) => ofConsumer.length > 0);

const ranSince = ({ runs }: JobRecord, time: number): boolean =>
  runs.some((ofConsumer) => ofConsumer.some(({ at }) => at >= time));

/** When the last consumer first acknowledged the job, which removed it from the stream. Infinite if one never did. */
function lastConfirmation({ runs }: JobRecord): number {
  const firstConfirmation = (ofConsumer: readonly JobRun[]): number =>
    Math.min(...ofConsumer.flatMap(({ confirmedAt }) => confirmedAt ?? []));
  return Math.max(...runs.map(firstConfirmation));
}

const violationIf = (isViolated: boolean, kind: Violation["kind"], text: string): readonly Violation[] =>
  isViolated ? [{ kind, text }] : [];

function jobViolation(kind: Violation["kind"], jobs: readonly JobRecord[]): readonly Violation[] {
  const sequences = jobs.map(({ sequence }) => sequence);
  const text = `${jobs.length}, with sequences from ${Math.min(...sequences)} to ${Math.max(...sequences)}`;
  return violationIf(jobs.length > 0, kind, text);
}
