import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import type { ReadOptions } from "../../../archive/read/message-source.ts";
import { parseRfc3339 } from "../../../formats/rfc3339.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { checkSameStream } from "../../../jetstream/capture/capture-stream.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Limits } from "../../../jetstream/limit-of.ts";
import { unlessUnreadable } from "../../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import { isWithinIncident, relationOf } from "../../../source/repository-source.ts";
import type { ExternalLiveCopy } from "../../plan/live-copies.ts";
import type { BucketContents, KeptKeys } from "./bucket-contents.ts";
import type { ComparedKeys, KeyComparison } from "./key-comparison.ts";
import { KeySelection } from "./key-selection.ts";
import type { KeysSituation } from "./keys-situation.ts";
import { type DownstreamStream, hasWritesAfter, isExactMirror, lastWriteOf, localCopiesOf } from "./newer-in-copies.ts";
import { nanosecondsOf } from "./plan-keys.ts";
import { PlanMemory } from "./plan-memory.ts";
import {
  type BucketBackup,
  type ContentsOptions,
  type LiveOptions,
  readBackupContents,
  readLiveContents,
} from "./read-contents.ts";

export interface KeysOptions extends Pick<ReadOptions, "select" | "signal" | "onRead">, Pick<LiveOptions, "dedicate"> {
  /** Oldest first. For a point in time: the last backup before it, and the first one after it. */
  readonly backups: readonly BucketBackup[];
  /** The point in time to revert to. By default, only lost keys are restored. */
  readonly to?: Date | undefined;
  /** Patterns; see {@link KeySelection}. Default: all keys. */
  readonly keys?: readonly string[] | undefined;
  readonly isCountOnly?: ContentsOptions["isCountOnly"];
  readonly countsAll?: ContentsOptions["countsAll"];
  readonly revision?: KeysSituation["revision"];
  /** The mass deletions to undo. Other deleted keys stay deleted. */
  readonly deletions?: KeysSituation["deletions"];
  readonly isForeign?: KeysSituation["isForeign"];
  /** Set if a restore followed the point in time. Only live entries after this time show what the bucket had. */
  readonly historySinceMs?: number | undefined;
  /** The streams of the account. The bucket's mirrors among them give the values that came after the backups. */
  readonly streams?: readonly StreamInfo[] | undefined;
  /** The bucket's copies in other accounts and domains. */
  readonly externalCopies?: readonly ExternalLiveCopy[] | undefined;
  /** Plan as if the bucket had these limits. The caller sets them before the writes. */
  readonly limits?: Limits | undefined;
}

interface ReaderOptions extends KeysOptions {
  readonly stream: string;
  readonly kind: BucketKind;
  /** Extra backups from around a mass deletion. They supply its delete markers, and values for the deleted keys. */
  readonly evidenceBackups: readonly BucketBackup[];
  /** Mirrors in other accounts and domains that supply values, like those in the bucket's own account. */
  readonly externalMirrors: readonly DownstreamStream[];
}

type BackupContents = Map<BucketContents, BackupSource>;

interface StreamReading {
  readonly contents: BucketContents;
  readonly info: StreamInfo;
}

/** What one pass has read. `live` and `info` describe the live bucket. */
interface Pass extends Pick<KeysSituation, "live" | "info"> {
  readonly backups: BackupContents;
  /** The contents of `evidenceBackups`. */
  readonly evidence: BackupContents;
  readonly mirrors: Map<BucketContents, DownstreamStream>;
}

/** `settled` counts the keys that need no write, and `markers` lists the delete markers around mass deletions. */
interface BucketReading extends Pass, Pick<KeysSituation, "settled" | "markers"> {
  /** Downstream streams with newer writes that the plan does not use. */
  readonly ignoredCopies: readonly StreamInfo[];
}

/** Which mirrors are read, and from what time on. */
interface MirrorChoice extends Pick<BucketReading, "ignoredCopies"> {
  readonly mirrors: readonly DownstreamStream[];
  readonly writtenAfterNs: bigint;
}

/** Whether the plan restores the values that a copy received after the backups. Pure. */
export function suppliesValues(bucket: string, copy: StreamInfo, options: KeysOptions): boolean {
  const { to: pointInTime, select: messageFilter, isForeign: isFromOtherInstallation, deletions = [] } = options;
  const wantsBackedUpValues = pointInTime !== undefined || messageFilter || isFromOtherInstallation;
  // After a mass deletion a mirror is of no use, because it has copied the deletions.
  return !wantsBackedUpValues && deletions.length === 0 && isMirrorOf(bucket, copy);
}

