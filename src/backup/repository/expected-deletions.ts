import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamServer } from "../../jetstream/stream-server.ts";
import { lossesToCarry } from "../../repository/losses/loss-status.ts";
import { readAuditEvents } from "../../repository/reports/audit-events.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { type RestoreRecord, readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import {
  asPresent,
  type Snapshot,
  type StreamEntry,
  wasMissing,
  wasPresent,
} from "../../repository/snapshots/snapshot.ts";
import {
  hasDeletionEvent,
  type LastState,
  lateEvents,
  rulesOutDataLoss,
  type Survivor,
} from "../loss/deletion-evidence.ts";
import type { RestoreWatch } from "./restore-watch.ts";

type Named = Pick<StreamEntry, "account" | "stream">;

/** What a run has seen of the account of a missing or recreated stream. */
export interface AccountObservation {
  readonly server?: StreamServer | undefined;
  /** The account's remaining streams, which can show that a cluster has kept its metadata. Undefined if they cannot. */
  readonly witnesses?: readonly StreamInfo[] | undefined;
}

export interface DeletionOptions {
  readonly patterns: readonly string[] | undefined;
  /** The last backups, by "ACCOUNT/STREAM". */
  readonly known: ReadonlyMap<string, StreamEntry>;
  readonly restores: Pick<RestoreWatch, "since" | "reports">;
}

const maxSnapshotsSearched = 8;
const maxWitnesses = 8;

/**
 * Decides whether a missing stream that matches `expect_deletions` was really deleted by a client. A lost disk looks
 * the same, and a confirmation lets retention delete the backups. So it needs evidence: an audit event, or proof that
 * the servers have kept their data. Without evidence, the stream counts as lost.
 */
export class ExpectedDeletions {
  readonly #repository: Repository;
  readonly #options: DeletionOptions;
  readonly #matches: (stream: Named) => boolean;
  /** Why a matching stream was not confirmed, by "ACCOUNT/STREAM". */
  readonly #doubts = new Map<string, string>();
  readonly #snapshots = new Map<string, Promise<Snapshot | undefined>>();
  #snapshotNames: Promise<readonly SnapshotName[]> | undefined;
  /** A cache, valid until the listing in `reports` is refreshed. */
  #events: { readonly reports: unknown; readonly byStream: Promise<Map<string, AuditEvent[]>> } | undefined;
  /** The last backups of the streams that were deleted as expected. Some of the names may be in use again. */
  readonly confirmed: StreamEntry[] = [];

  constructor(repository: Repository, options: DeletionOptions) {
    this.#repository = repository;
    this.#options = options;
    this.#matches = streamMatcher(options.patterns ?? []);
  }

