import type { BucketKind } from "../../../archive/read/bucket-content.ts";
import type { ReadOptions } from "../../../archive/read/message-source.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { checkSameStream } from "../../../jetstream/capture/capture-stream.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import type { Limits } from "../../../jetstream/limit-of.ts";
import { unlessUnreadable } from "../../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../../source/backup-source.ts";
import type { BucketContents, KeptKeys } from "./bucket-contents.ts";
import type { KeyComparison } from "./key-comparison.ts";
import { KeySelection } from "./key-selection.ts";
import type { KeysSituation } from "./keys-situation.ts";
import { copiesWithLaterWrites, isExactMirror, lastWriteOf } from "./newer-in-copies.ts";
import { nanosecondsOf } from "./plan-keys.ts";
import { PlanMemory } from "./plan-memory.ts";
import { type BucketBackup, type LiveOptions, readBackupContents, readLiveContents } from "./read-contents.ts";

export interface KeysOptions extends Pick<ReadOptions, "select" | "signal" | "onRead">, Pick<LiveOptions, "dedicate"> {
  /** Oldest first. For a point in time: the last backup before it, and the first one after it. */
  readonly backups: readonly BucketBackup[];
  /** The point in time to revert to. By default, only lost keys are restored. */
  readonly to?: Date | undefined;
  /** Patterns; see {@link KeySelection}. Default: all keys. */
  readonly keys?: readonly string[] | undefined;
  /** The mass deletions to undo. Other deleted keys stay deleted. */
  readonly deletions?: KeysSituation["deletions"];
  readonly isForeign?: KeysSituation["isForeign"];
  /** Set if a restore followed the point in time. Only live entries after this time show what the bucket had. */
  readonly historySinceMs?: number | undefined;
  /** The streams of the account. The bucket's mirrors among them give the values that came after the backups. */
  readonly streams?: readonly StreamInfo[] | undefined;
  /** Plan as if the bucket had these limits. The caller sets them before the writes. */
  readonly limits?: Limits | undefined;
}

interface ReaderOptions extends KeysOptions {
  readonly stream: string;
  readonly kind: BucketKind;
  /** Extra backups from around a mass deletion. They supply its delete markers, and values for the deleted keys. */
  readonly evidenceBackups: readonly BucketBackup[];
  /** `to` in nanoseconds since 1970. */
  readonly moment: bigint | undefined;
}

type BackupContents = Map<BucketContents, BackupSource>;

interface BucketReading extends Pick<KeysSituation, "live" | "info" | "settled" | "markers"> {
  /** The contents of `backups`. */
  readonly sources: BackupContents;
  /** The contents of `evidenceBackups`. */
  readonly evidence: BackupContents;
  readonly mirrors: Map<BucketContents, StreamInfo>;
  /** Downstream streams with newer writes that the plan does not use. */
  readonly ignoredCopies: readonly StreamInfo[];
}

/** Which mirrors are read, and from what time on. */
interface MirrorChoice extends Pick<BucketReading, "ignoredCopies"> {
  readonly names: readonly string[];
  readonly after: bigint;
}

/** Reads the entries of a bucket from its backups, its mirrors and the live stream, within the available memory. */
export class BucketReader {
  readonly #api: JetStreamApi;
  readonly #options: ReaderOptions;
  readonly #memory: PlanMemory;

  constructor(api: JetStreamApi, options: ReaderOptions) {
    this.#api = api;
    this.#options = options;
    this.#memory = new PlanMemory(options.stream);
  }

  /**
   * With a comparison there are two passes: the first finds the keys that differ, and the second keeps the entries of
   * only those. Without one, the first pass keeps everything.
   */
  async read(comparison: KeyComparison | undefined): Promise<BucketReading> {
    const { stream } = this.#options;
    let sources = await this.#readBackups(({ isAfterLoss }) =>
      comparison?.comparing(isAfterLoss ? "later backup" : "backup"),
    );
    let evidence = await this.#readEvidence(() => comparison?.comparing("evidence"));
    const mirrorChoice = this.#chooseMirrors([...sources.keys()]);
    let mirrors = await this.#readMirrors(mirrorChoice, () => comparison?.comparing("mirror"));
    // The bucket is read last, so that the revisions which the writes expect are as recent as possible.
    let bucket = await this.#readStream(stream, comparison?.comparing("live"));

