import { bucketRules, type EditPlan, planEdit } from "../../archive/edit/edit-plan.ts";
import { RelightError } from "../../errors.ts";
import { type ArchiveFacts, type ConsumerFacts, factsOfSequences } from "../../formats/directory/archive-facts.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import { renameConsumerFilters } from "../../formats/edit/edit-consumers.ts";
import type { EditedStream } from "../../formats/edit/stream-editor.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectMap } from "../../formats/subjects/subject-map.ts";
import { Flag } from "../../hints/flag.ts";
import { withCure } from "../../hints/released-field.ts";
import { withFields } from "../../jetstream/adapt-consumer.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { withPlainArchives } from "../../jetstream/server-version.ts";
import { setAside, withCreationMark } from "../../jetstream/set-aside-config.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { clockOf } from "../../system/context.ts";
import { groupDigits } from "../../text/text.ts";
import { limitsFor } from "./account-limits.ts";
import { raisedLimits } from "./choices.ts";
import { unpackedBytes } from "./choose-route.ts";
import { mayRecreateConsumers } from "./consumer-positions.ts";
import { consumersAhead, withoutConsumersAhead } from "./consumers-ahead.ts";
import { consumersLosingTimers, withEarlyDeliveryWarning } from "./early-deliveries.ts";
import { type LiveSurroundings, withLiveImpact } from "./live-impact.ts";
import { mqttGap } from "./mqtt-gap.ts";
import { restoreName } from "./plan-config.ts";
import { highestSeen } from "./plan-copies.ts";
import { planRedeliveries } from "./plan-redeliveries.ts";
import { planRestore } from "./plan-restore.ts";
import { planTail, tailWarnings } from "./plan-tail.ts";
import type { RestoreOptions, RestorePlan, RestoreSource, RestoreTarget } from "./restore-plan.ts";
import { isSentAsV1 } from "./sent-format.ts";
import { maxBytesMeanwhile } from "./share-quota.ts";
import { compressesBlocks } from "./store-compression.ts";
import { pinToHomeCluster, withAddresses } from "./stream-address.ts";

// A restore is planned twice. `prepareRestore` estimates the content from the backup's metadata, which is enough to show
// a plan. `withContent` plans again once the messages have been read. An edit is a transformation of the backup on its
// way to the server, such as a filter or a rename.
//
// Archives have two formats: "v1" up to nats-server 2.14, and "v2" from 2.15. `ArchiveFacts` are the counters and the
// consumers of a stream at one of three stages: in the backup, after the edit, and as sent to the server.

/**
 * A temporary `max_bytes` for the transfer, or undefined if the configured one can be used.
 *
 * A server requires space for `max_bytes` plus the archive, and a cluster does not report whether it has that. After
 * the live stream is deleted, a rejection would leave it missing, so the limit is then lifted (-1) if the account
 * allows it. Pure.
 */
export function firstMaxBytes(
  { config, route }: RestorePlan,
  facts: ArchiveFacts,
  target: RestoreTarget,
  isAfterDeletion: boolean,
): number | undefined {
  if ((config.max_bytes ?? -1) <= 0 || config.sealed === true) return undefined;
  if (unpackedBytes(route, facts, target.version) === 0) return undefined;
  const isLifted = isAfterDeletion && target.clustered && !limitsFor(target.account, config).max_bytes_required;
  return isLifted ? -1 : maxBytesMeanwhile(config, facts, target);
}

/** What a restore is planned from, besides the messages. */
interface RestoreInputs {
  readonly source: BackupSource;
  readonly backup: BackupDescription;
  readonly target: RestoreTarget;
  readonly options: RestoreOptions;
  /** Set if the stream gets other messages, subjects or consumer positions than the backup has. */
  readonly edit: EditPlan | undefined;
  /** What is on the server: the existing stream, its clients, and its copies (mirrors and sourcing streams). */
  readonly live: LiveSurroundings;
  /** Set if the stream is restored without its subjects, and opened afterwards. See {@link closed}. */
  readonly closing?: Closing | undefined;
}