const isMirrorOf = (bucket: string, copy: StreamInfo): boolean =>
  copy.config.mirror?.name === bucket && isExactMirror(copy);

/** Reads the entries of a bucket from its backups, its mirrors and the live stream, within the available memory. */
export class BucketReader {
  readonly #api: JetStreamApi;
  readonly #options: ReaderOptions;
  readonly #memory: PlanMemory;
  /** Like all `Ns` times here, in nanoseconds since 1970. */
  readonly #pointInTimeNs: bigint | undefined;

  constructor(api: JetStreamApi, options: ReaderOptions) {
    this.#api = api;
    this.#options = options;
    this.#memory = new PlanMemory(options.stream);
    this.#pointInTimeNs = options.to && nanosecondsOf(options.to);
  }

  /**
   * With a comparison there are two passes: the first finds the keys that differ, and the second keeps the entries of
   * only those. The first pass alone keeps a few selected keys, and without a comparison everything.
   */
  async read(comparison: KeyComparison | undefined): Promise<BucketReading> {
    const { mirrorChoice, ...firstPass } = await this.#readFirstPass(comparison);
    const { settled, differing, needsSecondPass, markers } = comparison?.conclude() ?? {};
    const pass =
      comparison && differing && needsSecondPass
        ? await this.#readSecondPass(comparison, differing, firstPass, mirrorChoice)
        : firstPass;

    const keyCounts = [...pass.backups.keys(), pass.live].map(({ newest }) => newest.size);
    this.#memory.requireRoom(Math.max(...keyCounts));
    return { ...pass, settled, markers, ignoredCopies: mirrorChoice.ignoredCopies };
  }

