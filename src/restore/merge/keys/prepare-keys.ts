import { type BucketKind, bucketKind } from "../../../archive/read/bucket-content.ts";
import { RelightError } from "../../../errors.ts";
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { subjectText } from "../../../formats/subjects/subject-text.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { maxPayloadOf } from "../../../jetstream/link-limit.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { RepositorySource } from "../../../source/repository-source.ts";
import { currentDate } from "../../../system/context.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { BucketContents, KeptKeys } from "./bucket-contents.ts";
import { chunkPrefix, entryPrefix, keyStart } from "./bucket-entry.ts";
import { BucketReader, type KeysOptions, suppliesValues } from "./bucket-reader.ts";
import { type DeletionEvidence, deletionAfterLoss, findDeletionEvidence } from "./deletion-evidence.ts";
import type { DetectedDeletion } from "./deletion-extent.ts";
import { externalCopyWarnings, unsavedCopyRefusals, withLostValues, withOnlyValues } from "./external-bucket-copies.ts";
import { KeyComparison } from "./key-comparison.ts";
import { KeySelection } from "./key-selection.ts";
import {
  copiesToSave,
  type DownstreamStream,
  mirroredValueWarnings,
  overwrittenCopyWarnings,
} from "./newer-in-copies.ts";
import { nanosecondsOf, type PlannedKeys, planKeys } from "./plan-keys.ts";
import { type BucketBackup, readBackupContents } from "./read-contents.ts";
import { findUnreadWrites, unreadSequences } from "./unread-writes.ts";

export type { KeysOptions };

/** A plan, with the backups and mirrors from which its execution reads the values. */
export interface PreparedKeys extends PlannedKeys {
  readonly info: StreamInfo;
  readonly live: BucketContents;
  readonly sources: ReadonlyMap<BucketContents, BackupSource>;
  readonly mirrors: ReadonlyMap<BucketContents, DownstreamStream>;
  /** Downstream streams in which the writes can overwrite a value that no backup has. */
  readonly endangeredCopies: readonly DownstreamStream[];
}

/**
 * Reads the backups and the live bucket, and plans the writes. It changes nothing. Throws USAGE if the stream is not a
 * bucket, RESTORE_REFUSED if memory is short, and the errors of reading the backups and the stream.
 */
export async function prepareKeys(api: JetStreamApi, stream: string, options: KeysOptions): Promise<PreparedKeys> {
  // Extra backups from around a mass deletion show which keys it removed.
  const evidence = await findDeletionEvidence(options.backups, await deletionsToUndo(options));
  const prepared = await readAndPlan(api, stream, options, evidence);
  const unread = options.to ? [] : await findBackupsOfUnreadWrites(prepared, options);
  const externalMirrors = chooseExternalMirrors(prepared, options);
  if (unread.length + externalMirrors.length === 0) return prepared;
  const moreEvidence = { ...evidence, backups: [...evidence.backups, ...unread] };
  return await readAndPlan(api, stream, options, moreEvidence, externalMirrors);
}

/** Each leaf node can have a mirror, so those outside the account are read only if a first plan shows the need. */
function chooseExternalMirrors({ info, sources, writes }: PreparedKeys, options: KeysOptions): DownstreamStream[] {
  if (sources.size === 0) return [];
  const copies = withLostValues(options.externalCopies ?? [], { info, backups: [...sources.keys()], writes });
  return copies.filter((copy) => suppliesValues(info.config.name, copy.info, options));
}

/** Only the plan knows where a mass deletion has ended, and so which writes came before its markers. */
async function findBackupsOfUnreadWrites(
  { writes, sources, live }: PreparedKeys,
  { backups }: KeysOptions,
): Promise<readonly BucketBackup[]> {
  const lastMarker = writes.reduce((last, write) => Math.max(last, write.live?.sequence ?? 0), 0);
  const found = await Array.fromAsync(backups, ({ source }) => {
    if (!(source instanceof RepositorySource) || source.state.deletedUpTo === undefined) return [];
    const { entry, deletedUpTo } = source.state;
    const upTo = Math.max(deletedUpTo, lastMarker);
    return findUnreadWrites(source, unreadSequences(entry.lastSequence, upTo, [...sources.keys(), live]));
  });
  return found.flat();
}

