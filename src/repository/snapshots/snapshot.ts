import type { PiecePlace } from "../packs/pack-writer.ts";
import type { Finding } from "./finding.ts";
import { type AuditEvidence, type LossKind, type LossRecord, lossKinds } from "./loss-record.ts";
import type { MissedRange } from "./missed-range.ts";
import { randomPart, type Shard, shardOfId } from "./shard.ts";

/** One stream in a snapshot. */
export interface StreamEntry {
  readonly account: string;
  readonly stream: string;
  readonly record: PiecePlace;
  /** All packs that hold the stream's record and messages. */
  readonly packs: readonly string[];
  readonly messages: number;
  readonly lastSequence: number;
  /** When the stream was looked at last; RFC 3339. */
  readonly takenAt: string;
  /** When a backup found the stream missing, or null. A restore outdates it, so ask `lossStatusFinder` about today. */
  readonly vanishedAt: string | null;
  /** It is in memory, and has vanished with a restart. That raises no alarm. */
  readonly isRestart?: true | undefined;
  /** The `takenAt` of the last backup before each loss that is neither undone nor released. `forget` keeps their snapshots. */
  readonly beforeLosses?: readonly string[] | undefined;
  /** What is known about those losses, and about its vanishing, oldest first. Read them with `LossReader`. */
  readonly losses?: readonly LossRecord[] | undefined;
  /** What limits have removed before a consumer received it, oldest first. Ask `lossStatusFinder` about today. */
  readonly missed?: readonly MissedRange[] | undefined;
  /** What backups have found besides losses. Ask `lossStatusFinder` about today. */
  readonly findings?: readonly Finding[] | undefined;
  /** The `receivedAt` of the last audit event that a backup has checked. */
  readonly auditedUntil?: string | undefined;
  /** Undefined for imported backups, and for those of versions that did not compare. */
  readonly compared?: Compared | undefined;
  /** A restore saved this state before it changed the stream. The next backup continues it, but it is never `latest`. */
  readonly isSafety?: true | undefined;
  /** How its account was last reached: see `withLogins`. */
  readonly logins?: readonly string[] | undefined;
  /** Set if the stream has vanished with its account. */
  readonly unreachable?: UnreachableAccount | undefined;
}

export interface UnreachableAccount {
  /**
   * `redirected`: its login leads to another account. `unconfigured`: the configuration has no login for it, and nobody else
   * backs it up. `removed`: the system account no longer sees it.
   */
  readonly cause: "redirected" | "unconfigured" | "removed";
  /** The account that seems to have replaced it. */
  readonly successor?: string | undefined;
}

/** What is left of a backup that retention has removed from a snapshot. */
export type ExpiredEntry = Pick<StreamEntry, "account" | "stream" | "takenAt" | "vanishedAt">;

/** How far the stored messages of a stream have been compared with the server. That goes on in rounds. */
export interface Compared {
  /** When the last round ended, or the whole stream was read; RFC 3339. Null: never. */
  readonly at: string | null;
  /** When the current round began. */
  readonly since: string;
  /** The first sequence that the current round has not compared. */
  readonly next: number;
}

/** Something that a run did not expect: see `relight backup`. */
export interface Unexpected {
  readonly account: string;
  readonly stream: string;
  readonly code: LossKind | "consumers-missing" | "consumer-ahead" | "differed" | "incomplete" | "failed" | "restarted";
  readonly text: string;
  /** With the code `failed`: the server failed to load the stream, and still has its files. */
  readonly isNotLoaded?: true | undefined;
  /** With the code `failed`: the remedy, if the stream was reachable but Relight had no safe way to read it. */
  readonly hint?: string | undefined;
  /** For a purge that only its audit event shows: the time of the last backup before it, and the request. */
  readonly backupAt?: string | undefined;
  readonly audit?: AuditEvidence | undefined;
}

/** Whether the server has lost data that the previous backup contains. */
export const isLoss = <Note extends Pick<Unexpected, "code">>(note: Note): note is Note & { readonly code: LossKind } =>
  lossKinds.some((kind) => kind === note.code);

/** Whether the run could not list an account, and backed up only its known streams. */
export const isUnlisted = ({ code, stream }: Pick<Unexpected, "code" | "stream">): boolean =>
  code === "incomplete" && stream === "*";

export const needsUndo = (note: Pick<Unexpected, "code">): boolean => isLoss(note) || note.code === "consumer-ahead";