interface Closing {
  /** Identifies the run that is creating the stream. See `creationMark`. */
  readonly mark?: string;
}

/** What is known of the stream that is to be restored, after the edit. */
export interface Content
  extends Pick<
    RestoreSource,
    "facts" | "expired" | "acknowledged" | "unpublishable" | "hasMessageIds" | "largestMessage" | "isSentAsV1"
  > {
  /**
   * `verified`: from reading all of the backup. `described`: from its description, which is enough for a plan.
   * `rough`: the description does not show what the edit leaves.
   */
  readonly basis: "verified" | "described" | "rough";
  /** The sequences of its messages. Default: those of the backup. */
  readonly kept?: SequenceRanges | undefined;
  readonly changes?: readonly string[];
  readonly warnings?: readonly string[];
  /** The consumers that the edit moved back, because they were beyond the last remaining message. */
  readonly setBack?: EditReport["setBack"];
  /** The header of a v2 archive. */
  readonly edited?: EditedStream | undefined;
}

/** A planned restore. Nothing has been changed yet. */
export interface PreparedRestore extends RestoreInputs {
  readonly content: Content;
  /** The facts of the stream as it is sent, with the changed consumers. */
  readonly facts: ArchiveFacts;
  readonly plan: RestorePlan;
  /** See {@link firstMaxBytes}. */
  readonly firstMaxBytes: number | undefined;
}

/** Messages get older during the restore. */
const ageMarginNs = 60_000_000_000n;

/** The time before which `max_age` would remove messages, in ns since 1970. Undefined if there is no `max_age`. */
export function expiredBefore({
  backup,
  options,
}: {
  readonly backup: { readonly config: StreamConfig };
  readonly options: RestoreOptions;
}): bigint | undefined {
  const maxAge = Number(raisedLimits(options).max_age ?? (options.config ?? backup.config).max_age ?? 0);
  return maxAge > 0 ? BigInt(clockOf(options).now()) * 1_000_000n + ageMarginNs - BigInt(maxAge) : undefined;
}

/** Plans a restore from the description of its backup. Throws USAGE. */
export function prepareRestore(
  source: BackupSource,
  backup: BackupDescription,
  account: RestoreTarget,
  options: RestoreOptions,
  onServer: LiveSurroundings = { copies: [] },
): PreparedRestore {
  const { pinnedCluster } = account.resolved?.get(options.as ?? (options.config ?? backup.config).name) ?? {};
  const version = pinnedCluster === undefined ? undefined : account.versionByCluster?.get(pinnedCluster);
  const target = version && !account.version.plainArchives ? { ...account, version } : account;
  const inputs = { source, backup, target, options, live: onServer, edit: plannedEdit(backup, target, options) };
  return withContent(inputs, estimateContent(inputs));
}

/** Plans the restore again, with what is known of its content now. */
export function withContent(inputs: RestoreInputs, content: Content): PreparedRestore {
  const { source, backup, target, options, edit, live, closing } = inputs;
  const editedFacts = endingAt(content.facts, continuesAfter(inputs));
  let plan = planRestore(toRestoreSource(inputs, { ...content, facts: editedFacts }), target, options);
  plan = withBackupDetails(plan, inputs, content);
  const timerInput = { consumers: content.facts.consumers, lostTimers: backup.lostTimers, target };
  plan = withEarlyDeliveryWarning(plan, consumersLosingTimers(plan, timerInput));
  plan = withLiveImpact(plan, inputs, content);
  plan = withAddresses(plan, target.resolved?.get(plan.stream));
  const prepared = {
    source,
    backup,
    target,
    options,
    edit,
    live,
    content,
    facts: endingAt(factsAsSent(content, plan), editedFacts.streamLastSequence),
    plan,
    firstMaxBytes: firstMaxBytes(plan, editedFacts, target, plan.action === "replace"),
  };
  return closing ? closed(prepared, closing) : prepared;
}

