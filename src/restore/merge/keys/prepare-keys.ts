import { type BucketKind, bucketKind } from "../../../archive/read/bucket-content.ts";
import type { ReadOptions } from "../../../archive/read/message-source.ts";
import { RelightError } from "../../../errors.ts";
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import { subjectText } from "../../../formats/subjects/subject-text.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { checkSameStream } from "../../../jetstream/capture/capture-stream.ts";
import { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Limits } from "../../../jetstream/limit-of.ts";
import { maxPayloadOf } from "../../../jetstream/link-limit.ts";
import { unlessUnreadable } from "../../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { currentDate } from "../../../system/context.ts";
import type { Refusal } from "../../plan/restore-plan.ts";
import type { BucketContents, KeptKeys } from "./bucket-contents.ts";
import { chunkPrefix, entryPrefix, keyStart } from "./bucket-entry.ts";
import { deletionAfterLoss, findDeletionEvidence } from "./deletion-evidence.ts";
import { KeyComparison } from "./key-comparison.ts";
import { KeySelection } from "./key-selection.ts";
import {
  copiesWithLaterWrites,
  isExactMirror,
  lastWriteOf,
  mirroredValueWarnings,
  overwrittenCopyWarnings,
} from "./newer-in-copies.ts";
import { type KeysSituation, nanosecondsOf, type PlannedKeys, planKeys } from "./plan-keys.ts";
import { PlanMemory } from "./plan-memory.ts";
import { type BucketBackup, type LiveOptions, readBackupContents, readLiveContents } from "./read-contents.ts";

export interface KeysOptions extends Pick<ReadOptions, "select" | "signal" | "onRead">, Pick<LiveOptions, "dedicate"> {
  /** Oldest first. For a moment: the last backup before it, and the first one after it. */
  readonly backups: readonly BucketBackup[];
  /** The moment to go back to. Default: only what the bucket has no entry for comes back. */
  readonly to?: Date | undefined;
  /** Patterns; see {@link KeySelection}. Default: all keys. */
  readonly keys?: readonly string[] | undefined;
  /** Mass deletions, which are taken back. Any other deletion stays. */
  readonly deletions?: KeysSituation["deletions"];
  readonly isForeign?: KeysSituation["isForeign"];
  /** Set if a restore came after the moment: only live entries after this time show what the bucket had. */
  readonly historySinceMs?: number | undefined;
  /** The streams of the account. The bucket's mirrors among them give the values that came after the backups. */
  readonly streams?: readonly StreamInfo[] | undefined;
  /** Plan as if the bucket had these limits. The caller sets them before the writes. */
  readonly limits?: Limits | undefined;
}

/** A plan, with what its execution reads from. */
export interface PreparedKeys extends PlannedKeys {
  readonly info: StreamInfo;
  readonly live: BucketContents;
  readonly sources: ReadonlyMap<BucketContents, BackupSource>;
  readonly mirrors: ReadonlyMap<BucketContents, StreamInfo>;
}

/**
 * Reads the backups and the live bucket, and plans the writes. It changes nothing. Throws USAGE if the stream is no
 * bucket, RESTORE_REFUSED if memory is short, and what reading the backups and the stream throws.
 */