  async #readFirstPass(comparison: KeyComparison | undefined): Promise<Pass & { readonly mirrorChoice: MirrorChoice }> {
    const backups = await this.#readBackups(({ source }) => {
      if (relationOf(source) === "after") return comparison?.comparing("later backup");
      return comparison?.comparing(isWithinIncident(source) ? "backup within incident" : "backup");
    });
    const evidence = await this.#readEvidence(() => comparison?.comparing("evidence"));
    const mirrorChoice = this.#chooseMirrors([...backups.keys()]);
    const mirrors = await this.#readMirrors(mirrorChoice, () => comparison?.comparing("mirror"));
    // The bucket is read last, so that the revisions which the writes expect are as recent as possible.
    const { contents: live, info } = await this.#readBucket(backups, comparison?.comparing("live"));
    return { backups, evidence, mirrors, live, info, mirrorChoice };
  }

  async #readSecondPass(
    comparison: KeyComparison,
    differingCounts: ComparedKeys["differing"],
    firstPass: Pass,
    mirrorChoice: MirrorChoice,
  ): Promise<Pass> {
    const onlyDiffering = (): KeptKeys => comparison.differing();
    this.#memory.keys = differingCounts.all;
    const backups = await this.#readBackups(onlyDiffering);
    const evidence = await this.#readEvidence(onlyDiffering);
    const mirrors = await this.#readMirrors(mirrorChoice, onlyDiffering);
    // If the bucket has none of the differing keys, the empty result of its first pass is already correct.
    if (differingCounts.live === 0 && firstPass.live.newest.size === 0)
      return { ...firstPass, backups, evidence, mirrors };

    const { contents: live, info } = await this.#readBucket(backups, onlyDiffering());
    checkSameStream(firstPass.info, info);
    return { backups, evidence, mirrors, live, info };
  }

  async #readBackups(filterFor: (backup: BucketBackup) => KeptKeys | undefined): Promise<BackupContents> {
    const { backups, select, onRead } = this.#options;
    const sources: BackupContents = new Map();
    for (const backup of backups) {
      const options = { ...this.#scanOptions(filterFor(backup)), select, onRead };
      const backupEnd = backup.isAfterMoment ? this.#findBackupEnd(sources) : undefined;
      sources.set(await readBackupContents({ ...backup, backupEnd }, options), backup.source);
    }
    return sources;
  }

  /** These backups are optional, so damage in them does not prevent the undo. */
  async #readEvidence(newFilter: () => KeptKeys | undefined): Promise<BackupContents> {
    const { evidenceBackups, select, kind } = this.#options;
    const sources: BackupContents = new Map();
    for (const backup of evidenceBackups) {
      // The chunks of an object can be older than its description.
      const firstSequence = kind === "key-value" && !select ? backup.firstSequence : undefined;
      const options = { ...this.#scanOptions(newFilter()), select: firstSequence ? { firstSequence } : select };
      const contents = await readBackupContents(backup, options).catch(unlessUnreadable);
      if (contents) sources.set(contents, backup.source);
    }
    return sources;
  }

  /** A purge does not reach a mirror, so a mirror may have values that are newer than any backup. */
  #chooseMirrors(backups: readonly BucketContents[]): MirrorChoice {
    if (backups.length === 0) return { mirrors: [], writtenAfterNs: 0n, ignoredCopies: [] };
    const { stream, streams = [], externalMirrors } = this.#options;
    const lastBackedUpNs = lastWriteOf(backups);
    const writtenAfterNs = this.#pointInTimeNs ?? lastBackedUpNs;
    const copies = localCopiesOf(stream, streams);
    const isSupplier = (copy: StreamInfo): boolean => suppliesValues(stream, copy, this.#options);
    const localMirrors = copies
      .filter((copy) => hasWritesAfter(copy, writtenAfterNs))
      .filter((copy) => isSupplier(copy) || this.#mustBeReverted(copy))
      .map((info) => ({ info }));

    // The restore may overwrite newer values in the copies that supply none, so the plan warns about those.
    const revertsBackedUpWrites = writtenAfterNs < lastBackedUpNs;
    const warnAfterNs = revertsBackedUpWrites ? writtenAfterNs : lastBackedUpNs;
    const newerCopies = copies.filter((copy) => hasWritesAfter(copy, warnAfterNs));
    const ignoredCopies = newerCopies.filter((copy) => !isSupplier(copy));
    return { mirrors: [...localMirrors, ...externalMirrors], writtenAfterNs, ignoredCopies };
  }

  /** A mirror that serves the bucket's reads has to be reverted to the point in time as well. */
  #mustBeReverted(copy: StreamInfo): boolean {
    const servesReads = this.#options.kind === "key-value" && Boolean(copy.config.mirror_direct);
    return this.#pointInTimeNs !== undefined && servesReads && isMirrorOf(this.#options.stream, copy);
  }

  async #readMirrors(
    { mirrors, writtenAfterNs }: MirrorChoice,
    newFilter: () => KeptKeys | undefined,
  ): Promise<BucketReading["mirrors"]> {
    const read = async ({ info: listed, home }: DownstreamStream): Promise<[BucketContents, DownstreamStream]> => {
      const api = home?.api ?? this.#api;
      const info = await api.streamInfo(listed.config.name);
      const dedicate = home ? home.session?.dedicate : this.#options.dedicate;
      const options = { ...this.#scanOptions(newFilter()), writtenAfterNs, dedicate };
      return [await readLiveContents(api, info, options), { info, home }];
    };
    return new Map(await Array.fromAsync(mirrors, read));
  }

  async #readBucket(backups: BackupContents, filter: KeptKeys | undefined): Promise<StreamReading> {
    const { stream, dedicate, historySinceMs } = this.#options;
    const info = await this.#api.streamInfo(stream);
    const contents = await readLiveContents(this.#api, info, {
      ...this.#scanOptions(filter),
      since: historySinceMs === undefined ? undefined : nanosecondsOf(new Date(historySinceMs)),
      backupEnd: this.#findBackupEnd(backups),
      dedicate,
    });
    return { contents, info };
  }

  #findBackupEnd(backups: BackupContents): number | undefined {
    return [...backups.keys()].findLast(({ origin }) => !origin.isAfterLoss && !origin.isAfterMoment)?.origin
      .lastSequence;
  }

  #scanOptions(filter: KeptKeys | undefined): ContentsOptions {
    const { kind, signal, revision, keys, isCountOnly, countsAll } = this.#options;
    const selection = new KeySelection(kind, keys);
    const isSelected = selection.isAll && !isCountOnly ? undefined : (name: string): boolean => selection.has(name);
    const moment = revision
      ? { sequence: revision.sequence, time: parseRfc3339(revision.writtenAt) }
      : this.#pointInTimeNs;
    return {
      kind,
      signal,
      moment,
      isSelected,
      isCountOnly,
      countsAll,
      kept: this.#memory.watching(filter),
    };
  }
}