    const { settled, differing, markers } = comparison?.conclude() ?? {};
    if (comparison && differing && differing.all > 0) {
      const onlyDiffering = (): KeptKeys => comparison.differing();
      this.#memory.keys = differing.all;
      sources = await this.#readBackups(onlyDiffering);
      evidence = await this.#readEvidence(onlyDiffering);
      mirrors = await this.#readMirrors(mirrorChoice, onlyDiffering);
      // If the bucket has none of the differing keys, the empty result of its first pass is already correct.
      if (differing.live > 0) {
        const infoInFirstPass = bucket.info;
        bucket = await this.#readStream(stream, onlyDiffering());
        checkSameStream(infoInFirstPass, bucket.info);
      }
    }
    const { contents: live, info } = bucket;
    const keyCounts = [...sources.keys(), live].map(({ newest }) => newest.size);
    this.#memory.requireRoom(Math.max(...keyCounts));
    return { sources, evidence, mirrors, live, info, settled, markers, ignoredCopies: mirrorChoice.ignoredCopies };
  }

  async #readBackups(filterFor: (backup: BucketBackup) => KeptKeys | undefined): Promise<BackupContents> {
    const { backups, kind, moment, select, signal, onRead } = this.#options;
    const sources: BackupContents = new Map();
    for (const backup of backups) {
      const kept = this.#memory.watching(filterFor(backup));
      sources.set(await readBackupContents(backup, { kind, moment, select, signal, onRead, kept }), backup.source);
    }
    return sources;
  }

  /** These backups are optional, so damage in them does not prevent the undo. */
  async #readEvidence(newFilter: () => KeptKeys | undefined): Promise<BackupContents> {
    const { evidenceBackups, kind, moment, select, signal } = this.#options;
    const sources: BackupContents = new Map();
    for (const backup of evidenceBackups) {
      const kept = this.#memory.watching(newFilter());
      const contents = await readBackupContents(backup, { kind, moment, select, signal, kept }).catch(unlessUnreadable);
      if (contents) sources.set(contents, backup.source);
    }
    return sources;
  }

  /** A purge does not reach a mirror, so a mirror may have values that are newer than any backup. */
  #chooseMirrors(backups: readonly BucketContents[]): MirrorChoice {
    const { stream, streams = [], kind, moment, to, select, deletions, isForeign } = this.#options;
    const lastBackedUp = lastWriteOf(backups);
    const after = moment ?? lastBackedUp;
    if (backups.length === 0) return { names: [], after, ignoredCopies: [] };

    // Mirrors supply values only if the latest ones are wanted: `to`, `select` and a backup of another installation ask
    // for the backup's values. After a mass deletion a mirror is of no use, because it has copied the deletions.
    const wantsLatest = !to && !select && !deletions?.length && !isForeign;
    // A mirror that serves the bucket's reads has to be reverted to the point in time as well.
    const mustBeReverted = ({ config }: StreamInfo): boolean =>
      Boolean(to && kind === "key-value" && config.mirror_direct);
    const names = copiesWithLaterWrites(stream, streams, after)
      .filter((copy) => isExactMirror(copy) && (wantsLatest || mustBeReverted(copy)))
      .map(({ config }) => config.name);
    // The restore may overwrite newer values in the copies that supply none, so the plan warns about those.
    const earliest = moment !== undefined && moment < lastBackedUp ? moment : lastBackedUp;
    const newerCopies = copiesWithLaterWrites(stream, streams, earliest);
    return { names, after, ignoredCopies: newerCopies.filter((copy) => !wantsLatest || !isExactMirror(copy)) };
  }

  async #readMirrors(
    { names, after }: MirrorChoice,
    newFilter: () => KeptKeys | undefined,
  ): Promise<BucketReading["mirrors"]> {
    const mirrors = await Array.fromAsync(names, (name) => this.#readStream(name, newFilter(), after));
    return new Map(mirrors.map(({ contents, info }) => [contents, info]));
  }

  /** Reads the bucket or a mirror. `after`: only writes after this time, in nanoseconds since 1970. Default: all. */
  async #readStream(
    name: string,
    filter: KeptKeys | undefined,
    after = -1n,
  ): Promise<{ readonly contents: BucketContents; readonly info: StreamInfo }> {
    const { stream, kind, moment, signal, dedicate, historySinceMs } = this.#options;
    const info = await this.#api.streamInfo(name);
    const since = historySinceMs !== undefined && name === stream ? nanosecondsOf(new Date(historySinceMs)) : undefined;
    const kept = this.#memory.watching(filter);
    return {
      contents: await readLiveContents(this.#api, info, { kind, moment, signal, since, after, dedicate, kept }),
      info,
    };
  }
}