export async function prepareKeys(api: JetStreamApi, stream: string, options: KeysOptions): Promise<PreparedKeys> {
  const { to, signal, select, onRead, dedicate } = options;
  const kind = kindOf((await api.streamInfo(stream)).config);
  const selection = new KeySelection(kind, options.keys);
  const reading = { kind, moment: to && nanosecondsOf(to), signal };
  const detected = options.deletions?.length || to ? (options.deletions ?? []) : deletionAfterLoss(options.backups);
  const { deletions, backups: evidenceBackups } = await findDeletionEvidence(options.backups, detected);
  // The chunks and descriptions of objects depend on each other, so all of them are kept.
  using comparison = kind === "key-value" ? new KeyComparison({ ...options, deletions, to, selection }) : undefined;
  const memory = new PlanMemory(stream);
  const readBackups = async (
    kept: (backup: BucketBackup) => KeptKeys | undefined,
  ): Promise<Map<BucketContents, BackupSource>> => {
    const read = async (backup: BucketBackup): Promise<[BucketContents, BackupSource]> => [
      await readBackupContents(backup, { ...reading, select, onRead, kept: memory.watching(kept(backup)) }),
      backup.source,
    ];
    return new Map(await Array.fromAsync(options.backups, read));
  };
  let sources = await readBackups(({ isAfterLoss }) => comparison?.comparing(isAfterLoss ? "later backup" : "backup"));
  // Damage in these backups must not prevent the undo.
  const readEvidence = async (kept: () => KeptKeys | undefined): Promise<Map<BucketContents, BackupSource>> => {
    const read = async (backup: BucketBackup): Promise<[BucketContents, BackupSource][]> => {
      const reader = readBackupContents(backup, { ...reading, select, kept: memory.watching(kept()) });
      const contents = await reader.catch(unlessUnreadable);
      return contents ? [[contents, backup.source]] : [];
    };
    return new Map((await Array.fromAsync(evidenceBackups, read)).flat());
  };
  let evidence = await readEvidence(() => comparison?.comparing("evidence"));
  const { moment } = reading;
  const lastWrite = lastWriteOf([...sources.keys()]);
  const copiesAfter = (time: bigint): StreamInfo[] =>
    sources.size > 0 ? copiesWithLaterWrites(stream, options.streams ?? [], time) : [];
  const copies = copiesAfter(moment !== undefined && moment < lastWrite ? moment : lastWrite);
  // A mirror has the markers of a mass deletion too, and `to` and `select` ask for the backup's values.
  const wantsLatest = !to && !select && !options.deletions?.length && !options.isForeign;
  const after = moment ?? lastWrite;
  // A mirror that answers the bucket's reads must go back to the moment too.
  const answers = ({ config }: StreamInfo): boolean => Boolean(to && comparison && config.mirror_direct);
  const wantedMirrors = copiesAfter(after).filter((copy) => isExactMirror(copy) && (wantsLatest || answers(copy)));
  const readLive = async (name: string, { kept, after = -1n }: Pick<LiveOptions, "kept" | "after">) => {
    const info = await api.streamInfo(name);
    const { historySinceMs: sinceMs } = options;
    const since = sinceMs !== undefined && name === stream ? { since: nanosecondsOf(new Date(sinceMs)) } : {};
    return [
      await readLiveContents(api, info, { ...reading, ...since, after, dedicate, kept: memory.watching(kept) }),
      info,
    ] as const;
  };
  const readMirrors = async (kept: () => KeptKeys | undefined): Promise<Map<BucketContents, StreamInfo>> => {
    const read = ({ config }: StreamInfo) => readLive(config.name, { after, kept: kept() });
    return new Map(await Array.fromAsync(wantedMirrors, read));
  };
  let mirrors = await readMirrors(() => comparison?.comparing("mirror"));
  // The bucket comes last, so that its revisions are as new as they can be.
  let [live, info] = await readLive(stream, { kept: comparison?.comparing("live") });
  const { settled, differing, markers } = comparison?.conclude() ?? {};
  if (comparison && differing?.all) {
    memory.keys = differing.all;
    sources = await readBackups(() => comparison.differing());
    evidence = await readEvidence(() => comparison.differing());
    mirrors = await readMirrors(() => comparison.differing());
    if (differing.live > 0) {
      const first = info;
      [live, info] = await readLive(stream, { kept: comparison.differing() });
      checkSameStream(first, info);
    }
  }
  const backups = [...sources.keys()];
  memory.requireRoom(Math.max(...[...backups, live].map(({ newest }) => newest.size)));
  const planned = planKeys({
    kind,
    live,
    backups,
    mirrors: [...mirrors.keys()],
    to,
    deletions,
    evidence: [...evidence.keys()],
    markers,
    isForeign: options.isForeign,
    isRestoredSince: options.historySinceMs !== undefined,
    selection,
    settled,
    now: serverNow(info),
    maxPayload: maxPayloadOf(api),
    info: { ...info, config: { ...info.config, ...options.limits } },
  });
  const misdirected = kind === "objects" && planned.writes.length > 0 ? await namesakeRefusals(api, info) : [];
  const unread = copies.filter((copy) => !wantsLatest || !isExactMirror(copy));
  const warnings = [
    ...planned.warnings,
    ...mirroredValueWarnings([...mirrors.keys()], planned.writes),
    ...overwrittenCopyWarnings(unread, planned.writes),
  ];
  const refusals = [...planned.refusals, ...misdirected];
  return { ...planned, warnings, refusals, info, live, sources: new Map([...sources, ...evidence]), mirrors };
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
  const kind = kindOf(config);
  const selection = new KeySelection(kind, keys);
  const stream = config.mirror?.name ?? config.name;
  const subjects = new Set<string>();
  const keeps: KeptKeys["keeps"] = ({ subject }) => {
    const start = keyStart(subject);
    return start !== undefined && selection.has(subjectText(subject.subarray(start)));
  };
  const kept = kind === "key-value" ? { keeps } : undefined;
  for (const source of backups) {
    const { newest } = await readBackupContents({ source }, { kind, signal, kept });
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

function kindOf(config: StreamConfig): BucketKind {
  const kind = bucketKind(config);
  if (kind) return kind;
  throw new RelightError("USAGE", `"${config.name}" is neither a KV bucket nor an object store`, {
    hint: `Omit ${Flag.key}.`,
  });
}

/** The subjects of an object store name no domain, so a store of the same name in ours would get the writes too. */
async function namesakeRefusals(api: JetStreamApi, { config, created }: StreamInfo): Promise<readonly Refusal[]> {
  const ours = new JetStreamApi(api.connection, { timeoutMs: api.timeoutMs });
  if (ours.prefix === api.prefix) return [];
  // This server may have no JetStream, or none for this user.
  const namesake = await ours.findStream(config.name).catch(() => undefined);
  if (!namesake || namesake.created === created) return [];
  return [
    {
      code: "unwritable",
      text: `an object store named "${config.name}" in another domain would also receive the writes, because both use the same subjects`,
      hint: "Connect to a server that can reach only the intended object store.",
    },
  ];
}
