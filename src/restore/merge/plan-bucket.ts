import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { RepositorySource, repositoryStates, streamSource } from "../../source/repository-source.ts";
import { plainState, type StreamState } from "../../source/stream-state.ts";
import { countText, timeText } from "../../text/text.ts";
import type { RestoreJob } from "../job/restore-job.ts";
import { changesSettings, raisedLimits } from "../plan/choices.ts";
import { limitChanges } from "../plan/limit-changes.ts";
import { externalCopiesOf } from "../plan/live-copies.ts";
import { withoutMixedRuns } from "../plan/mixed-runs-warning.ts";
import { remarkText, warningsOf } from "../plan/remarks.ts";
import type { Refusal, RestorePlan } from "../plan/restore-plan.ts";
import { findMissingConsumers } from "./bucket-consumers.ts";
import { hasStrictMirror } from "./keys/execute-keys.ts";
import { nanosecondsOf } from "./keys/plan-keys.ts";
import { type KeysOptions, type PreparedKeys, prepareKeys } from "./keys/prepare-keys.ts";
import type { BucketBackup } from "./keys/read-contents.ts";

/** A planned merge into a live bucket. Nothing has been changed yet. */
export interface PlannedBucket {
  /** The plan that people see. */
  readonly plan: RestorePlan;
  readonly keys: PreparedKeys;
  readonly backups: readonly BucketBackup[];
  /** Those that the job was given, oldest first. Empty if all are of a bucket that was replaced before the point in time. */
  readonly sources: readonly BackupSource[];
}

export interface LiveBucket {
  readonly stream: string;
  /** Oldest first. */
  readonly sources: readonly BackupSource[];
  /** It is a mirror, and the same run writes into its origin. */
  readonly followsOrigin: boolean;
  /** All streams of the account. */
  readonly streams: readonly StreamInfo[];
}