/** The result of one run. It is written last, when all its packs are durable. */
export interface Snapshot {
  /** "20261218T170500.123Z-5f1c9a02": when it was made, and a random part. */
  readonly id: string;
  /** Set if it lists only the streams of this shard. The id says so. */
  readonly shard?: Shard | undefined;
  readonly started: string;
  readonly finished: string;
  /** The id of the newest snapshot when its run began, or null for the first. Earlier releases did not record it. */
  readonly previous?: string | null | undefined;
  /** The `FileTargets` of a backup on the command line. */
  readonly fileTargets?: object | undefined;
  /** How many backups in a row, up to this one, have not updated the daily record. */
  readonly unrecorded?: number | undefined;
  readonly tool: string;
  readonly server: string;
  /** The servers that were backed up: see `siteOf`. Undefined if the run asked none, or is of an older version. */
  readonly site?: readonly string[] | undefined;
  /** The ids of the server processes that the run was connected to. */
  readonly serverIds?: readonly string[] | undefined;
  /** By account, the id of the standalone server process that had its streams, if the run was connected to it. */
  readonly streamServers?: Readonly<Record<string, string>> | undefined;
  /** The Raft groups of a few streams, by "ACCOUNT/STREAM". They tell a cluster from its restored copy. */
  readonly raftGroups?: Readonly<Record<string, string>> | undefined;
  /** The accounts in which every stream has an entry, as far as it is in the shard. "*": all accounts of the site. */
  readonly whole?: readonly string[] | undefined;
  /** The id of the site record, if the run backed up all accounts. */
  readonly siteRecord?: string | undefined;
  /** Streams whose subjects a merge had renamed to block publishers. Undefined if the run listed no account. */
  readonly blocked?: readonly Pick<StreamEntry, "account" | "stream">[] | undefined;
  /** Streams that a running restore had blocked. They raise no alarm, but the run has not seen them open. */
  readonly restoring?: readonly Pick<StreamEntry, "account" | "stream">[] | undefined;
  /** Set on the safety snapshot of a replacement. The release at commit bd56c26f reads this instead of `isSafety`. */
  readonly beforeReplacing?: true | undefined;
  /** A restore has backed up the streams that it changed. */
  readonly afterRestore?: true | undefined;
  /** Every stream that the run found, also those that have not changed since the snapshot before. */
  readonly streams: readonly StreamEntry[];
  /** Streams whose backups retention has removed from this snapshot. They existed, and are not in `streams`. */
  readonly expired?: readonly ExpiredEntry[] | undefined;
  /** Set if a copy has made it of the intact streams of another snapshot. `without`: the others, as "ACCOUNT/STREAM". */
  readonly partialCopy?: { readonly of: string; readonly without: readonly string[] } | undefined;
  readonly unexpected: readonly Unexpected[];
  /** Bytes that the run added to the repository. */
  readonly addedBytes: number;
}

interface StoredSnapshot extends Omit<Snapshot, "id" | "shard" | "streams"> {
  readonly format: "relight-snapshot";
  readonly formatVersion: 1;
  /** Its writer stores receipts, and deletes them when it forgets snapshots. Releases up to 1.4.0 do neither. */
  readonly receipts?: true;
  /** Names of packs, which the streams refer to by their index. */
  readonly packs: readonly string[];
  readonly streams: readonly StoredEntry[];
  /** One element for each stream. */
  readonly compared?: readonly (readonly [at: string | null, since: string, next: number] | null)[];
  /** The indexes of the streams that have `isSafety`. */
  readonly safety?: readonly number[] | undefined;
  /** The same for `isRestart`. */
  readonly restarted?: readonly number[] | undefined;
  /** By "ACCOUNT/STREAM". An older release may copy this field unread while it leaves out streams, so indexes would shift. */
  readonly lossRecords?:
    | Readonly<Record<string, Pick<StreamEntry, "losses" | "auditedUntil" | "missed" | "findings">>>
    | undefined;
  /** By account. `unreachable` applies to its vanished streams. */
  readonly accounts?: Readonly<Record<string, Pick<StreamEntry, "logins" | "unreachable">>> | undefined;
}

type StoredEntry = readonly [
  account: string,
  stream: string,
  record: readonly [pack: number, offset: number, length: number],
  packs: readonly number[],
  messages: number,
  lastSequence: number,
  takenAt: string,
  vanishedAt: string | null,
  ...beforeLosses: string[],
];