  /** Checks a stream that is missing or was recreated. Refresh the restores first. Throws the store's errors. */
  async confirm(stream: Named, observation: AccountObservation): Promise<boolean> {
    const entry = this.#options.known.get(keyOf(stream));
    if (!entry || !this.#matches(entry)) return false;
    const doubt = await this.#findDoubt(entry, observation);
    if (doubt === undefined) this.confirmed.push(entry);
    else this.#doubts.set(keyOf(entry), doubt);
    return doubt === undefined;
  }

  /** Adds to the text of a loss why the pattern has not covered it. */
  explain<Note extends { readonly text: string }>(stream: Named, note: Note): Note {
    const doubt = this.#doubts.get(keyOf(stream));
    return doubt === undefined
      ? note
      : { ...note, text: `${note.text}. The stream is configured as an expected deletion, but ${doubt}` };
  }

  /** Returns why the deletion cannot be confirmed, or undefined if it can. */
  async #findDoubt(entry: StreamEntry, observation: AccountObservation): Promise<string | undefined> {
    const restores = this.#options.restores.since(entry);
    const events = await this.#eventsOf(entry);
    // A loss that an earlier run has reported is closed only by an event that was stored too late for that run.
    const isReported = wasMissing(entry) && restores.length === 0;
    const usableEvents = isReported ? lateEvents(entry, events) : events;
    if (isReported && usableEvents.length === 0) return "the data loss was already reported";
    // The release of a deleted stream would end its other losses too.
    if (!isReported && (lossesToCarry(entry, restores).length > 0 || (await this.#hasLossInOtherRun(entry))))
      return "an earlier data loss is unresolved";

    const record = await this.#repository.readRecord(entry.record).catch(unlessUnreadable);
    if (!record) return "the last backup cannot be read";
    const last = { entry, record, restores: await this.#restoresSinceBackup(entry) };
    if (hasDeletionEvent(last, usableEvents)) return undefined;
    if (isReported) return "the data loss was already reported";
    // A replacement deletes the stream itself.
    if (entry.isSafety && restores.length === 0) return "a restore of the stream has not finished";
    return await this.#findDoubtAboutServers(last, observation);
  }

  /** Whether a run that overlaps this one has backed the stream up again, and has found a loss. */
  async #hasLossInOtherRun(entry: StreamEntry): Promise<boolean> {
    const later = (await this.#listSnapshots()).filter(({ time }) => time >= new Date(entry.takenAt));
    const isNewerLoss = (other: StreamEntry): boolean =>
      keyOf(other) === keyOf(entry) && other.takenAt > entry.takenAt && other.beforeLosses !== undefined;
    for (const name of later.slice(-maxSnapshotsSearched))
      if ((await this.#readSnapshot(name))?.streams.some(isNewerLoss)) return true;
    return false;
  }

  /**
   * Unlike `restores.since`, this includes the restores between the backup and the run that found the stream missing.
   * Otherwise, the late event of a deletion that one of them has undone would excuse a later disk loss.
   */
  async #restoresSinceBackup(entry: StreamEntry): Promise<readonly RestoreRecord[]> {
    const { since, reports } = this.#options.restores;
    if (wasPresent(entry)) return since(entry);
    const backup = asPresent(entry);
    return restoresSince(await readRestores(this.#repository, { after: [backup], reports }))(backup);
  }

  async #findDoubtAboutServers(last: LastState, observation: AccountObservation): Promise<string | undefined> {
    const { server, witnesses = [] } = observation;
    const snapshot = await this.#findSnapshotOf(last.entry);
    const isSameProcess = !!server && !!snapshot && (await this.#wasRunning(server, snapshot, last.entry));
    const isStandalone = server?.isClustered === false;
    const survivors = snapshot && !isStandalone ? await this.#findSurvivors(last, snapshot, witnesses) : [];
    if (rulesOutDataLoss({ server, isSameProcess, survivors })) return undefined;
    const hasRestarted = isStandalone && snapshot?.streamServers?.[last.entry.account] !== undefined;
    const cause = hasRestarted ? "the server has restarted since the last backup" : "disk loss cannot be ruled out";
    return `no audit event confirms the deletion and ${cause}`;
  }

  /** The snapshot of the run that made the backup. Later snapshots repeat the entry, but saw other server processes. */
  async #findSnapshotOf(entry: StreamEntry): Promise<Snapshot | undefined> {
    const backupTime = new Date(entry.takenAt);
    const candidates = (await this.#listSnapshots()).filter(
      ({ time, shard }) => time >= backupTime && isInShard(entry, shard),
    );
    const isSameBackup = ({ account, stream, takenAt }: StreamEntry): boolean =>
      takenAt === entry.takenAt && stream === entry.stream && account === entry.account;
    for (const name of candidates.slice(0, maxSnapshotsSearched)) {
      const snapshot = await this.#readSnapshot(name);
      if (snapshot && snapshot.started <= entry.takenAt && snapshot.streams.some(isSameBackup)) return snapshot;
    }
    return undefined;
  }

  /** Each run may connect to another server of a cluster, so earlier snapshots count there too. */
  async #wasRunning(server: StreamServer, snapshot: Snapshot, { account }: Named): Promise<boolean> {
    if (!server.isClustered) return snapshot.streamServers?.[account] === server.id;
    const earlier = (await this.#listSnapshots()).filter(({ id }) => id <= snapshot.id);
    for (const name of earlier.slice(-maxSnapshotsSearched).reverse())
      if ((await this.#readSnapshot(name))?.serverIds?.includes(server.id)) return true;
    return false;
  }

  /** Samples the account's other streams that were neither restored, rolled back nor recreated since the snapshot. */
  async #findSurvivors(last: LastState, snapshot: Snapshot, streams: readonly StreamInfo[]): Promise<Survivor[]> {
    const { account } = last.entry;
    const ofAccount = snapshot.streams.filter((entry) => entry.account === account);
    const entries = new Map(ofAccount.map((entry) => [entry.stream, entry]));
    const candidates = streams.flatMap((info) => {
      const entry = entries.get(info.config.name);
      if (entry === undefined || wasMissing(entry)) return [];
      const wasRolledBack = info.state.last_seq < entry.lastSequence;
      const wasRestored = this.#options.restores.since(entry).length > 0;
      if (wasRolledBack || wasRestored) return [];
      const raftGroup = snapshot.raftGroups?.[keyOf(entry)];
      const hasSameRaftGroup = raftGroup !== undefined && raftGroup === info.cluster?.raft_group;
      return { entry, createdMs: Date.parse(info.created), created: info.created, hasSameRaftGroup };
    });

    // A survivor with its old Raft group shows that the cluster is no restored copy. One that is newer than the missing
    // stream shows that it was not rolled back. Each candidate costs a record read, so take a few of both kinds.
    candidates.sort((a, b) => Number(b.hasSameRaftGroup) - Number(a.hasSameRaftGroup) || a.createdMs - b.createdMs);
    const missingCreatedMs = Date.parse(last.record.created);
    const newer = candidates.filter(({ createdMs }) => createdMs > missingCreatedMs);
    const chosen = new Set([...candidates.slice(0, maxWitnesses), ...newer.slice(0, maxWitnesses)]);
    const survivors: Survivor[] = [];
    for (const { entry, created, createdMs, hasSameRaftGroup } of chosen) {
      const record = await this.#repository.readRecord(entry.record).catch(unlessUnreadable);
      if (record?.created === created) survivors.push({ isNewer: createdMs > missingCreatedMs, hasSameRaftGroup });
    }
    return survivors;
  }

  async #eventsOf(stream: Named): Promise<readonly AuditEvent[]> {
    const { reports } = this.#options.restores;
    if (this.#events?.reports !== reports) {
      const byStream = readAuditEvents(this.#repository, reports).then((events) => Map.groupBy(events, keyOf));
      this.#events = { reports, byStream };
    }
    return (await this.#events.byStream).get(keyOf(stream)) ?? [];
  }

  #listSnapshots(): Promise<readonly SnapshotName[]> {
    this.#snapshotNames ??= this.#repository.snapshots();
    return this.#snapshotNames;
  }

  #readSnapshot(name: SnapshotName): Promise<Snapshot | undefined> {
    const reading = this.#snapshots.get(name.id) ?? this.#repository.readSnapshot(name).catch(unlessUnreadable);
    this.#snapshots.set(name.id, reading);
    return reading;
  }
}
