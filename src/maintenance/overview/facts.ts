import { LossReader } from "../../repository/losses/read-losses.ts";
import { readSetAsideBackups, type SetAsideBackup } from "../../repository/losses/set-aside-backups.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import { type LoggedDamage, readDamageLog, unreadableObject } from "../../repository/reports/damage-log.ts";
import {
  listReports,
  type ReportName,
  readIntactReport,
  type TimedReport,
  writeReport,
} from "../../repository/reports/reports.ts";
import { type CopyTarget, coverage, type FileTargets, type Targets } from "../../repository/reports/targets.ts";
import type { Repository } from "../../repository/repository.ts";
import { type MergeNote, readMergeReports, unfinishedMerges } from "../../repository/restores/merge-notes.ts";
import { type RestoreRecord, readRestores, restoreKind } from "../../repository/restores/restore-records.ts";
import { readUnderWay } from "../../repository/restores/restores-under-way.ts";
import { type LateShard, lateShards } from "../../repository/runs/late-shards.ts";
import { listSiteRecords } from "../../repository/sites/site-records.ts";
import { type SiteStanding, StandingReader } from "../../repository/sites/site-standing.ts";
import { keyOf, lastRuns, mergeEntries, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { newestCover } from "../../repository/snapshots/shard-cover.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { Lifecycle } from "../../repository/store/lifecycle.ts";
import type { VerifiedRepository } from "../../repository/verify/verify-repository.ts";
import { systemClock } from "../../system/clock.ts";
import type { Failure } from "./alarm.ts";
import { markDeletedStreams, type NewStream } from "./deleted-new-streams.ts";
import { findingsOfRuns, hasSkippingConsumers, type RunFinding } from "./findings-of-runs.ts";
import { type FollowedFacts, followedFacts } from "./followed-facts.ts";
import { type FoundDamage, readFoundDamage } from "./found-damage.ts";
import { type FoundDrills, findDrills } from "./last-drills.ts";
import { LifecycleReader } from "./lifecycle-reader.ts";
import { type Outage, type OutageReport, readOutage } from "./outage.ts";
import { wholeSeconds } from "./partial-drills.ts";
import { withPresentDamage } from "./present-damage.ts";
import type { ReplicasReport } from "./replicas-report.ts";
import { type RestoreDrillReport, restoreDrill } from "./restore-drill-report.ts";
import { isShardKind, ShardReader, type ShardReport, type ShardState } from "./shard-facts.ts";
import { accountsWithStreams, faultsOfRuns, readSiteFacts, type SiteFacts, type SiteFault } from "./site-facts.ts";
import type { AlarmsReport, StoredAlarms } from "./stored-alarms.ts";
import { readStoredAlarms, storedAlarms } from "./stored-alarms.ts";
import type { TestedBackup } from "./tested-backups.ts";

/** The reports that an agent writes, by their kind. */
export interface AgentReports {
  /** What it promises; a new one whenever that changes. */
  readonly targets: Targets;
  readonly verification: VerifiedRepository;
  /** How far the replicas of each stream were read, and what was found. */
  readonly replicas: ReplicasReport;
  readonly retention: TimedReport & {
    readonly forgotten: number;
    readonly kept: number;
    readonly freedBytes: number;
    /** Releases up to 1.4.0 leave the receipts of the snapshots that they forget. */
    readonly deletesReceipts?: true;
    /** Why the locks of the store were not renewed. */
    readonly lockFailure?: Failure | undefined;
    /** A limit of the store's locks. It raises no alarm. */
    readonly lockWarning?: string | undefined;
  };
  /** All open alarms. The agent writes a new report whenever an alarm begins, ends or is delivered late. */
  readonly alarms: AlarmsReport;
  /** Written whenever it changes. */
  readonly "site-faults": { readonly faults: readonly SiteFault[] };
  readonly outage: OutageReport;
  readonly "new-streams": { readonly streams: readonly NewStream[] };
  /** Streams that the file of a standby or a shard covers, and the targets do not. It is renewed within `validMs`. */
  readonly uncovered: {
    readonly host: string;
    readonly streams: readonly Pick<NewStream, "account" | "stream">[];
    readonly validMs: number;
  };
  /** Written before each drill: its streams, and those whose earlier drill did not end. */
  readonly [attempts: `drill-attempts${string}`]: { readonly attempts: readonly DrillAttempt[] };
  /** Somebody has asked all shards for a backup. */
  readonly "backup-request": object;
  readonly [shard: `shard-${string}`]: ShardReport;
  /** Written by a drill of the whole site: how much longer its restore took than the restores of its streams. */
  readonly "drill-site": {
    readonly beyondStreamsMs: number;
    /** The first thing that went wrong and is not about one stream. */
    readonly failure?: string | undefined;
  };
  /** Of the further repository of that name. */
  readonly [copy: `copy-${string}`]: CopyReport;
}

export interface DrillAttempt {
  /** "ACCOUNT/STREAM". */
  readonly stream: string;
  /** RFC 3339, by the store's clock. */
  readonly at: string;
  /** How many drills in a row have begun without an end. */
  readonly count: number;
  /** Set by `setup`, if the drill has ended with an error and so has no report. */
  readonly failure?: Failure | undefined;
}

/**
 * Why the last try of each kind of work failed. `repository`: reading it. `reports`: writing them. `last`: the last failure
 * of any work, even if that has succeeded since.
 */
export type WorkFailures = Partial<
  Record<
    | "repository"
    | "reports"
    | "backup"
    | "first-backup"
    | "verification"
    | "replicas"
    | "retention"
    | "drill"
    | "copy"
    | "last",
    Failure | undefined
  >
>;

/** What the last run copied to a further repository, and what is there since the last one that succeeded. */
export interface CopyReport extends TimedReport {
  /** The address that it was copied to. */
  readonly place: string;
  readonly copied: number;
  /** Snapshots that could not be copied, as something that they need is damaged. */
  readonly damaged: readonly string[];
  /** When a run last succeeded; RFC 3339; null: never. */
  readonly doneAt: string | null;
  /** Set if `relight copy` has made that run: when the agent's last one succeeded. Only the agent applies retention. */
  readonly agentDoneAt?: string | null | undefined;
  /** When the newest backup was made that is there. */
  readonly newestAt: string | null;
  /** When snapshots were last deleted there by a policy. */
  readonly retainedAt: string | null;
  /** Why its locks were not renewed then. */
  readonly lockFailure?: Failure | undefined;
  /** Only of a bucket. */
  readonly lifecycle?: Lifecycle | undefined;
  /** Why the last run failed; null: it did not. */
  readonly failure: { readonly text: string; readonly hint: string } | null;
}

/** Before the first run. */
const noCopy = { copied: 0, damaged: [], doneAt: null, newestAt: null, retainedAt: null, failure: null };

/** What is known of a further repository: nothing, if the name had another place before. Pure. */
export function copyReport(
  newest: RepositoryFacts["newest"],
  { name, place }: Omit<CopyTarget, "withinMs">,
): CopyReport {
  const last = newest[`copy-${name}`]?.content;
  return last?.place === place ? last : { ...noCopy, place };
}

export interface Reported<Content> {
  /** RFC 3339, by the store's clock. */
  readonly at: string;
  readonly content: Content;
}

/** What the drills of a stream have shown. */
export interface StreamDrills {
  /** The time of the drill that has failed, or else of `proven`; RFC 3339. */
  readonly lastAt: string;
  readonly hasFailed: boolean;
  /** The first thing that differed then. */
  readonly difference?: string | undefined;
  /** The drill of the newest backup of which all came back; null: there is none. */
  readonly proven: {
    readonly at: string;
    readonly backup?: TestedBackup | undefined;
    /** Of the whole stream. */
    readonly messages: number;
    readonly restoreMs: number;
    /** Only the newest part was restored, so `restoreMs` is an estimate. */
    readonly isPartial?: true;
  } | null;
}

/** What a repository says of its backups, as far as an overview needs it. */
export interface RepositoryFacts extends FollowedFacts {
  /** The last backup of each stream, with the records of its open losses. */
  readonly streams: readonly StreamEntry[];
  /** What the last runs did not expect. */
  readonly unexpected: readonly RunFinding[];
  /** When the first of those runs began. */
  readonly runsSince?: string | undefined;
  /** The restores that no backup has followed yet, and maybe some earlier ones. Oldest first. */
  readonly restores: readonly RestoreRecord[];
  /** Merges that have begun and not ended, and that no process works on. */
  readonly abandoned: readonly Pick<MergeNote, "account" | "stream" | "since">[];
  /** The others that have not ended. Each one runs, or was killed in the last minutes. */
  readonly merging: RepositoryFacts["abandoned"];
  /** The streams that backups skip for a running restore, by "ACCOUNT/STREAM". */
  readonly restoring?: ReadonlySet<string> | undefined;
  /** The streams that the last run found blocked by a restore that does not run. `at`: when that run began. */
  readonly blocked: readonly (NonNullable<Snapshot["blocked"]>[number] & { readonly at: string })[];
  /** Only the agent that does the work has it: the accounts that it has just looked into, and what killed restores left there. */
  readonly seen?:
    | { readonly accounts: ReadonlySet<string>; readonly left: readonly Pick<StreamEntry, "account" | "stream">[] }
    | undefined;
  /** By "ACCOUNT/STREAM". */
  readonly drills: ReadonlyMap<string, StreamDrills>;
  /** The packs that a command has failed to read. */
  readonly failedPacks?: readonly string[] | undefined;
  /** Views ask `knownDamage`, which adds the damage of the last verification. */
  readonly foundDamage?: readonly FoundDamage[] | undefined;
  /** Of the streams that would miss their `rto` and have a tail: its share of their bytes. */
  readonly tailShares?: ReadonlyMap<string, number> | undefined;
  /** Undefined if no backup and no agent has asked the system account. */
  readonly site?: SiteFacts | undefined;
  readonly standing?: SiteStanding | undefined;
  readonly setAside?: readonly SetAsideBackup[] | undefined;
  /** Set while a running agent reaches no server. */
  readonly outage?: Outage | undefined;
  /** Of the repository's bucket. */
  readonly lifecycle?: Lifecycle | undefined;
  /** What commands have left undone, in a repository that no agent has worked on. */
  readonly withoutAgent?: { readonly shards: readonly LateShard[]; readonly faults: readonly SiteFault[] } | undefined;
  readonly fileTargets?: FileTargets | undefined;
  /** Undefined unless the agents are shards. */
  readonly shards?: readonly ShardState[] | undefined;
  /** Only the agent that does the work knows these. */
  readonly failures?: WorkFailures | undefined;
  /** The same for the followed streams that have not moved just now, by "ACCOUNT/STREAM". */
  readonly unmoved?: ReadonlyMap<string, Failure> | undefined;
  /** The newest report of each kind. */
  readonly newest: { readonly [Kind in keyof AgentReports]?: Reported<AgentReports[Kind]> };
}

export const noFacts: RepositoryFacts = {
  streams: [],
  unexpected: [],
  restores: [],
  abandoned: [],
  merging: [],
  blocked: [],
  drills: new Map(),
  newest: {},
};

/** The search for proofs reads this many reports, or more if the targets accept older proofs. */
const drillsRead = 500;

const isOfAgent = (kind: string): kind is keyof AgentReports =>
  [
    "targets",
    "verification",
    "replicas",
    "retention",
    "alarms",
    "new-streams",
    "backup-request",
    "drill-site",
    "site-faults",
    "outage",
    "uncovered",
  ].includes(kind) ||
  /^(?:copy-|drill-attempts)/.test(kind) ||
  isShardKind(kind);

/** What a read has found, by which the next one tells whether another process has written since. */
interface LastRead {
  readonly snapshotIds: ReadonlySet<string>;
  readonly reportListing: string;
  /** When a read last found a report or a snapshot that it did not expect, in ms. */
  readonly changedAtMs: number;
  readonly hasSiteRecord: boolean;
  readonly hasFollower: boolean;
  readonly standing: SiteStanding;
}

interface QuietRead {
  /** False only if the caller watches the list of sites itself. */
  readonly maySitesDiffer: boolean;
}

/** A follower writes its log only after its first snapshot, so reads stay complete for this long after a change. */
const quietAfterMs = 600_000;

/** Reads the facts again and again. What was read before is not read again, as no object changes. */
export class FactReader {
  readonly #repository: Repository;
  readonly #shards: ShardReader;
  readonly #standing: StandingReader;
  readonly #lifecycle: LifecycleReader;
  readonly #losses: LossReader;
  #known = new Map<string, unknown>();
  #last: LastRead | undefined;
  /** The id of the last snapshot that this process has written. */
  ownSnapshot: string | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
    this.#losses = new LossReader(repository);
    this.#standing = new StandingReader(repository);
    this.#lifecycle = new LifecycleReader(repository.store);
    this.#shards = new ShardReader(repository.store);
  }

  /** `now`: by the store's clock. Throws what the repository throws. */
  async read(now = new Date(systemClock.now())): Promise<RepositoryFacts> {
    return (await this.#read(now)) as RepositoryFacts;
  }

  /** Whether `readIfQuiet` is worth a try: nobody follows streams, and no other process has written lately. */
  isQuiet(now: Date): boolean {
    const last = this.#last;
    return last !== undefined && !last.hasFollower && now.getTime() - last.changedAtMs >= quietAfterMs;
  }

  /**
   * Like `read`, but it does not list the folders that were empty. Whoever begins to use them also writes a snapshot.
   * Returns undefined if `read` is needed, as after any new report or another process's snapshot.
   */
  async readIfQuiet(now: Date, quiet: QuietRead): Promise<RepositoryFacts | undefined> {
    return this.isQuiet(now) ? await this.#read(now, quiet) : undefined;
  }

  async #read(now: Date, quiet?: QuietRead): Promise<RepositoryFacts | undefined> {
    const repository = this.#repository;
    const last = this.#last;
    const needed = new Map<string, unknown>();
    const once = async <Content>(name: string, load: () => Promise<unknown>): Promise<Content> => {
      const content = this.#known.has(name) ? this.#known.get(name) : await load();
      // What cannot be read may be fixed.
      if (content !== undefined) needed.set(name, content);
      return content as Content;
    };
    const damagedSnapshots: string[] = [];
    const snapshots = await lastRuns(repository, {
      withEarlier: true,
      read: async (name) => {
        // A snapshot is read without its expired backups, so what was read depends on the expiry notes.
        const version = [name.name, Number(name.time), ...repository.timeline.expiry.notes].join(" ");
        const snapshot = await once<Snapshot | undefined>(version, () => readUndamaged(repository, name));
        if (snapshot === undefined) damagedSnapshots.push(name.name);
        return snapshot;
      },
    });

    // Later reads rely on this host's memory, which costs no request.
    const missing = await repository.witness.check({ newestReceipts: last === undefined });
    const streams = await this.#losses.complete([...mergeEntries(snapshots).values()]);
    const reports = await listReports(repository);
    const reportListing = `${reports.length} ${reports.at(-1)?.name}`;
    const isExpected = ({ id }: Snapshot): boolean => last?.snapshotIds.has(id) || id === this.ownSnapshot;
    const isUnchanged = last?.reportListing === reportListing && snapshots.length > 0 && snapshots.every(isExpected);
    if (quiet && !isUnchanged) return undefined;
    const contentOf = <Content>(report: ReportName): Promise<Content | undefined> =>
      once(report.name, () => readIntactReport(repository, report));
    const read: Record<string, Reported<unknown>> = {};
    for (const report of reports.toReversed()) {
      if (!isOfAgent(report.kind) || report.kind in read) continue;
      const stored = await contentOf(report);
      if (stored === undefined) continue;
      const content = report.kind === "alarms" ? readStoredAlarms(stored as StoredAlarms) : stored;
      read[report.kind] = { at: report.time.toISOString(), content };
    }
    const newest = read as RepositoryFacts["newest"];
    if (newest.verification?.content.damages.length || newest.verification?.content.accepted?.length) {
      const content = withPresentDamage(
        newest.verification.content,
        await repository.withSetAside.snapshots(),
        streams,
      );
      read.verification = { ...newest.verification, content };
    }
    const targets = newest.targets?.content;
    const newStreams = newest["new-streams"];
    if (newStreams && targets?.expectDeletions) {
      const options = { entries: streams, patterns: targets.expectDeletions };
      const marked = await markDeletedStreams(repository, newStreams.content.streams, options);
      read["new-streams"] = { ...newStreams, content: { streams: marked } };
    }
    const isCovered = targets ? coverage(targets) : () => true;
    // Deleted streams count too: they are the ones that a person is about to restore.
    const covered = streams.filter(isCovered).map(keyOf);
    const validFrom = Math.min(reports.at(-1)?.time.getTime() ?? 0, now.getTime()) - (targets?.provenWithinMs ?? 0);
    const ofDrills = reports
      .filter(({ kind }) => kind === restoreDrill)
      .filter(({ time }, index, all) => index >= all.length - drillsRead || time.getTime() > validFrom);
    const found = await findDrills(ofDrills, covered, contentOf<RestoreDrillReport>);
    const drills = new Map([...found].map(([key, own]) => [key, streamDrills(own)]));
    const id = quiet && !last?.hasSiteRecord ? undefined : (await listSiteRecords(repository)).at(-1);
    const backedUp = accountsWithStreams(streams);
    const site =
      id === undefined
        ? undefined
        : await once<SiteFacts | undefined>(`${id} ${backedUp}`, () => readSiteFacts(repository, id, backedUp));
    const logged = await once<LoggedDamage>(`damage ${reports.at(-1)?.name}`, () => readDamageLog(repository, reports));
    const foundDamage = await readFoundDamage(repository, {
      reports,
      // With read-only access, the log lacks what this read has found.
      failures: [...logged.failures, ...damagedSnapshots.map((name) => unreadableObject(name, now))],
      missing: { ids: missing, at: now.toISOString() },
      verified: newest.verification?.content,
      last: streams,
      cache: once,
    });
    const isStandingKnown = quiet?.maySitesDiffer === false && last?.standing.questions.length === 0;
    const standing = isStandingKnown ? last.standing : await this.#standing.read();
    const spans = standing.site?.setAside?.filter(({ isReleased }) => !isReleased) ?? [];
    const takeovers = standing.others?.flatMap(({ takeover, version }) => (takeover ? version : []));
    const setAside = await once<readonly SetAsideBackup[]>(
      // A merge, a release or a `forget` can end them.
      JSON.stringify([
        spans,
        takeovers,
        reports.findLast(({ kind }) => kind === restoreKind)?.id,
        snapshots.at(-1)?.id,
      ]),
      () => readSetAsideBackups(repository, standing.site),
    );
    const unexpected = await findingsOfRuns(snapshots, streams, (place) =>
      once(pieceLocationKey(place), () => hasSkippingConsumers(repository, place)),
    );
    const followed = quiet ? {} : await followedFacts(repository, streams, targets, now);
    this.#known = needed;
    this.#last = {
      snapshotIds: new Set(snapshots.map((snapshot) => snapshot.id)),
      reportListing,
      changedAtMs: isUnchanged ? last.changedAtMs : now.getTime(),
      hasSiteRecord: id !== undefined,
      hasFollower: Object.keys(followed).length > 0,
      standing,
    };
    return {
      failedPacks: logged.packs,
      foundDamage,
      streams,
      drills,
      newest,
      site,
      standing,
      setAside,
      outage: await readOutage(repository.store, { newest, streams }, now),
      lifecycle: await this.#lifecycle.read(newest.verification, now),
      withoutAgent: targets
        ? undefined
        : { shards: await lateShards(repository, now), faults: faultsOfRuns(snapshots) },
      shards: await this.#shards.read(newest, now),
      ...followed,
      restores: await readRestores(repository, { after: streams, withOpenLosses: true, reports }),
      ...(await unendedRestores(repository, reports, now)),
      blocked: newestCover(snapshots.filter(({ blocked }) => blocked)).items.flatMap(({ blocked = [], started }) =>
        blocked.map((one) => ({ ...one, at: started })),
      ),
      runsSince: snapshots.map(({ started }) => started).sort()[0],
      unexpected,
    };
  }
}

