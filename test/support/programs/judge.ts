// The verdict on one program after one event. It imports nothing. Times are in ms since the epoch.

/** A job that the server, or for Litestream the database, has acknowledged. */
export interface Job {
  readonly name: string;
  readonly sentAt: number;
  readonly acceptedAt: number;
}

/** One time that the program has done a job. */
export interface Run {
  readonly name: string;
  readonly at: number;
}

/** A period whose jobs Relight has reported as lost. */
export interface Gap {
  readonly from: number;
  readonly until: number;
  /** Infinity if Relight has said that the number is unknown. */
  readonly messages: number;
}

/** What Relight has to say after an event. A loss needs a command too, and may raise an alarm. */
export type Expected = "nothing" | "a command" | "a loss";

export interface Evidence {
  readonly jobs: readonly Job[];
  /** Oldest first. */
  readonly runs: readonly Run[];
  /** When the last backup before the event began. It has every job that was accepted earlier. */
  readonly backedUpAt: number;
  /** When the operator first typed a command that changes something. Undefined if Relight has printed none. */
  readonly changedAt: number | undefined;
  /** When the operator had done all that Relight asked for. */
  readonly recoveredAt: number;
  readonly gaps: readonly Gap[];
  /** How many messages the plans said may or will be delivered again. */
  readonly announcedRepeats: number;
  /** The alarms that the operator found after the event. */
  readonly alarms: readonly string[];
  readonly expected: Expected;
  /** The alarms that a last backup and the status still show. */
  readonly openAlarms: readonly string[];
}

export interface Verdict {
  /** Empty if all is well. */
  readonly faults: readonly string[];
  /** Jobs that were not done, and that Relight has reported as lost. */
  readonly excused: number;
  readonly repeats: number;
}

/** The jobs that are not done, and that no report excuses. */
export function owedJobs(evidence: Pick<Evidence, "jobs" | "runs" | "gaps" | "backedUpAt" | "recoveredAt">): Job[] {
  const { gaps, backedUpAt, recoveredAt } = evidence;
  const isExcused = ({ sentAt, acceptedAt }: Job): boolean =>
    acceptedAt >= backedUpAt &&
    sentAt <= recoveredAt &&
    gaps.some(({ from, until }) => acceptedAt >= from && sentAt <= until);
  return undone(evidence).filter((job) => !isExcused(job));
}

function undone({ jobs, runs }: Pick<Evidence, "jobs" | "runs">): Job[] {
  const done = new Set(runs.map(({ name }) => name));
  return jobs.filter(({ name }) => !done.has(name));
}

/** What the event itself repeats before the operator changes anything is not Relight's doing. */
function repeatsOf({ runs, changedAt = Infinity }: Evidence): Run[] {
  const seen = new Set<string>();
  const again: Run[] = [];
  for (const run of runs) {
    if (seen.has(run.name) && run.at >= changedAt) again.push(run);
    seen.add(run.name);
  }
  return again;
}

function workFaults(evidence: Evidence, owed: readonly Job[]): string[] {
  const isNew = ({ sentAt }: Job): boolean => sentAt > evidence.recoveredAt;
  const fresh = evidence.jobs.filter(isNew).length;
  if (fresh === 0) return ["no job was accepted after the recovery"];
  return owed.filter(isNew).length === fresh ? [`none of the ${fresh} jobs that came after the recovery was done`] : [];
}

/** Where Relight has counted what is lost, no more may be missing. */
function countFaults(evidence: Evidence, owed: readonly Job[]): string[] {
  const isCounted = ({ messages }: Gap): boolean => Number.isFinite(messages);
  const reported = evidence.gaps.filter(isCounted).reduce((sum, { messages }) => sum + messages, 0);
  const lost = owedJobs({ ...evidence, gaps: evidence.gaps.filter((gap) => !isCounted(gap)) }).length - owed.length;
  return lost > reported ? [`${lost} jobs are lost, and the result said ${reported}`] : [];
}

const some = (all: readonly { readonly name: string }[]): string =>
  all.length === 1 ? `${all[0]?.name}` : `from ${all[0]?.name} to ${all.at(-1)?.name}`;

export function judge(evidence: Evidence): Verdict {
  const { jobs, backedUpAt, announcedRepeats, alarms, expected, changedAt, openAlarms } = evidence;
  const owed = owedJobs(evidence);
  const backedUp = owed.filter(({ acceptedAt }) => acceptedAt < backedUpAt).length;
  const excused = undone(evidence).length - owed.length;
  const repeats = repeatsOf(evidence);
  const faults = [
    ...workFaults(evidence, owed),
    ...(owed.length > 0
      ? [`${owed.length} of ${jobs.length} jobs were not done (${some(owed)}); ${backedUp} of them are in the backup`]
      : []),
    ...countFaults(evidence, owed),
    ...(repeats.length > announcedRepeats
      ? [`${repeats.length} jobs were done again (${some(repeats)}), and the plan said ${announcedRepeats}`]
      : []),
    ...(expected !== "nothing" && changedAt === undefined ? ["Relight has printed no command"] : []),
    ...(expected === "a loss" ? [] : alarms.map((text) => `false alarm: ${text}`)),
    ...openAlarms.map((text) => `still open: ${text}`),
  ];
  return { faults, excused, repeats: repeats.length };
}