/** The elements of a stored entry before `beforeLosses`. */
const fixedElements = 8;

/** The encoding is compact, because even a run without changes lists every stream. */
export function encodeSnapshot({ id, shard: _shard, streams, ...rest }: Snapshot): object {
  const packs = [...new Set(streams.flatMap((entry) => [entry.record.pack, ...entry.packs]))];
  const packIndexes = new Map(packs.map((name, index) => [name, index]));
  const indexOfPack = (pack: string): number => packIndexes.get(pack) as number;
  const safety = streams.flatMap(({ isSafety }, index) => (isSafety ? [index] : []));
  const restarted = streams.flatMap(({ isRestart, vanishedAt }, index) => (isRestart && vanishedAt ? [index] : []));
  const lossRecords = streams.flatMap(({ account, stream, losses, auditedUntil, missed, findings }) =>
    losses || auditedUntil || missed || findings
      ? [[`${account}/${stream}`, { losses, auditedUntil, missed, findings }] as const]
      : [],
  );
  const accounts = [...Map.groupBy(streams, ({ account }) => account)].flatMap(([account, entries]) => {
    const logins = entries.find((entry) => entry.logins)?.logins;
    const unreachable = entries.find((entry) => entry.unreachable)?.unreachable;
    return logins || unreachable ? [[account, { logins, unreachable }] as const] : [];
  });
  const stored: StoredSnapshot = {
    format: "relight-snapshot",
    formatVersion: 1,
    ...rest,
    receipts: true,
    packs,
    compared: streams.map(({ compared }) => (compared ? [compared.at, compared.since, compared.next] : null)),
    // Without the field, `savedByOlderRelease` would take the backup after a restore for a safety backup.
    safety: safety.length > 0 || rest.afterRestore ? safety : undefined,
    restarted: restarted.length > 0 ? restarted : undefined,
    lossRecords: lossRecords.length > 0 ? Object.fromEntries(lossRecords) : undefined,
    accounts: accounts.length > 0 ? Object.fromEntries(accounts) : undefined,
    streams: streams.map((entry) => [
      entry.account,
      entry.stream,
      [indexOfPack(entry.record.pack), entry.record.offset, entry.record.length],
      entry.packs.map(indexOfPack),
      entry.messages,
      entry.lastSequence,
      entry.takenAt,
      entry.vanishedAt,
      ...(entry.beforeLosses ?? []),
    ]),
  };
  return shardOfId(id) ? { format: stored.format, formatVersion: 2, streams: poisonEntries, ofShard: stored } : stored;
}

/**
 * A deliberately invalid entry. The first release checks no format version, so it would mistake a shard's snapshot for a
 * full one, and its `forget` would delete those of other shards. It fails on this entry first, and quotes the text.
 */
const poisonEntries = [["", "", ["a snapshot of a shard. Upgrade Relight", 0, 0], []]];

/** Whether the release that has stored a snapshot knows receipts. Pure. */
export function isOfReleaseWithReceipts(stored: unknown): boolean {
  const { ofShard = stored as StoredSnapshot } = stored as { readonly ofShard?: StoredSnapshot };
  return ofShard.receipts === true;
}

export function decodeSnapshot(id: string, stored: unknown): Snapshot {
  const { ofShard = stored as StoredSnapshot } = stored as { readonly ofShard?: StoredSnapshot };
  const {
    format: _format,
    formatVersion: _version,
    receipts: _receipts,
    packs,
    streams,
    compared,
    safety,
    restarted,
    lossRecords,
    accounts,
    ...rest
  } = ofShard;
  const saved = new Set(safety ?? savedByOlderRelease(ofShard));
  const accountsByName = new Map(Object.entries(accounts ?? {}));
  const shard = shardOfId(id);
  const name = (at: number): string => packs[at] as string;
  const decodeEntry = (stored: StoredEntry, index: number): StreamEntry => {
    const [account, stream, [pack, offset, length], packIndexes, messages, lastSequence, takenAt, vanishedAt] = stored;
    // Assignments instead of spreads, because a scan of all snapshots decodes millions of entries.
    const entry: { -readonly [Key in keyof StreamEntry]: StreamEntry[Key] } = {
      account,
      stream,
      record: { pack: name(pack), offset, length },
      packs: packIndexes.map(name),
      messages,
      lastSequence,
      takenAt,
      vanishedAt,
      beforeLosses: stored.length > fixedElements ? (stored.slice(fixedElements) as string[]) : undefined,
    };
    const progress = compared?.[index];
    if (progress) entry.compared = { at: progress[0], since: progress[1], next: progress[2] };
    const ofAccount = accountsByName.get(account);
    if (ofAccount?.logins) entry.logins = ofAccount.logins;
    if (ofAccount?.unreachable && vanishedAt !== null) entry.unreachable = ofAccount.unreachable;
    if (saved.has(index)) entry.isSafety = true;
    if (lossRecords) Object.assign(entry, lossRecords[`${account}/${stream}`]);
    if (restarted?.includes(index)) entry.isRestart = true;
    return entry;
  };
  return { id, ...(shard && { shard }), ...rest, streams: streams.map(decodeEntry) };
}