async function unendedRestores(
  repository: Repository,
  reports: readonly ReportName[],
  now: Date,
): Promise<Pick<RepositoryFacts, "abandoned" | "merging" | "restoring">> {
  const underWay = await readUnderWay(repository, reports, now);
  const begun = await readMergeReports(repository, reports);
  const restoring = new Set(
    underWay?.flatMap(({ account, streams }) => streams.map((stream) => keyOf({ account, stream }))),
  );
  if (begun.length === 0) return { abandoned: [], merging: [], restoring };
  const notes = [...unfinishedMerges(begun, await readRestores(repository, { reports })).values()];
  const { abandoned = [], merging = [] } = Object.groupBy(
    notes.map(({ account, stream, since }) => ({ account, stream, since })),
    // If a notice has just gone, its restore was running a moment ago.
    (note) => (underWay === undefined || restoring.has(keyOf(note)) ? "merging" : "abandoned"),
  );
  return { abandoned, merging, restoring };
}

function streamDrills({ failed, proven }: FoundDrills): StreamDrills {
  return {
    lastAt: (failed ?? proven)?.time.toISOString() ?? "",
    hasFailed: failed !== undefined,
    difference: failed?.stream.differences[0],
    proven: proven
      ? {
          at: proven.time.toISOString(),
          backup: proven.backup,
          messages: proven.stream.messages + (proven.stream.partial?.read.messages ?? 0),
          restoreMs: wholeSeconds(proven.stream) * 1_000,
          ...(proven.stream.partial && { isPartial: true }),
        }
      : null,
  };
}

/** Writes down what the agent did or found. Throws what the repository throws. */
export async function reportOf<Kind extends keyof AgentReports>(
  repository: Repository,
  kind: Kind,
  content: AgentReports[Kind],
): Promise<void> {
  await writeReport(repository, kind, kind === "alarms" ? storedAlarms(content as AlarmsReport) : content);
}
