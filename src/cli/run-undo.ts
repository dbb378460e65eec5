import { accountsOfRun } from "../backup/repository/accounts-of-run.ts";
import type { NamedSession } from "../backup/repository/named-accounts.ts";
import type { SiteSource } from "../backup/repository/site-accounts.ts";
import { ExitCode, ignoring, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { type Hint, hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { removesAcknowledged } from "../jetstream/limit-of.ts";
import type { Session } from "../jetstream/session.ts";
import { newestEntries } from "../repository/log/latest-followed.ts";
import { consumerAccidents, consumerAccidentText } from "../repository/losses/consumer-accident.ts";
import type { ExpiredBacklog } from "../repository/losses/expired-backlogs.ts";
import { readLossStatus } from "../repository/losses/read-loss-status.ts";
import { readSetAsideBackups } from "../repository/losses/set-aside-backups.ts";
import { unreleasedLosses } from "../repository/losses/unreleased-losses.ts";
import { readTargets, streamMatcher } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { readRestores } from "../repository/restores/restore-records.ts";
import { withAccountKeys } from "../repository/sites/site-records.ts";
import { keyOf, latestEntries } from "../repository/snapshots/latest-entries.ts";
import { observedAt, type StreamEntry } from "../repository/snapshots/snapshot.ts";
import { type Accident, accidentText, toldAccident } from "../restore/choose/accident.ts";
import { limitsWithoutRoom } from "../restore/choose/choose-backups.ts";
import { Accidents } from "../restore/choose/find-accidents.ts";
import { readSkippingConsumers } from "../restore/choose/former-positions.ts";
import type { UnprovenRemoval } from "../restore/choose/queue-purges.ts";
import { RestoreLog } from "../restore/job/restore-log.ts";
import type { StreamRestoreResult } from "../restore/job/restore-result.ts";
import { RepositoryJournal } from "../restore/journal/repository-journal.ts";
import { cancelUndo } from "../restore/merge/cancel-undo.ts";
import { entryWord, type KeysPlan } from "../restore/plan/keys-plan.ts";
import type { RestorePlan, StreamRestoreEvent } from "../restore/plan/restore-plan.ts";
import { restoreFromRepository } from "../restore/restore-from-repository.ts";
import { requireTargetAccount } from "../restore/target/check-account.ts";
import { exitCodeOfRestore } from "../results/restore-result-json.ts";
import type { StreamState } from "../source/choose-state.ts";
import type { Context } from "../system/context.ts";
import { nameList } from "../text/text.ts";
import { suggestingAccountPrefix } from "./account-prefix-hint.ts";
import { confirmOverwrite } from "./confirm.ts";
import { engineOptions } from "./engine-options.ts";
import { accountChoiceOf } from "./options/account-choice.ts";
import { type OneStreamFlags, oneStreamOptions } from "./options/one-stream-options.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import { printMessage } from "./output/print-text.ts";
import { suggestTargetAccount } from "./output/suggest.ts";
import type { CancelledStream, ListedAccidents, NextTry, UndoEvent, UndoneStream } from "./output/undo-report.ts";
import type { SessionContext } from "./run-command.ts";

export interface UndoFlags
  extends Pick<RestoreFlags, "tail" | "safetyDir" | "yes" | "dryRun" | "progress" | "json">,
    OneStreamFlags {
  readonly at?: Date | undefined;
  readonly key?: readonly string[] | undefined;
  readonly revision?: string | undefined;
  readonly consumer?: string | undefined;
  readonly missed?: boolean | undefined;
}

/** `relight undo` without a stream. */
export async function listAccidents(
  { signal }: Context,
  source: Session | SiteSource,
  repository: Repository,
): Promise<ListedAccidents> {
  const [ofRun] = await accountsOfRun(repository, source, { signal });
  const known = await latestEntries(repository);
  const checkAccount = async ({ session, account }: NamedSession) => {
    const {
      streams: found,
      consumers,
      unchecked,
      damaged,
      unverifiedQueues,
    } = await (await Accidents.open(repository, session)).all();
    const streams = [...Map.groupBy(found, ({ stream }) => stream)].map(([stream, own]) => ({
      name: nameToType(session, { account, stream }),
      accidents: own.map((one) => ({ ...toldAccident(one), account })),
    }));
    const named = consumers.map((one) => ({
      name: nameToType(session, { ...one, account }),
      accident: { ...one, account },
    }));
    const uncheckedNames = unchecked.map((stream) => nameToType(session, { account, stream }));
    const unreadable = damaged.map(({ stream, error }) => ({ name: keyOf({ account, stream }), error }));
    return { account, streams, consumers: named, unchecked: uncheckedNames, unreadable, unverifiedQueues, present: [] };
  };
  const { done, failedAccounts, vanished } = await ofRun.visit(known, {}, checkAccount, { includeVanished: true });
  const damaged = done.flatMap((one) => one.unreadable);
  const exitCode = failedAccounts.length + damaged.length > 0 ? ExitCode.incomplete : ExitCode.ok;
  const streams = done.flatMap((one) => one.streams);
  const consumers = done.flatMap((one) => one.consumers);
  const unchecked = done.flatMap((one) => one.unchecked);
  const unverifiedQueues = done.reduce((sum, account) => sum + account.unverifiedQueues, 0);
  // No backup may have seen yet that an account has become unreachable.
  const newlyVanished = vanished.map((entry) => ({ ...entry, vanishedAt: observedAt(entry) }));
  const entries = [...new Map([...known.values(), ...newlyVanished].map((entry) => [keyOf(entry), entry])).values()];
  const openLosses = unreleasedLosses(entries, await readRestores(repository, { after: entries }));
  const checkedAccounts = new Set(done.map(({ account }) => account));
  const elsewhere = openLosses.filter(({ account }) => !checkedAccounts.has(account));
  const salvaged = openLosses.filter(({ isSalvaged }) => isSalvaged).map(keyOf);
  return {
    kind: "listed",
    streams,
    consumers,
    failedAccounts,
    unchecked,
    damaged,
    unverifiedQueues,
    lostElsewhere: elsewhere,
    setAside: await readSetAsideBackups(repository),
    salvaged,
    backlogs: await readBacklogs(repository),
    exitCode,
  };
}

/** The open warnings about expired backlogs, in all accounts. */
async function readBacklogs(repository: Repository): Promise<readonly ExpiredBacklog[]> {
  const entries = [...(await latestEntries(repository)).values()].filter(({ missed }) => missed);
  if (entries.length === 0) return [];
  const expectsPurges = streamMatcher((await readTargets(repository))?.expectPurges ?? []);
  const statusOf = await readLossStatus(repository, entries);
  return entries.flatMap((entry) => (expectsPurges(entry) ? [] : statusOf(entry).backlogs));
}

/** The flags of a site lead to every account, so a command has to name it. */
const nameToType = ({ api }: Session, entry: Pick<StreamEntry, "account" | "stream">): string =>
  api.account === undefined ? entry.stream : keyOf(entry);

/** `relight undo <stream>`. Throws STREAM_NOT_FOUND, and what a merge throws. */
export async function undoStream(
  context: SessionContext & { readonly onEvent: (event: UndoEvent) => unknown },
  repository: Repository,
  stream: string,
  flags: UndoFlags,
): Promise<UndoneStream> {
  const { session } = context;
  const { at, key: keys, revision, consumer, missed } = flags;
  const { chosen, results } = await restoreFromRepository(context, session, repository, {
    backups: { purpose: "undo", snapshot: "latest", at, streams: [stream], keys, revision, consumer, missed },
    options: engineOptions(context, { ...flags, ifExists: "merge" }, await oneStreamOptions(flags)),
    onChosen: async ({ selected, accidents: [latest], consumerAccident }) => {
      suggestTargetAccount((selected.states[0] as StreamState).entry.account);
      const text = consumerAccident ? consumerAccidentText(consumerAccident) : latest && accidentText(latest);
      if (text) await context.onEvent({ kind: "accident", text });
    },
    agreeToOverwrite: confirmOverwrite(flags, context.signal),
  }).catch(suggestingAccountPrefix(context.command));
  const { accidents, consumerAccident } = chosen;
  const to = at ?? chosen.choices.bucket?.to;
  const { entry } = chosen.selected.states[0] as StreamState;
  const name = nameToType(session, entry);
  const skipped = results[0]?.status === "skipped" ? results[0].plan : undefined;
  const limits = skipped && !missed ? limitsWithoutRoom(chosen, skipped) : [];
  const refusal = limits.length > 0 ? noRoom(name, limits, to) : undefined;
  const wholeBucket = !to && accidents.length === 0 && !skipped?.config.mirror ? skipped?.keys : undefined;
  const isIdle = skipped !== undefined && consumer === undefined;
  const { former = [] } = isIdle && !to ? await (await Accidents.open(repository, session)).ofConsumers(entry) : {};
  const isStreamRestored = consumer === undefined && results[0]?.status === "restored";
  const otherConsumers = isStreamRestored
    ? // The undo has succeeded, so a failed read must not turn it into an error.
      await readSkippingConsumers(repository, entry).catch(ignoring())
    : consumerAccidents(entry, former);
  const nextTry = async (): Promise<NextTry | undefined> => {
    if (revision !== undefined) return undefined;
    if (wholeBucket) return askForTime(wholeBucket);
    if (!isIdle) return afterMove(results[0]?.plan, to, entry);
    return to ? await beforeAccident(session, repository, entry, to) : undefined;
  };
  const unproven = isIdle ? chosen.unproven : undefined;
  // An undo is idempotent: repeating one that has succeeded succeeds too.
  const isUnproven = unproven !== undefined && unproven.reason !== "restored" && !unproven.restoredAt;
  const lacksBacklog = consumer !== undefined && !to && Boolean(skipped?.merge?.moved?.moves[0]?.gone);
  const needsTime = isUnproven || lacksBacklog;
  const exitCode = refusal?.exitCode ?? exitCodeOfRestore(results);
  return {
    kind: "undone",
    name,
    accidents: unproven?.reason === "consumers-changed" ? [unclearAccident(entry, unproven)] : accidents,
    unproven,
    consumers: consumerAccident ? [consumerAccident] : (otherConsumers ?? []),
    otherConsumers,
    backlogs: isIdle ? (await readBacklogs(repository)).filter((one) => keyOf(one) === keyOf(entry)) : [],
    results,
    refusal,
    replay: to && consumer === undefined ? replayHint(name, results[0], to) : undefined,
    nextTry: await nextTry(),
    exitCode: needsTime && exitCode === ExitCode.ok ? ExitCode.incomplete : exitCode,
  };
}

/** `relight undo <stream> --cancel`. Throws what `cancelUndo` throws. */
export async function cancelStream(
  { command, session, signal }: SessionContext,
  repository: Repository,
  name: string,
  { dryRun = false }: UndoFlags,
): Promise<CancelledStream> {
  const stream = name.slice(name.lastIndexOf("/") + 1);
  const openJournal = (): Promise<RepositoryJournal> => RepositoryJournal.open(repository.target, session);
  const onNotice = (event: StreamRestoreEvent): void =>
    void (event.kind === "notice" && printMessage(`${event.text}\n`));
  await using log = new RestoreLog(session, { repository });
  if (name !== stream) {
    const [key = name] = await withAccountKeys(repository, [name]);
    const accounts = { source: key.slice(0, -stream.length - 1), connected: await log.account() };
    await requireTargetAccount(repository, {
      ...accounts,
      accountChoice: accountChoiceOf(command),
      changesStreams: true,
    });
  }
  const cancelled = await cancelUndo({ signal, onEvent: onNotice }, session, stream, { openJournal, log, dryRun });
  if (!dryRun) await log.audit([{ stream, text: "unfinished undo cancelled" }]);
  return {
    kind: "cancelled",
    stream,
    dryRun,
    ...cancelled,
    exitCode: cancelled.faults.length > 0 ? ExitCode.incomplete : ExitCode.ok,
  };
}

/** The last accident that may be before the time that brought nothing back. */
async function beforeAccident(
  session: Session,
  repository: Repository,
  entry: StreamEntry,
  to: Date,
): Promise<NextTry | undefined> {
  const last = (await newestEntries(repository)).get(keyOf(entry)) ?? entry;
  const found = await (await Accidents.open(repository, session)).of(last);
  const accident = found.find(({ kind, backup }) => kind !== "unfinished" && backup < to.toISOString());
  return (
    accident && {
      why: `${accidentText(accident)}. This happened before the specified time. Use an earlier time`,
      to: accident.backup,
    }
  );
}

/** A queue that lacks messages after a consumer has lost its delivery count. */
function unclearAccident({ account, stream }: StreamEntry, { backup, backlog }: UnprovenRemoval): Accident {
  const messages = backlog.find(({ time }) => time === backup)?.messages ?? 0;
  return { account, stream, kind: "purged", backup, messages, isUnclear: true };
}

/** After an undo to a time: how to deliver again what a consumer has skipped or wrongly acknowledged since then. */
function replayHint(stream: string, result: StreamRestoreResult | undefined, to: Date): Hint | string | undefined {
  if (!result || "error" in result || result.plan.keys) return undefined;
  const { config, expected } = result.plan;
  if (removesAcknowledged(config)) {
    return (
      "This undo restores only the messages that were queued at the specified time.\n" +
      "After a bad deploy, specify a time before the deploy. Messages published and\n" +
      "acknowledged during the deploy may not be backed up. To replay every message,\n" +
      'use limits retention with max_age. See "Keep every job" in docs/work-queues.md.\n'
    );
  }
  const [consumer] = expected.consumers;
  if (consumer === undefined || result.status !== "skipped") return undefined;
  const command = suggested`relight undo ${stream} --consumer ${consumer} --at ${to.toISOString()}`;
  return hintWith`To redeliver all messages since the specified time, specify a consumer:\n  ${command}\n`;
}

/** What the undo of a consumer leaves to do. */
function afterMove(plan: RestorePlan | undefined, to: Date | undefined, last: StreamEntry): NextTry | undefined {
  const { moves: [move] = [], isAlone } = plan?.merge?.moved ?? {};
  if (!isAlone) return undefined;
  if (move?.gone && move.backup) {
    // A queue's backup has the jobs that were waiting then. Elsewhere, the missing messages came after that backup.
    const isQueue = plan && removesAcknowledged(plan.config) && !last.missed?.some((one) => one.consumer === move.name);
    if (isQueue) return { why: "To restore the missing messages, if the backup contains them", to: move.backup };
    const why = "To restore the missing messages, if backups contain them";
    return { why, to: to?.toISOString() ?? move.backup, consumer: move.name };
  }
  if (plan?.action !== "skip" || to) return undefined;
  return { why: `To redeliver acknowledged messages, pass ${Flag.at} with the time to replay from` };
}

/** Nothing tells an accident from the other writes of a bucket, and a wrong time would take good values back. */
function askForTime({ kind }: KeysPlan): NextTry {
  const words = `${entryWord(kind)}s`;
  return {
    why:
      `To revert overwritten or deleted ${words}, pass ${Flag.at} with a time before the change. ` +
      `All ${words} will be reverted unless you select some with ${Flag.key}`,
  };
}

function noRoom(stream: string, limits: readonly string[], to: Date | undefined): RelightError {
  const afterRollup = limits.includes("max_msgs_per_subject")
    ? ` If a rollup removed the messages, restore the backup under a different name with ${Flag.as}.`
    : "";
  return new RelightError(
    "RESTORE_REFUSED",
    `cannot restore the lost messages of "${stream}" without exceeding its limits`,
    {
      context: { stream },
      hint: limits.every((limit) => limit === "max_age")
        ? hintWith`Remove the stream's max_age limit: ${suggested`relight undo ${stream} --at ${to?.toISOString()} --lift-max-age`}`
        : `Raise ${nameList(limits)} with "nats stream edit", then retry.${afterRollup}`,
    },
  );
}