/**
 * Plans the restore again in the form that every supported server accepts: uncompressed v1 blocks for a file stream,
 * and republished messages for a memory stream. Pure.
 */
export function inPlainForm(prepared: PreparedRestore): PreparedRestore {
  return withContent({ ...prepared, target: withPlainTarget(prepared.target) }, prepared.content);
}

/** Pure. */
export const withPlainTarget = (target: RestoreTarget): RestoreTarget => ({
  ...target,
  version: withPlainArchives(target.version),
});

/** Whether the archive relies on something that only some server versions support. Pure. */
export function isOptimised({ plan, target }: PreparedRestore): boolean {
  return plan.route === "as-is" || (plan.route === "as-v1" && compressesBlocks(plan.config, target.version));
}

function toRestoreSource({ backup, edit, options, live: onServer }: RestoreInputs, content: Content): RestoreSource {
  return {
    ...content,
    largestMessage: content.largestMessage ?? (edit ? undefined : content.facts.largestMessage),
    largestStored: backup.largestStored ?? backup.facts.largestMessage,
    config: edit?.config ?? backup.config,
    isStreamed: backup.archive === undefined || edit !== undefined,
    unarchived: edit ? [] : backup.archive?.unarchived,
    serverVersion: backup.serverVersion,
    inUse: onServer.inUse,
    now: clockOf(options).now(),
  };
}

/** Adds what the operator should know about the backup and its edit. */
function withBackupDetails(plan: RestorePlan, inputs: RestoreInputs, content: Content): RestorePlan {
  const { backup, target } = inputs;
  const { tail } = backup;
  return {
    ...plan,
    ...(tail && { tail: planTail(tail, target.clustered) }),
    ...estimateRedeliveries(plan, inputs, content),
    changes: [...editChanges(inputs, content), ...plan.changes],
    warnings: [...backup.warnings, ...(tail ? tailWarnings(tail) : []), ...(content.warnings ?? []), ...plan.warnings],
  };
}

/** Estimates the redeliveries to restored consumers. A merge computes its own. */
function estimateRedeliveries(
  { action, route, expected, config }: RestorePlan,
  { backup: { live: backupSequences, lastDelivered }, target: { version } }: RestoreInputs,
  { facts, kept: keptSequences }: Content,
): Pick<RestorePlan, "redeliveries"> {
  const restoresConsumers = (action === "create" || action === "replace") && expected.consumers.length > 0;
  if (!restoresConsumers) return {};
  const names = new Set(expected.consumers);
  const redeliveries = planRedeliveries({
    facts: { ...facts, consumers: facts.consumers.filter(({ name }) => names.has(name)) },
    sequences: keptSequences ?? backupSequences,
    lastDelivered,
    startsAtFloors: route === "by-message" || route === "through-mirror" || mayRecreateConsumers(config, version),
    stream: config,
    version,
  });
  return { redeliveries };
}

/** The configuration for the request that creates the stream: see {@link pinToHomeCluster}. Pure. */
export const inHomeCluster = ({ plan, target }: PreparedRestore, config: StreamConfig): StreamConfig =>
  pinToHomeCluster(config, target.resolved?.get(plan.stream)?.pinnedCluster);

/** Whether the server creates the stream with all its messages, or not at all. Pure. */
export function isAtomic(prepared: PreparedRestore): boolean {
  return isSentAsV1(prepared.plan) && !prepared.target.clustered && prepared.firstMaxBytes === undefined;
}

/** Restores the stream without its subjects, which fences off publishers. This survives replanning. Pure. */
export function closed(prepared: PreparedRestore, closing: Closing): PreparedRestore {
  const { plan } = prepared;
  // 2.10 restores a missing max_consumers as 0, which no update can change.
  const max_consumers = Number(plan.config.max_consumers ?? 0) || -1;
  const aside = { ...setAside(plan.config, "restored"), max_consumers };
  const config = closing.mark === undefined ? aside : withCreationMark(aside, closing.mark);
  return { ...prepared, closing, plan: { ...plan, config } };
}

