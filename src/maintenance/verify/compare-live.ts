import type { AccountWork, NamedSession } from "../../backup/repository/named-accounts.ts";
import { SiteAccounts, type SiteSource } from "../../backup/repository/site-accounts.ts";
import { asRelightError } from "../../errors.ts";
import { accountName } from "../../jetstream/accounts/account-name.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { Session } from "../../jetstream/session.ts";
import { reportSuspects } from "../../repository/reports/differences.ts";
import { ifWritable } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { withAccountKeys } from "../../repository/sites/site-records.ts";
import { keyOf, lastRuns, mergeEntries } from "../../repository/snapshots/latest-entries.ts";
import { inShard, isInShard, type Shard } from "../../repository/snapshots/shard.ts";
import { type StreamEntry, wasMissing, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { matchesStreamName } from "../../source/select-streams.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { timeText } from "../../text/text.ts";
import { compareLiveStream, type LiveStreamOptions, noFindings, type StreamFindings } from "./live-stream.ts";

/** A running stream, and what its last backup lacks. */
export interface LiveStream extends Omit<StreamFindings, "verdict"> {
  /** "APP/ORDERS". */
  readonly stream: string;
  /** "new": it was created since the last backup. "unproven": it could not be compared, or has no backup. */
  readonly verdict: StreamFindings["verdict"] | "new" | "unproven";
}

export interface CompareLiveOptions extends Omit<LiveStreamOptions, "onMessages"> {
  /** Names such as "ORDERS" or "APP/ORDERS". */
  readonly exclude?: readonly string[] | undefined;
  readonly shard?: Shard | undefined;
  readonly onMessages?: ((stream: string, done: number, total: number) => void) | undefined;
  readonly onResult?: ((result: LiveStream) => void) | undefined;
  /** Called if the repository is read-only, so that the next backup does not learn of the differences. */
  readonly onUnreported?: (() => void) | undefined;
}

/** Streams to compare in parallel. */
const concurrency = 4;

/**
 * Compares the streams of the accounts with their last backups. A report makes the next backup repair the streams that
 * differ. Throws CANCELLED, and any error from reading the snapshots or listing the streams.
 */
export async function compareLive(
  repository: Repository,
  source: readonly Session[] | SiteSource,
  { exclude: typed = [], shard, onMessages, onResult, onUnreported, ...options }: CompareLiveOptions,
): Promise<readonly LiveStream[]> {
  const exclude = await withAccountKeys(repository, typed);
  const runs = await lastRuns(repository, { shard });
  const entries = mergeEntries(runs, shard);
  const lastRunOf = (stream: Pick<StreamEntry, "account" | "stream">): number =>
    Math.max(0, ...runs.filter((run) => isInShard(stream, run.shard)).map(({ started }) => Date.parse(started)));
  const results: LiveStream[] = [];
  const settle = (result: Pick<LiveStream, "stream" | "verdict"> & Partial<LiveStream>): void => {
    const whole = { ...noFindings(), ...result };
    results.push(whole);
    onResult?.(whole);
  };
  const compareAccount = async ({ session, account }: NamedSession): Promise<AccountWork> => {
    const { streams, missing, offline } = await session.api.streams(inShard(account, shard));
    const isMeant = (stream: string): boolean =>
      isInShard({ account, stream }, shard) && !exclude.some((name) => matchesStreamName({ account, stream }, name));
    for (const stream of missing.filter(isMeant)) {
      const problems = [silentStream(stream, offline[stream]).message];
      settle({ stream: keyOf({ account, stream }), verdict: "unproven", problems });
    }
    const present = new Set([...streams.map(({ config }) => config.name), ...missing]);
    for (const entry of entries.values()) {
      if (entry.account !== account || wasMissing(entry)) continue;
      if (present.has(entry.stream) || !isMeant(entry.stream)) continue;
      const problems = [`the stream no longer exists (last backup: ${timeText(entry.takenAt)})`];
      settle({ stream: keyOf(entry), verdict: "diverged", problems });
    }
    const meant = streams.filter(({ config }) => isMeant(config.name));
    await inParallel(meant, concurrency, async (listed) => {
      options.signal?.throwIfAborted();
      const stream = keyOf({ account, stream: listed.config.name });
      const entry = entries.get(stream);
      if (!entry) {
        const isNew = Date.parse(listed.created) >= lastRunOf({ account, stream: listed.config.name });
        const problems = isNew ? [] : ["the stream has no backup, although it existed during the last backup run"];
        settle({ stream, verdict: isNew ? "new" : "unproven", problems, newer: listed.state.messages });
        return;
      }
      try {
        const record = await repository.readRecord(entry.record);
        const progress = (done: number, total: number): void => onMessages?.(stream, done, total);
        const context = { ...options, session, repository, record, onMessages: progress };
        settle({ stream, ...(await compareLiveStream(context, listed)) });
      } catch (error) {
        options.signal?.throwIfAborted();
        const { code, message } = asRelightError(error);
        const isDamaged = ["REPOSITORY_DAMAGED", "OBJECT_MISSING"].includes(code);
        settle({ stream, verdict: isDamaged ? "damaged" : "unproven", problems: [message] });
      }
    });
    return { present: [...present].map((stream) => ({ account, stream })) };
  };
  if ("survey" in source) {
    const site = await SiteAccounts.find(repository, source, options.signal);
    const unseen = await site.visit(entries, { exclude, shard }, compareAccount, { concurrency: 1 });
    for (const { error, ...one } of [
      ...unseen.failedAccounts.map((one) => ({ ...one, stream: "*" })),
      ...unseen.failed,
    ]) {
      settle({ stream: keyOf(one), verdict: "unproven", problems: [error.message] });
    }
    for (const entry of unseen.vanished.filter(wasPresent)) {
      const problems = [`the account no longer exists (last backup: ${timeText(entry.takenAt)})`];
      settle({ stream: keyOf(entry), verdict: "diverged", problems });
    }
  } else for (const session of source) await compareAccount({ session, account: await accountName(session.api) });
  const suspects = results.flatMap(({ stream, verdict }) =>
    verdict === "damaged" ? [{ stream, comparedAt: entries.get(stream)?.compared?.at ?? null }] : [],
  );
  if (suspects.length > 0 && !(await ifWritable(reportSuspects(repository, suspects)))) onUnreported?.();
  return results.sort((a, b) => (a.stream < b.stream ? -1 : 1));
}