/** Throws what the sources and the API throw. */
export async function planBucket(
  { session, choices, options, externalCopies }: RestoreJob,
  bucket: LiveBucket,
): Promise<PlannedBucket> {
  const { stream, sources, followsOrigin } = bucket;
  const { signal, onEvent } = options;
  const { liftMaxAge, limits, bucket: { to, keys: patterns, revision } = {} } = choices;
  const { streams } = bucket;
  const live = streams.find(({ config }) => config.name === stream);
  const candidates = (
    await Array.fromAsync(sources, (source) => (to && !revision ? aroundMoment(source, to) : [{ source }]))
  ).flat();
  const described = await Array.fromAsync(candidates, ({ source }) => source.describe(signal));
  // A directory names no site, so only its time of creation shows that it is of this very bucket.
  const isOfThisBucket = ({ source }: BucketBackup, at: number): boolean =>
    source instanceof RepositorySource || isAmong(described[at]?.created ?? "", [live?.created ?? ""]);
  const isForeign = options.fromSite !== undefined || !candidates.every(isOfThisBucket);
  const states = repositoryStates(sources);
  const isRestored = states.some(
    ({ restored }) => Date.parse(restored?.created ?? "") >= Date.parse(live?.created ?? ""),
  );
  const ages = described.map((backup) =>
    to && !revision && live && !isForeign && !isRestored ? ageOf(backup, live, to) : "current",
  );
  const backups = candidates.filter((_, at) => ages[at] !== "replaced");
  const totalBytes = described.reduce((most, { storedBytes }) => Math.max(most, storedBytes), 0);
  const onRead = (bytes: number): void => onEvent?.({ kind: "checking", stream, bytes, totalBytes });
  const deletions = deletionsIn(states);
  const wanted = { backups: followsOrigin ? [] : backups, to, keys: patterns, select: choices.cut?.select, deletions };
  const prepared = await prepareKeys(session.api, stream, {
    ...wanted,
    revision,
    streams,
    externalCopies: externalCopiesOf(stream, externalCopies),
    isForeign,
    historySinceMs: states.findLast(({ nextRestore }) => nextRestore)?.nextRestore?.sinceMs,
    limits: raisedLimits(choices),
    signal,
    onRead,
    dedicate: session.dedicate,
  });
  const keys = { ...prepared, refusals: [...prepared.refusals, ...creationRefusals(ages, prepared)] };
  const { config, state } = keys.info;
  const action = chooseAction(keys);
  const changes =
    action === "merge"
      ? [...limitChanges(config, limits), ...(liftMaxAge && config.max_age ? ["max_age: removed"] : [])]
      : [];
  const usedBackups = described.filter((_, at) => ages[at] !== "replaced");
  const missingConsumers = await findMissingConsumers(session.api, keys.info, usedBackups);
  const backupWarnings = states.flatMap((state) =>
    state.restored || !to ? warningsOf({ ...state, warnings: state.warnings ?? [] }) : [],
  );
  const warnings = [
    ...keys.warnings,
    ...creationWarnings(ages, keys.info),
    ...revisionWarnings(keys),
    ...(action === "skip" ? withoutMixedRuns(backupWarnings) : backupWarnings).map(remarkText),
    ...(action === "merge" ? await conditionWarnings(session, keys) : []),
    ...(followsOrigin
      ? [`this bucket is a mirror and will replicate the entries restored to "${config.mirror?.name}"`]
      : []),
    ...(changesSettings(choices) ? ["the configuration of the existing bucket is not changed"] : []),
    ...missingConsumers.warnings,
  ];
  const selectsPart = Boolean(patterns?.length || revision || choices.cut);
  const lostConsumers = selectsPart ? [] : missingConsumers.lost;
  const plan: RestorePlan = {
    stream,
    action,
    warnings,
    refusals: keys.refusals,
    keys: { ...keys.plan, ...(followsOrigin && { newer: 0 }), ...(lostConsumers.length > 0 && { lostConsumers }) },
    config: changes.length > 0 ? { ...config, ...raisedLimits(choices) } : config,
    changes,
    format: "v2",
    route: "by-message",
    settleConfig: false,
    consumerEdit: { leaveOut: [], change: [], dropFields: [] },
    expected: {
      messages: state.messages,
      atLeast: 0,
      consumers: [],
      firstSequence: state.first_seq,
      lastSequence: state.last_seq,
      streamLastSequence: state.last_seq,
    },
  };
  const usedSources = ages.every((age) => age === "replaced") ? [] : sources;
  return { plan, keys, backups, sources: usedSources };
}

function chooseAction({ refusals, writes }: PreparedKeys): RestorePlan["action"] {
  if (refusals.length > 0) return "refuse";
  return writes.length > 0 ? "merge" : "skip";
}

/** The mass deletions that have followed these backups. Pure. */
export const deletionsIn = (states: readonly StreamState[]): NonNullable<KeysOptions["deletions"]> =>
  states.flatMap(({ entry, deletedUpTo }) => (deletedUpTo ? { after: entry.lastSequence, upTo: deletedUpTo } : []));

/** "replaced": the bucket began afresh between the backup and the moment. "unclear": it may have. */
type Age = "current" | "replaced" | "unclear";

/** Some restores, and an update on an older server, change the time of creation too. Only reused sequences are proof. */
function ageOf({ config, created, facts }: BackupDescription, live: StreamInfo, to: Date): Age {
  const { messages, first_seq: first, first_ts: firstTime } = live.state;
  const createdMs = Date.parse(live.created);
  const isBetween = createdMs > Date.parse(facts.lastTime ?? "") && createdMs <= to.getTime();
  const hasOlder = messages > 0 && Date.parse(firstTime) < createdMs;
  if (config.name !== live.config.name || !isBetween || hasOlder) return "current";
  if (first <= facts.lastSequence) return "replaced";
  // A bucket that was restored before its backup is younger than its messages too.
  return isAmong(created ?? "", [live.created]) ? "current" : "unclear";
}

function creationWarnings(ages: readonly Age[], { created }: StreamInfo): string[] {
  if (!ages.includes("replaced")) return [];
  return [
    `the bucket was recreated at ${timeText(created)}; specify an earlier time to restore keys from the previous bucket`,
  ];
}