/** Undoes {@link closed}. */
export const reopened = (prepared: PreparedRestore): PreparedRestore =>
  withContent({ ...prepared, closing: undefined }, prepared.content);

/**
 * The sequence after which new messages must be numbered, so that existing copies do not skip them. A mirror needs no
 * such gap, because it fetches those sequences from its origin again. Pure.
 */
export function continuesAfter({ live: onServer, backup, edit, options, target }: RestoreInputs): number {
  const { name, mirror } = options.config ?? edit?.config ?? backup.config;
  // 0 except for MQTT, where the server would drop messages with the next sequences as duplicates.
  const gap = mqttGap(name, target.version);
  const highestCopied = mirror ? 0 : highestSeen(onServer.copies, onServer.existing);
  return gap > 0 ? Math.max(highestCopied, backup.facts.streamLastSequence + gap) : highestCopied;
}

/** Raises the last sequence of the stream to `endSequence`, which leaves a gap after its messages. */
function endingAt(facts: ArchiveFacts, endSequence: number): ArchiveFacts {
  if (endSequence <= facts.streamLastSequence) return facts;
  const gap = facts.messages > 0 ? endSequence - facts.lastSequence : 0;
  return { ...facts, streamLastSequence: endSequence, largestGap: Math.max(facts.largestGap, gap) };
}

/**
 * An edit is needed for a part of the messages, a renamed bucket, a v1 archive that goes into memory, and consumers that
 * are ahead of their stream in a v2 archive.
 */
function plannedEdit(
  { config, facts, archive }: BackupDescription,
  target: RestoreTarget,
  options: RestoreOptions,
): EditPlan | undefined {
  const original = (options.config ?? config).name;
  const name = restoreName(original, target, options);
  const renamesBucket = bucketRules(original, name).length > 0;
  if (options.config && renamesBucket) {
    throw new RelightError("USAGE", `${Flag.streamConfig} cannot be used when renaming a KV bucket or an object store`);
  }
  const intoMemory =
    facts.format === "v1" && (options.storage ?? options.config?.storage ?? config.storage) === "memory";
  const hasFilter = Object.keys(options.cut ?? {}).length > 0;
  const hasConsumersAhead = archive !== undefined && facts.format === "v2" && consumersAhead(facts).length > 0;
  if (!hasFilter && !renamesBucket && !intoMemory && !hasConsumersAhead) return undefined;
  const rename = renamesBucket ? name : undefined;
  return planEdit(
    { config, format: "v2" },
    { spec: options.cut ?? {}, rename, storage: intoMemory ? "memory" : undefined },
  );
}

/** Predicts the content after the edit, without reading messages. */
function estimateContent(inputs: RestoreInputs): Content {
  const { config, facts: backupFacts, live: backupSequences, lastBefore } = inputs.backup;
  const { select = {}, subjectRules = [] } = inputs.edit?.spec ?? {};
  const { firstSequence = 1, lastSequence = Number.POSITIVE_INFINITY, ...contentFilters } = select;
  // A cut must not split an atomic batch, and only the messages show where batches end.
  const needsMessages =
    Object.values(contentFilters).some((value) => value !== undefined) ||
    (config.allow_atomic === true && select.lastSequence !== undefined);
  if (!backupSequences || needsMessages)
    return { facts: backupFacts, expired: 0, basis: inputs.edit ? "rough" : "described" };
  const endSequence = Math.min(backupFacts.streamLastSequence, lastSequence);
  const keptSequences = inputs.edit ? backupSequences.above(firstSequence - 1).upTo(endSequence) : backupSequences;
  const estimatedState = {
    last_seq: endSequence,
    first_ts: backupFacts.firstTime,
    last_ts: backupFacts.lastTime,
    bytes: Math.round((backupFacts.decodedBytes * keptSequences.count) / Math.max(1, backupSequences.count)),
  };
  const consumers = withRenamedFilters(backupFacts.consumers, new SubjectMap(subjectRules));
  const expiryTime = expiredBefore(inputs);
  return {
    facts: withoutConsumersAhead(factsOfSequences(keptSequences, estimatedState, consumers)),
    expired: expiryTime === undefined ? 0 : keptSequences.countUpTo(lastBefore?.(expiryTime) ?? 0),
    warnings: config.allow_msg_ttl === true ? ["messages with an expired per-message TTL will be dropped"] : [],
    basis: "described",
    kept: keptSequences,
  };
}