/**
 * Infers the indexes of the safety backups in a snapshot from the release at commit bd56c26f, which did not flag them.
 * Its restores wrote `site` without `blocked`, and its regular backups wrote both. It also took such a snapshot after
 * reverting keys, so the entry of a bucket is a safety backup only in a replacement.
 */
function savedByOlderRelease({ site, blocked, beforeReplacing, started, streams }: StoredSnapshot): readonly number[] {
  const isFromRestore = beforeReplacing || (site !== undefined && blocked === undefined);
  if (!isFromRestore) return [];
  return streams.flatMap(([, stream, , , , , takenAt], index) => {
    const isFromThisRun = takenAt >= started;
    const isBucket = /^(?:KV|OBJ)_/.test(stream);
    return isFromThisRun && (beforeReplacing || !isBucket) ? [index] : [];
  });
}

/** Whether the run did not back up the stream, so that its snapshot repeats an earlier backup. Pure. */
export const isRepeat = ({ takenAt }: Pick<StreamEntry, "takenAt">, { started }: Pick<Snapshot, "started">): boolean =>
  takenAt < started;

/** Whether `release` wrote it. An import names no server either, but it adds backups. Pure. */
export const isFromRelease = (snapshot: Snapshot): boolean =>
  snapshot.server === "" &&
  snapshot.unexpected.length === 0 &&
  !snapshot.shard &&
  snapshot.streams.every((entry) => isRepeat(entry, snapshot));

/** Whether a restore made it. Later snapshots repeat its entries until they back up those streams. */
export const isSafetySnapshot = ({ started, streams }: Snapshot): boolean =>
  streams.some(({ isSafety, takenAt }) => isSafety && takenAt >= started);

/** A name that sorts by time. `suffix`: see `randomPart`. */
export function snapshotId(time: Date, suffix = randomPart()): string {
  return `${time.toISOString().replace(/[-:]/g, "")}-${suffix}`;
}

/** All packs that a snapshot needs. `into` collects those of several snapshots. */
export function packsOf(
  { streams }: { readonly streams: readonly Pick<StreamEntry, "record" | "packs">[] },
  into = new Set<string>(),
): ReadonlySet<string> {
  for (const { record, packs } of streams) {
    into.add(record.pack);
    for (const pack of packs) into.add(pack);
  }
  return into;
}

/** Parses the creation time in an object's id. Returns undefined for prune notes and holds. */
export function timeOf(id: string): Date | undefined {
  const [, year, month, day, hour, minute, second] = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d+)Z/.exec(id) ?? [];
  if (year === undefined) return undefined;
  return new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

export type Presence = Pick<StreamEntry, "vanishedAt">;

/** Whether the stream existed when a backup last looked for it. Pure. */
export const wasPresent = ({ vanishedAt }: Presence): boolean => vanishedAt === null;
export const wasMissing = (entry: Presence): boolean => !wasPresent(entry);

/** The entry as it was before a backup found its stream missing. Pure. */
export const asPresent = <Entry>(entry: Entry): Entry & Presence => ({ ...entry, vanishedAt: null });

/** When a backup stored the stream, or else first found it missing. Pure. */
export const observedAt = (entry: Presence & Pick<StreamEntry, "takenAt">): string => entry.vanishedAt ?? entry.takenAt;

/** A cheap and cautious test, which ignores restores and includes restarts. False means that no backup saw a loss. Pure. */
export const mayHaveLoss = (entry: Presence & Pick<StreamEntry, "beforeLosses">): boolean =>
  wasMissing(entry) || entry.beforeLosses !== undefined;
