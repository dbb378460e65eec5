import { isRelightError } from "../../errors.ts";
import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import { wildcardMatcher } from "../../text/wildcard.ts";
import { listReports, type Reports, readIntactReport, readReport } from "./reports.ts";
/**
 * What the agent promises. It is stored as a report, so that others who have the repository can judge it as the agent
 * does.
 */
export interface Targets {
  /** The accounts that are backed up. */
  readonly accounts: readonly TargetAccount[];
  /** Set if the agent finds the accounts by itself, through the system account. */
  readonly allAccounts?: true | undefined;
  /** Streams that are backed up: names or patterns; null: all. */
  readonly streams: readonly string[] | null;
  readonly exclude: readonly string[];
  /** Backed-up streams that earlier targets covered, and that these neither include nor exclude, as "ACCOUNT/STREAM". */
  readonly dropped?: readonly string[] | undefined;
  /** Streams whose messages are deleted on purpose. */
  readonly expectPurges?: readonly string[] | undefined;
  /** Streams that are deleted on purpose. A confirmed deletion is not a loss, and the backups expire. */
  readonly expectDeletions?: readonly string[] | undefined;
  /** Every stored message is compared with the server once in this time. Default: a week. */
  readonly compareWithinMs?: number | undefined;
  readonly loseAtMostMs: number;
  /** null: nothing is promised. */
  readonly backWithinMs: number | null;
  /** For some streams; of several that fit, the last one counts. */
  readonly exceptions: readonly TargetException[];
  /** How old the last verification, and the last drill of each stream, may be; null: this agent holds none. */
  readonly verifiedWithinMs: number | null;
  readonly provenWithinMs: number | null;
  /** The same for the last run of retention. */
  readonly retainedWithinMs?: number | null;
  /** Set if the agent reads the replicas of streams. Otherwise an earlier report about them no longer counts. */
  readonly verifiesReplicas?: true | undefined;
  /** How many shards of agents share the streams. Missing: one agent has them all. */
  readonly shards?: number | undefined;
  /** The further repositories that get copies. */
  readonly copies?: readonly CopyTarget[];
}

/** What the agent's file promises. It counts until an agent has stored its targets. */
export type FileTargets = Partial<Pick<Targets, "streams" | "exclude" | "loseAtMostMs" | "exceptions" | "copies">>;

export interface CopyTarget {
  readonly name: string;
  /** Its address. */
  readonly place: string;
  /** How old the last copy may be; null: nothing is promised. */
  readonly withinMs: number | null;
}

export interface TargetAccount {
  /** As the configuration names it: "context prod". */
  readonly label: string;
  /** null: it was never reached. */
  readonly name: string | null;
}

export interface TargetException {
  readonly match: string;
  readonly loseAtMostMs: number | null;
  readonly backWithinMs: number | null;
  /** Restores bring streams with a higher one back first. Default 0. */
  readonly priority?: number | undefined;
}

/** What the strictest of them allows to lose. */
export const strictestLossMs = ({ loseAtMostMs, exceptions }: Pick<Targets, "loseAtMostMs" | "exceptions">): number =>
  Math.min(loseAtMostMs, ...exceptions.flatMap((one) => one.loseAtMostMs ?? []));

/** The agent follows a stream that may lose less than this. */
export const followedBelowMs = 60_000;

interface Named {
  readonly account: string;
  readonly stream: string;
}

/** Whether a stream fits one of the patterns: "ORDERS", "KV_*" or "APP/ORDERS". */
export function streamMatcher(patterns: readonly string[]): (stream: Named) => boolean {
  const lastFit = lastFitFinder(patterns);
  return (stream) => lastFit(stream) >= 0;
}

/**
 * The index of the last pattern that a stream fits, or -1. A site has patterns for each of its accounts, so a stream is
 * not compared with those that begin with another account.
 */
export function lastFitFinder(patterns: readonly string[]): (stream: Named) => number {
  const matchers = patterns.map((pattern, index) => {
    const start = /^[^*/]*(?=\/)/.exec(pattern)?.[0];
    return { index, start, isFull: pattern.includes("/"), matches: wildcardMatcher(pattern) };
  });
  const byStart = Map.groupBy(matchers, ({ start }) => start);
  return ({ account, stream }) => {
    const full = `${account}/${stream}`;
    const among = (start: string | undefined): number =>
      byStart.get(start)?.findLast(({ isFull, matches }) => matches(isFull ? full : stream))?.index ?? -1;
    return Math.max(among(undefined), among(account.split("/", 1)[0]));
  };
}

/** Whether a stream of these accounts is backed up. */
export function coverage({ streams, exclude }: Pick<Targets, "streams" | "exclude">): (stream: Named) => boolean {
  const isMeant = streams === null ? () => true : streamMatcher(streams);
  const isExcluded = streamMatcher(exclude);
  return (stream) => isMeant(stream) && !isExcluded(stream) && !isTemporary(stream);
}

export interface StreamTarget {
  readonly loseAtMostMs: number;
  readonly backWithinMs: number | null;
}

/** The target of each stream. */
export function targetFinder(targets: Targets): (stream: Named) => StreamTarget {
  const lastFit = lastFitFinder(targets.exceptions.map(({ match }) => match));
  return (stream) => {
    const own = targets.exceptions[lastFit(stream)];
    return {
      loseAtMostMs: own?.loseAtMostMs ?? targets.loseAtMostMs,
      backWithinMs: own?.backWithinMs ?? targets.backWithinMs,
    };
  };
}

/** What the agent last stored. Undefined if there is none, or it cannot be read. */
export async function readTargets(repository: Reports): Promise<Targets | undefined> {
  try {
    const newest = (await listReports(repository, "targets")).at(-1);
    return newest && ((await readReport(repository, newest)) as Targets);
  } catch (error) {
    if (isRelightError(error)) return undefined;
    throw error;
  }
}

/**
 * Whether the agent excludes a stream, and nobody else has backed it up since the agent said so. False if that is
 * unknown. Throws the store's errors.
 */
export async function readExcluded(
  repository: Reports,
): Promise<(backup: Named & { readonly takenAt: string }) => boolean> {
  const newest = (await listReports(repository, "targets")).at(-1);
  const targets = newest && (await readIntactReport<Targets>(repository, newest));
  if (!newest || !targets) return () => false;
  const isExcluded = streamMatcher(targets.exclude);
  return (backup) => isExcluded(backup) && new Date(backup.takenAt) < newest.time;
}

/** The priority of each stream. All are 0 without targets: it only decides the order. */
export async function readPriorities(repository: Reports): Promise<(stream: Named) => number> {
  const { exceptions = [] } = (await readTargets(repository)) ?? {};
  const given = exceptions.filter(({ priority }) => priority !== undefined);
  const lastFit = lastFitFinder(given.map(({ match }) => match));
  return (stream) => given[lastFit(stream)]?.priority ?? 0;
}
