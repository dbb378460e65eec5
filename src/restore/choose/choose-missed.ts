import { LossesInLog } from "../../backup/loss/losses-in-log.ts";
import { RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";
import type { Session } from "../../jetstream/session.ts";
import { openRanges } from "../../repository/losses/expired-backlogs.ts";
import { backlogRemedy } from "../../repository/losses/loss-remedy.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { backupsUpTo } from "../../repository/snapshots/kept-backups.ts";
import { keyOf, unlessOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import type { MissedRange } from "../../repository/snapshots/missed-range.ts";
import { hasSameSequences, mayBeRecreated } from "../../repository/snapshots/same-sequences.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { currentDate } from "../../system/context.ts";
import { countText } from "../../text/text.ts";
import { streamRefusal } from "../merge/append/append-checks.ts";
import type { Choices } from "../plan/choices.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { chooseConsumer } from "./choose-consumer.ts";

export interface ChosenMissed {
  readonly states: readonly StreamState[];
  readonly choices: Pick<Choices, "missed" | "append" | "endsLoss" | "evenIfConsumed">;
}

/**
 * Chooses the backups with the messages that a consumer needs and its stream no longer has: those that backups have
 * found missed, or with `at` all after its position at that time. Throws RESTORE_REFUSED, CONSUMER_NOT_FOUND,
 * BACKUP_EXPIRED, and the errors of repository and API.
 */
export async function chooseMissed(
  repository: Repository,
  session: Session,
  last: StreamEntry,
  { name, at }: { readonly name: string; readonly at: Date | undefined },
): Promise<ChosenMissed> {
  const stream = session.api.account === undefined ? last.stream : keyOf(last);
  const info = await fetchLeaderInfo(session, last.stream);
  const consumer = info && (await session.api.consumers(last.stream)).consumers.find((one) => one.name === name);
  if (!info || !consumer) {
    throw new RelightError("CONSUMER_NOT_FOUND", `consumer "${name}" of "${last.stream}" not found on the server`, {
      context: { stream: last.stream },
      hint: hintWith`Check the name, or restore the ${info ? "consumer" : "stream"} first: ${suggested`relight undo ${stream} --consumer ${info && name}`}`,
    });
  }
  const restores = (await readRestores(repository.target)).filter((restore) => keyOf(restore) === keyOf(last));
  const own = openRanges(last, restoresSince(restores)(last)).filter((range) => range.consumer === name);
  const account = at ? undefined : own.at(-1)?.account;
  const open = own.filter((range) => range.account === account);
  const position = at && (await chooseConsumer(repository, session, last, { name, at })).undo.former[0]?.position;
  const end = at ? { backupAt: last.takenAt, seenAt: currentDate().toISOString() } : open.at(-1);
  const firstWanted = at ? (position ?? 0) + 1 : Math.min(...open.map(({ first }) => first));
  const history = end
    ? await readHistory(repository, { ...last, account: account ?? last.account }, end, firstWanted)
    : [];
  // Ranges from before the stream got other sequences or another account are left to the next run.
  const ranges = open.filter(
    ({ backupAt, first }) => backupAt >= (history.at(-1)?.takenAt ?? "") && first > (position ?? 0),
  );
  const runs = at ? afterPosition(position, info) : ranges.map(({ first, last }) => [first, last] as const);
  const wanted = runs.reduce((all, run) => all.union(SequenceRanges.from([run])), new SequenceRanges());
  const { states, found } = await coverSequences(repository, history, wanted, {
    until: end?.seenAt ?? "",
    named: ranges.map(({ backupAt }) => backupAt),
  });
  if (wanted.count > 0 && states.length === 0) {
    throw new RelightError("BACKUP_EXPIRED", `no backup contains the messages that consumer "${name}" missed`, {
      context: { stream: last.stream },
      hint: at
        ? hintWith`List the remaining backups with: ${suggested`relight snapshots ${stream}`}`
        : hintWith`Clear the warning with: ${backlogRemedy({ ...last, consumer: name }).accept}`,
    });
  }
  const proven = ranges.reduce((sum, { count, reopenedAt }) => sum + (reopenedAt ? 0 : count), 0);
  const isComplete = found === wanted.count;
  const lacking = `no backup contains ${countText(wanted.count - found, "message")} of the range that the consumer missed`;
  const [first = plainState(last), ...later] = states;
  // A consumer whose start sequence the stream has not reached would skip the first appended messages.
  const startsBeyondEnd = Number(consumer.config.opt_start_seq ?? 0) > info.state.last_seq + 1;
  return {
    states: [isComplete || info.config.retention !== "limits" ? first : { ...first, warnings: [lacking] }, ...later],
    choices: {
      missed: {
        consumer: name,
        owner: last.account,
        runs,
        subjects: subjectsOf(consumer.config),
        ranges: ranges.map(({ backupAt }) => backupAt),
        from: {
          deliveries: consumer.delivered.consumer_seq,
          position: Math.max(consumer.delivered.stream_seq, info.state.first_seq - 1),
        },
        isRepeat: ranges.some(({ reopenedAt }) => reopenedAt),
        proven: isComplete ? proven : 0,
      },
      append: !startsBeyondEnd && streamRefusal(info, false) === undefined,
      endsLoss: ranges.length > 0,
      evenIfConsumed: true,
    },
  };
}

function afterPosition(position: number | undefined, { state }: StreamInfo): (readonly [number, number])[] {
  const lastRemoved = state.num_deleted || state.messages === 0 ? state.last_seq : state.first_seq - 1;
  return position !== undefined && position < lastRemoved ? [[position + 1, lastRemoved]] : [];
}

/** The backups up to `end` in which a sequence means the same message, newest first, back to one before `firstWanted`. */
async function readHistory(
  repository: Repository,
  stream: StreamEntry,
  end: Pick<MissedRange, "backupAt" | "seenAt">,
  firstWanted: number,
): Promise<readonly StreamEntry[]> {
  const history: StreamEntry[] = [];
  let otherBranches: readonly string[] | undefined;
  for await (const entry of backupsUpTo(repository, stream, end)) {
    if (history.length === 0 && !(await hasSameSequences(repository, entry, { ...end, last: stream }))) break;
    otherBranches ??= (await repository.readRecord(entry.record)).before
      .filter(({ isContinued }) => !isContinued)
      .map(({ record }) => pieceLocationKey(record));
    const hasGoneBack = entry.lastSequence > (history.at(-1) ?? entry).lastSequence;
    if (hasGoneBack || otherBranches.includes(pieceLocationKey(entry.record))) break;
    history.push(entry);
    if (entry.lastSequence < firstWanted) break;
  }
  return await sinceRecreation(repository, history);
}

/** A release removes the pin of a recreation. Most histories have one creation time, which two reads show. */
async function sinceRecreation(repository: Repository, history: readonly StreamEntry[]) {
  const read = async (entry: StreamEntry | undefined) =>
    entry && (await repository.readRecord(entry.record).catch(unlessOutOfReach));
  const oldest = await read(history.at(-1));
  let later: StreamRecord | undefined;
  for (const [index, entry] of history.entries()) {
    const record = await read(entry);
    if (record && later && mayBeRecreated(record, later)) return history.slice(0, index);
    if (record && record.created === oldest?.created) break;
    later = record ?? later;
  }
  return history;
}

/**
 * Few states that together have the wanted messages, oldest first, and how many of those they have. `named`: the times of
 * the backups in which the warning has found them.
 */
async function coverSequences(
  repository: Repository,
  history: readonly StreamEntry[],
  wanted: SequenceRanges,
  { until, named }: { readonly until: string; readonly named: readonly string[] },
): Promise<{ readonly states: readonly StreamState[]; readonly found: number }> {
  const log = new LossesInLog(repository);
  const states: StreamState[] = [];
  let needed = wanted;
  let found = 0;
  for (const [index, backup] of history.entries()) {
    if (needed.count === 0) break;
    // A message is in the first backup after its arrival, unless a merge has restored it later.
    if ((history[index + 1]?.lastSequence ?? 0) >= needed.last && !named.includes(backup.takenAt)) continue;
    const base = { entry: backup, record: await repository.readRecord(backup.record) };
    const nextAt = history[index - 1]?.takenAt ?? until;
    const followed = needed.last > backup.lastSequence ? (await log.queueStates(base, nextAt)).at(-1) : undefined;
    const came = followed && (await repository.readRecord(followed.entry.record)).followed?.came;
    const held = needed.intersection(came ? base.record.live.union(came) : base.record.live);
    if (held.count > 0) states.unshift({ ...plainState(followed?.entry ?? backup), withRemoved: true });
    found += held.count;
    needed = needed.difference(held).upTo(backup.lastSequence);
  }
  return { states, found };
}