/** Drops a consumer whose subject filters cannot be renamed. */
function withRenamedFilters(consumers: readonly ConsumerFacts[], subjects: SubjectMap): ConsumerFacts[] {
  return consumers.flatMap((consumer) => {
    const { name, config } = consumer;
    const renamed = renameConsumerFilters({ name, config }, (filter) => subjects.renameFilter(filter));
    return renamed ? { ...consumer, config: renamed.config } : [];
  });
}

/** One of a plan's `changes`. Pure. */
export const omittedMessagesText = (count: number, all: number): string =>
  `${groupDigits(count)} of ${groupDigits(all)} messages are excluded by the specified filters`;

function editChanges({ backup, edit }: RestoreInputs, { facts, changes }: Content): readonly string[] {
  if (!edit) return [];
  const from = backup.config.name;
  const to = edit.config.name;
  const isFiltered = facts.messages < backup.facts.messages;
  // The source has already left out the messages before the start.
  const all = backup.facts.messages + (backup.tail?.history.messages ?? 0);
  return [
    ...(from === to ? [] : [`renamed from ${from} to ${to}`]),
    ...(isFiltered ? [omittedMessagesText(all - facts.messages, all)] : []),
    ...(changes ?? edit.notes),
  ];
}

/** The facts with the consumers as the server will get them: edited, and never ahead of the stream. */
function factsAsSent({ facts, setBack = [] }: Content, { consumerEdit }: RestorePlan): ArchiveFacts {
  const clamped = withoutConsumersAhead(facts);
  const originalPositions = new Map(setBack.map((consumer) => [consumer.name, consumer.from]));
  for (const { name, state } of consumersAhead(facts))
    if (state) originalPositions.set(name, state.delivered.stream_seq);
  const consumers = clamped.consumers.map((consumer) => {
    const { fields = {}, keepsStart } = consumerEdit.change.find(({ name }) => name === consumer.name) ?? {};
    const { state } = consumer;
    // `keepsStart`: the state counts one delivery, so that the server does not apply the deliver policy again.
    const startPosition = keepsStart && state && { ...state.delivered, consumer_seq: 1 };
    return {
      ...consumer,
      ...(originalPositions.has(consumer.name) ? { setBackFrom: originalPositions.get(consumer.name) } : {}),
      ...(startPosition && { state: { ...state, delivered: startPosition, ack_floor: startPosition } }),
      config: withFields(consumer.config, fields),
    };
  });
  return { ...clamped, consumers };
}

/** The error for a plan that refuses the restore. */
export function refusal({ plan }: PreparedRestore): RelightError {
  const reasons = plan.refusals.map((reason) => reason.text);
  const exists = plan.refusals.find((reason) => reason.code === "exists");
  if (exists) {
    // The existing stream determines the error code, because the operator must resolve that first.
    const others = reasons.filter((text) => text !== exists.text);
    return new RelightError("STREAM_EXISTS", [exists.text, ...others].join("; and "), {
      context: { stream: plan.stream, refusals: plan.refusals.map(withCure) },
      hint: exists.hint,
    });
  }
  return new RelightError("RESTORE_REFUSED", `cannot restore stream "${plan.stream}": ${reasons.join("; ")}`, {
    context: { stream: plan.stream, refusals: plan.refusals.map(withCure) },
    hint: plan.refusals.map((reason) => reason.hint).join(" "),
  });
}
