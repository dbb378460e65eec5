import { asRelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { siteOf } from "../../jetstream/site-of.ts";
import { findStreamServer } from "../../jetstream/stream-server.ts";
import type { UnreleasedLoss } from "../../repository/losses/unreleased-losses.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry, Unexpected } from "../../repository/snapshots/snapshot.ts";
import { damagedPacks } from "../../repository/verify/verify-repository.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { timestamp } from "../../system/timestamp.ts";
import { possibleLoadFailures } from "../loss/possible-load-failures.ts";
import { exactState } from "../reader/live-messages.ts";
import {
  type AccountStreams,
  accountStreams,
  type BackupSelection,
  type FailedStream,
  selectedLosses,
} from "./account-streams.ts";
import { type AccountSource, accountsOfRun } from "./accounts-of-run.ts";
import { classifyHistory } from "./classify-history.ts";
import { classifyKeys } from "./classify-keys.ts";
import { compareWithBackup } from "./compare-with-backup.ts";
import { compareEnd, otherStream } from "./continue-stream.ts";
import { type AccountObservation, ExpectedDeletions } from "./expected-deletions.ts";
import type { Loss } from "./find-loss.ts";
import { readIntact } from "./intact-record.ts";
import { type FailedAccount, missingStreamFailures, type NamedSession, vanishedSince } from "./named-accounts.ts";
import { readConsumers } from "./read-consumers.ts";
import { RestoreWatch } from "./restore-watch.ts";
import type { StoreContext } from "./store-context.ts";

export interface PlanOptions extends Context, BackupSelection {
  readonly unreachable?: readonly FailedAccount[] | undefined;
  /** Also read the last backed-up messages of each changed stream, to detect other messages under their sequences. */
  readonly comparesEnds?: boolean | undefined;
}

export interface PlannedStream {
  readonly account: string;
  readonly stream: string;
  readonly status: "planned";
  /** "whole" means a first backup, or a stream that does not continue its last backup. */
  readonly how: "unchanged" | "continued" | "whole";
  /** About how many messages would be read. */
  readonly newMessages: number;
}

export interface BackupPlan {
  readonly results: readonly (PlannedStream | FailedStream)[];
  readonly unexpected: readonly Unexpected[];
  readonly failedAccounts: readonly FailedAccount[];
  /** Earlier losses that are neither undone nor released. */
  readonly losses: readonly UnreleasedLoss[];
  /** All streams of the accounts, selected or not. */
  readonly present: AccountStreams["present"];
}

/** Streams that are looked at in parallel. */
const concurrency = 8;

/**
 * Predicts a backup from the stream states, and changes nothing. Without `comparesEnds` it reads no messages, so it
 * cannot detect different messages under the same sequences. Throws the errors of `backupToRepository`.
 */
export async function planBackup(
  repository: Repository,
  source: AccountSource,
  rawOptions: PlanOptions,
): Promise<BackupPlan> {
  const [runAccounts, options] = await accountsOfRun(repository, source, rawOptions);
  const { connection } = runAccounts;
  const known = await latestEntries(repository, undefined, options.shard);
  const now = (): string => timestamp(options);
  const restores = new RestoreWatch(repository, { known, now, site: connection && siteOf({ connection }) });
  const [recorded] = await Promise.all([damagedPacks(repository), restores.refresh()]);
  const damaged = new Set([...recorded, ...restores.salvagedPacks]);
  const deletions = new ExpectedDeletions(repository, { patterns: options.expectDeletions, known, restores });
  const findLost = (
    missing: readonly StreamEntry[],
    observation: AccountObservation,
  ): Promise<readonly StreamEntry[]> =>
    restores.findLostStreams(missing, (entry) => deletions.confirm(entry, observation));
  const { signal, comparesEnds, expectPurges = [] } = options;
  const context = { repository, damaged, restores, deletions, now, signal, comparesEnds, expectPurges };

  const unexpected: Unexpected[] = [];
  const visited = await runAccounts.visit(known, options, async (accountSession) => {
    const { streams, silent, present, vanished, witnesses, isLoadChecked, unlisted } = await accountStreams(
      { ...accountSession, repository },
      known,
      options,
    );
    const server = findStreamServer(accountSession.session.api);
    const maybeNotLoaded = await possibleLoadFailures(repository, isLoadChecked ? [] : vanished, () => server);
    const lost = vanishedSince(await findLost(vanished, { server, witnesses }), maybeNotLoaded);
    unexpected.push(...lost.map((note) => deletions.explain(note, note)));
    if (unlisted) unexpected.push(unlisted);

    const planned: (PlannedStream | FailedStream)[] = [...silent];
    await inParallel(streams, concurrency, async (info) => {
      options.signal?.throwIfAborted();
      const stream = { account: accountSession.account, stream: info.config.name };
      try {
        const { notes = [], ...plan } = await planStream(context, accountSession, info, known.get(keyOf(stream)));
        planned.push({ ...stream, status: "planned", ...plan });
        for (const note of notes) unexpected.push({ ...stream, ...note });
      } catch (error) {
        planned.push({ ...stream, status: "failed", error: asRelightError(error) });
      }
    });
    return { planned, present, unlisted };
  });

  const { done, failedAccounts, accounts, present } = visited;
  unexpected.push(...vanishedSince(await findLost(visited.vanished, {})));
  const notFound = missingStreamFailures(options.streams ?? [], visited, options.shard);
  const losses = selectedLosses([...known.values()], accounts, { ...options, restores: restores.records });
  return {
    results: [...done.flatMap(({ planned }) => planned), ...visited.failed, ...notFound],
    unexpected,
    failedAccounts,
    losses,
    present,
  };
}

interface StreamPlan extends Pick<PlannedStream, "how" | "newMessages"> {
  readonly notes?: readonly Loss[] | undefined;
}

async function planStream(
  context: Pick<StoreContext, "repository" | "damaged" | "expectPurges" | "restores" | "deletions" | "now" | "signal"> &
    Pick<PlanOptions, "comparesEnds">,
  { session }: NamedSession,
  listed: StreamInfo,
  lastEntry: StreamEntry | undefined,
): Promise<StreamPlan> {
  const { repository, damaged, now } = context;
  const intact = lastEntry && (await readIntact(repository, lastEntry.record, damaged));
  const lastRecord = intact?.record;
  const request = { stream: listed.config.name, consumerCount: listed.state.consumer_count };
  const { consumers } = await readConsumers(session, {
    ...request,
    readStored: async () => lastRecord?.consumers ?? [],
  });
  const current = { listed: { info: listed, takenAt: now() }, consumers };
  const { observed, isUnchanged, disagrees } = await compareWithBackup({ session, now }, current, lastRecord);
  const { info } = observed;
  const { state } = info;
  if (intact?.isWhole && isUnchanged) return { how: "unchanged", newMessages: 0 };
  if (!lastEntry || !lastRecord) return { how: "whole", newMessages: state.messages };

  const accountContext = { ...context, session };
  // Set if the stream was rolled back or recreated.
  const reason = context.comparesEnds
    ? (await compareEnd(accountContext, lastRecord, info)).other
    : otherStream(lastRecord, info);
  const exact = await exactState(session, observed, { known: lastRecord, now });
  const last = { entry: lastEntry, record: lastRecord };

  if (reason !== undefined) {
    // A stream with too many gaps to list counts as one without any.
    const fullRange = SequenceRanges.from(state.messages > 0 ? [[state.first_seq, state.last_seq]] : []);
    const history = await classifyHistory(accountContext, last, {
      ...(exact ?? { info, live: fullRange }),
      checked: { kind: "diverged", reason },
      isContinued: false,
      keys: {},
    });
    return { how: "whole", newMessages: state.messages, notes: history?.notes };
  }

  const newMessages = Math.max(0, Math.min(state.messages, state.last_seq - lastRecord.through));
  if (!exact) return { how: "continued", newMessages };
  const keys = await classifyKeys(accountContext, last, { ...exact, through: state.last_seq });
  const history = await classifyHistory(accountContext, last, {
    ...exact,
    checked: undefined,
    isContinued: !disagrees,
    keys,
  });
  return { how: "continued", newMessages, notes: history?.notes };
}