/** If the bucket was recreated, values from before that did not exist at the point in time. Its next backup settles that. */
function creationRefusals(ages: readonly Age[], { info, writes, live }: PreparedKeys): Refusal[] {
  const created = new Date(info.created);
  const { length } = writes.filter(({ old }) => old && old.from !== live && old.entry.time < nanosecondsOf(created));
  if (!ages.includes("unclear") || length === 0) return [];
  const text = `${countText(length, "value")} from before the bucket's creation (${timeText(info.created)}) may not have existed at the specified time`;
  const hint =
    `To restore those values, specify the time ${new Date(+created - 1).toISOString()}. ` +
    `Otherwise back up the bucket first, then retry: ${shellCommand`relight backup ${info.config.name}`}`;
  return [{ code: "rolled-back", text, hint }];
}

function revisionWarnings({ plan: { revision }, info }: PreparedKeys): string[] {
  if (!revision || Date.parse(revision.writtenAt) >= Date.parse(info.created)) return [];
  return [`revision ${revision.sequence} is older than the bucket, which was recreated or restored after that write`];
}

/** The whole backups before and after a moment. The plan needs to see which sequences came after it. */
async function aroundMoment(source: BackupSource, to: Date): Promise<readonly BucketBackup[]> {
  if (!(source instanceof RepositorySource)) return [{ source }];
  const { repository } = source;
  const { entry, next, until, seenUntil, hasGoneBack, restored, restoredFrom, nextRestore } = source.state;
  const restoredThrough = restored?.lastSequence;
  const ofRestore = { restoredThrough, takenAt: new Date(+to - 1).toISOString() };
  // A restore with a filter has brought less than its backup has.
  const isAsRestored = async (one: BackupSource): Promise<boolean> =>
    (await one.describe()).facts.messages === restored?.messages;
  if (hasGoneBack) return [{ source, ...((await isAsRestored(source)) && ofRestore) }];
  const isEvidence = (one: StreamEntry): boolean => !(nextRestore && one.takenAt > nextRestore.at);
  const brought = restoredFrom && new RepositorySource(repository, restoredFrom);
  if (brought && (await isAsRestored(brought))) {
    const later = isEvidence(entry)
      ? [{ source: new RepositorySource(repository, plainState(entry)), isAfterMoment: true }]
      : [];
    return [{ source: brought, ...ofRestore }, ...later];
  }
  // The state has told the backups apart by the server's clock, and their own times are the store's.
  const before = until && entry.takenAt >= to.toISOString() ? new Date(+to - 1).toISOString() : entry.takenAt;
  const around = await Array.fromAsync(
    [entry, ...(next && isEvidence(next) ? [next] : [])],
    async (one): Promise<BucketBackup> => {
      const { exactThrough, state } = await repository.readRecord(one.record);
      return {
        source: new RepositorySource(repository, plainState(one)),
        takenAt: one === entry && seenUntil === undefined ? before : undefined,
        restoredThrough: one === entry && !seenUntil ? restoredThrough : undefined,
        isAfterMoment: one === next || seenUntil !== undefined,
        subjects: exactThrough === undefined ? undefined : state.num_subjects,
      };
    },
  );
  if (!entry.record.followed && !next?.record.followed) return around;
  // A follower also has the values that came and went between two states.
  const { warnings } = await streamSource(repository, source.state);
  if (warnings.length === 0) return [{ source, takenAt: to.toISOString(), isOfMoment: true }];
  return [...around.slice(0, 1), { source }, ...around.slice(1)];
}

/** A server stores a write's condition with it, and tests that again wherever the message goes next. */
async function conditionWarnings({ api }: Session, { info: { config }, writes }: PreparedKeys): Promise<string[]> {
  const isUnguarded = writes.some(({ live }) => !live) && (await hasStrictMirror(api, config.name));
  return [
    ...(isUnguarded
      ? [
          "stop any clients that may create keys during the restore. Missing keys are written without a revision check, because the check would stall the bucket's mirror",
        ]
      : []),
    ...(config.republish
      ? [
          "streams that store this bucket's republished messages may reject the restored entries because of their expected-revision header",
        ]
      : []),
  ];
}