async function readAndPlan(
  api: JetStreamApi,
  stream: string,
  options: KeysOptions,
  { deletions, backups: evidenceBackups }: DeletionEvidence,
  externalMirrors: readonly DownstreamStream[] = [],
): Promise<PreparedKeys> {
  const { to, isForeign, externalCopies = [] } = options;
  const { config, created } = await api.streamInfo(stream);
  const kind = requireBucketKind(config);
  // A point in time overwrites live values anyway.
  const described = await Array.fromAsync(to ? [] : options.backups, ({ source }) => source.describe(options.signal));
  const predatesBackup = described.some((backup) => Date.parse(backup.created ?? "") > Date.parse(created));
  const selection = new KeySelection(kind, options.keys);
  // The chunks and the metadata of objects depend on each other, so an object store is read in one pass and kept whole.
  using comparison =
    kind === "key-value" ? new KeyComparison({ isForeign, predatesBackup, deletions, to, selection }) : undefined;
  const reader = new BucketReader(api, { ...options, stream, kind, evidenceBackups, externalMirrors });
  const { backups, evidence, mirrors, live, info, settled, markers, ignoredCopies } = await reader.read(comparison);

  const planned = planKeys({
    kind,
    live,
    backups: [...backups.keys()],
    mirrors: [...mirrors.keys()],
    to,
    revision: options.revision,
    deletions,
    evidence: [...evidence.keys()],
    markers,
    isForeign,
    predatesBackup,
    isRestoredSince: options.historySinceMs !== undefined,
    selection,
    settled,
    now: serverNow(info),
    maxPayload: maxPayloadOf(api),
    info: { ...info, config: { ...info.config, ...options.limits } },
  });
  const unreadCopies = externalCopies.filter((copy) => !externalMirrors.includes(copy));
  const newerCopies = [
    ...ignoredCopies.map((copy) => ({ info: copy })),
    ...withOnlyValues(unreadCopies, { info, backups: [...backups.keys()], writes: planned.writes }),
  ];
  const endangeredCopies = copiesToSave(newerCopies, planned.writes);
  const refusals = [...planned.refusals, ...unsavedCopyRefusals(stream, endangeredCopies)];
  if (kind === "objects" && planned.writes.length > 0) refusals.push(...(await namesakeRefusals(api, info)));
  const warnings = [
    ...planned.warnings,
    ...mirroredValueWarnings(mirrors, planned.writes),
    ...externalCopyWarnings(externalCopies, planned.writes),
    ...overwrittenCopyWarnings(newerCopies, planned.writes),
  ];
  const sources = new Map([...backups, ...evidence]);
  return { ...planned, warnings, refusals, info, live, sources, mirrors, endangeredCopies };
}

async function deletionsToUndo({ deletions = [], to, backups }: KeysOptions): Promise<readonly DetectedDeletion[]> {
  return deletions.length > 0 || to ? deletions : await deletionAfterLoss(backups);
}

/** Nanoseconds since 1970. Servers before 2.10 do not tell their time. */
export const serverNow = ({ ts }: StreamInfo): bigint => parseRfc3339(ts ?? "") ?? nanosecondsOf(currentDate());

/**
 * The subjects of some keys or objects in the backups of a bucket, for a restore of only those. Throws USAGE,
 * RESTORE_REFUSED, and what reading the backups throws.
 */
export async function subjectsOfKeys(
  backups: readonly BackupSource[],
  keys: readonly string[],
  signal: AbortSignal | undefined,
): Promise<readonly string[]> {
  const { config } = await (backups.at(-1) as BackupSource).describe(signal);
  const kind = requireBucketKind(config);
  const selection = new KeySelection(kind, keys);
  const stream = config.mirror?.name ?? config.name;
  const subjects = new Set<string>();
  const keeps: KeptKeys["keeps"] = ({ subject }) => {
    const start = keyStart(subject);
    return start !== undefined && selection.has(subjectText(subject.subarray(start)));
  };
  const kept = kind === "key-value" ? { keeps } : undefined;
  for (const source of backups) {
    const { newest } = await readBackupContents({ source }, { kind, signal, kept, isSelected: () => false });
    for (const { name, tail, object } of newest.values()) {
      if (!selection.has(name)) continue;
      subjects.add(entryPrefix(kind, stream) + tail);
      if (object?.chunks) subjects.add(chunkPrefix(stream) + object.nuid);
    }
  }
  const unmatched = selection.refusal(config.name);
  if (unmatched) throw new RelightError("RESTORE_REFUSED", unmatched.text, { hint: unmatched.hint });
  return [...subjects];
}

function requireBucketKind(config: StreamConfig): BucketKind {
  const kind = bucketKind(config);
  if (kind) return kind;
  throw new RelightError("USAGE", `"${config.name}" is neither a KV bucket nor an object store`, {
    hint: `Omit ${Flag.key}.`,
  });
}

/** Object store subjects contain no domain, so a store of the same name in the local domain would get the writes. */
async function namesakeRefusals(api: JetStreamApi, { config, created }: StreamInfo): Promise<readonly Refusal[]> {
  const localApi = new JetStreamApi(api.connection, { timeoutMs: api.timeoutMs });
  if (localApi.prefix === api.prefix) return [];
  // This server may have no JetStream, or none for this user.
  const namesake = await localApi.findStream(config.name).catch(() => undefined);
  if (!namesake || namesake.created === created) return [];
  return [
    {
      code: "unwritable",
      text: `an object store named "${config.name}" in another domain would also receive the writes, because both use the same subjects`,
      hint: "Connect to a server that can reach only the intended object store.",
    },
  ];
}
