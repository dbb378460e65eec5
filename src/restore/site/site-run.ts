import { isRelightError } from "../../errors.ts";
import type { Host } from "../../jetstream/accounts/read-hosts.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import type { SystemLink } from "../../jetstream/accounts/system-requests.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { Repository } from "../../repository/repository.ts";
import { readMergeReports, unfinishedMerges } from "../../repository/restores/merge-notes.ts";
import { type RestoreRecord, readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { askedOn, evaluateStream, expectBackup, type Verdict } from "../../source/evaluate-stream.ts";
import type { LostMessages } from "../../source/parts-reader.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { type Patience, retry, until } from "../../system/until.ts";
import type { BackedUpStream } from "../create/decide-stream.ts";
import type { JobProgress } from "../job/job-meter.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import type { Choices } from "../plan/choices.ts";
import { observeTarget } from "../plan/observe-target.ts";
import type { RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { isStub } from "../send/remove-half-made.ts";
import { withHosts } from "./account-target.ts";
import type { SiteBackup } from "./select-site.ts";
import type { PlannedStream, Remainder, SitePlan } from "./site-plan.ts";
import type { SiteStream } from "./site-streams.ts";

export interface SiteChoices extends Omit<Choices, "as" | "config" | "cut"> {
  /** For a stream that exists, and is not the restored backup. */
  readonly ifExists: "fail" | "skip" | "merge";
  /** Old and new accounts: see `AccountMap`. */
  readonly accountMap?: readonly (readonly [string, string])[] | undefined;
  /** Restore the streams that the site can hold, also if it cannot hold all. */
  readonly whatFits?: boolean | undefined;
}

export interface RestoreSiteOptions extends Context {
  /** With `parallel`, accounts take turns. */
  readonly choices: SiteChoices;
  readonly repository: Repository;
  /** See `selectSite`. */
  readonly backup: SiteBackup;
  /** When the interrupted run began that this one continues; RFC 3339. Then it clears up what that has left. */
  readonly continues?: string | undefined;
  /** This process restores only some of the streams. It pushes all JWTs. */
  readonly part?: SitePart | undefined;
  /** False: the repository gets no record of this restore. A merge writes there all the same. */
  readonly isRecorded?: boolean | undefined;
  /** Changes a backup on its way to the servers. */
  readonly wrap?: ((source: BackupSource, state: StreamState) => BackupSource) | undefined;
  /** If set, damaged messages are left out, and reported here. */
  readonly onLost?: ((lost: LostMessages) => void) | undefined;
  /** Streams with a higher priority are back before the others begin. An origin has at least that of its copies. */
  readonly priority?: ((stream: StreamState["entry"]) => number) | undefined;
  readonly tool: string;
  /** `leftOut`: the streams of the old site that are not in the plan. */
  readonly onPlan?: ((plan: SitePlan, leftOut: readonly Remainder[]) => void) | undefined;
  /** Asked once, if the plan would change something. Default: it goes on. */
  readonly agree?: ((plan: SitePlan) => Promise<boolean>) | undefined;
  /** Gets the warnings of merges before they begin. The site's plan lacks those, because merges are planned later. */
  readonly onWarning?: ((warning: string) => void) | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent, stream: PlannedStream) => void) | undefined;
  readonly onProgress?: ((progress: JobProgress) => void) | undefined;
  readonly onResult?: ((result: SiteStreamResult) => void) | undefined;
  /** Gets what the repository could not record. */
  readonly onUnrecorded?: ((warning: string) => void) | undefined;
}

export interface SitePart {
  /** `key`: "ACCOUNT/STREAM", as the repository has it. */
  has(key: string): boolean;
  /** Resolves when a stream of another part is restored and recorded, or has failed. */
  before?(origin: string): Promise<void>;
}

/** What became of one stream. */
export interface SiteStreamResult
  extends Pick<PlannedStream, "key" | "account" | "stream" | "name" | "target" | "source"> {
  /** `back`: it was there already. `skipped`: another stream has its name, and stays. */
  readonly status: "restored" | "back" | "skipped" | "failed";
  readonly messages: number;
  readonly error?: Extract<StreamRestoreResult, { error: unknown }>["error"] | undefined;
  /** Warnings and notes, as sentences. */
  readonly notes: readonly string[];
  /** The held snapshot that has the stream as it was before a merge. */
  readonly safetySnapshot?: string | undefined;
  /** Whether `notes` name something that is wrong around the restored stream. */
  readonly hasFaults?: boolean | undefined;
  /** The engine's result. Only `onResult` gets it, because thousands of them would fill the memory. */
  readonly detail?: StreamRestoreResult | undefined;
}

/** After these errors the stream may be there, or a later try may work. */
export const mayPass = (error: unknown): boolean =>
  isRelightError(error, "STREAM_EXISTS", "STREAM_OFFLINE", "STREAM_NOT_FOUND", "RESTORE_FAILED") ||
  isRelightError(error, "TIMEOUT", "CONNECTION_LOST", "JETSTREAM_UNAVAILABLE");

/** A server has a pushed JWT within moments, so a refused user is tried only this often. */
const refusedTries = 6;
/** The clocks of a server and of this host may differ by so much. */
const skewMs = 2_000;

/** What the planning, the steps and the comparison of one site restore share. */
export class SiteRun {
  readonly access: SiteAccess;
  readonly options: RestoreSiteOptions;
  /** Those of `options`, as the engine gets them. */
  readonly choices: SiteChoices;
  readonly link: SystemLink;
  /** The JWT that each account of the site will have. */
  readonly jwts = new Map<string, string>();
  /** The copies that were saved and deleted ahead of a merge of their origins, with the snapshots that have them. */
  readonly takenAway = new Map<SiteStream, string | undefined>();
  /** Two origins of one copy may be merged at the same time, so they take turns with it. */
  readonly takingAway = new Map<SiteStream, Promise<unknown>>();
  /** The keys of the streams that lack messages of their backups in the last comparison. */
  readonly incomplete = new Set<string>();
  /** The streams that the servers had when the plan was made, by account and domain. */
  live: ReadonlyMap<string, readonly string[]> = new Map();
  /** The accounts that some resolver lacks. A leaf node cannot connect for them yet. */
  readonly lacking = new Set<string>();
  hosts: readonly Host[] = [];
  /** By domain: see `RestoreTarget.unreservedBytes`. */
  readonly unreserved = new Map<string | null, number>();
  /** How many servers answer the system account. */
  servers = 1;
  systemAccount: string | null = null;
  /** Whether any of them has a full resolver. */
  hasResolvers = false;
  readonly #began: number;
  readonly #deleted: ReadonlySet<string>;
  #unseenUntil: number | undefined;
  #restores: ReadonlyMap<string, readonly RestoreRecord[]> = new Map();
  #merging: ReadonlyMap<string, unknown> = new Map();

  constructor(access: SiteAccess, options: RestoreSiteOptions) {
    this.access = access;
    this.options = options;
    this.choices = { ...options.choices, withOrigins: true };
    this.#began = clockOf(options).monotonic();
    this.#deleted = new Set(options.backup.deleted);
    this.link = access.link(options.signal);
  }

  /** Reads what earlier restores have recorded. Throws the repository's read errors. */
  async readRecords(): Promise<void> {
    const { target } = this.options.repository;
    const [restores, reports] = await Promise.all([readRestores(target), readMergeReports(target)]);
    this.#restores = Map.groupBy(restores, keyOf);
    this.#merging = unfinishedMerges(reports, restores);
  }

  restoresOf(stream: SiteStream): readonly RestoreRecord[] {
    return this.#restores.get(keyOf(stream)) ?? [];
  }

  /** Whether a merge of the stream has begun, and has not ended. */
  isMerging(stream: SiteStream): boolean {
    return this.#merging.has(keyOf(stream));
  }

  isOwn({ key, isMeant }: SiteStream): boolean {
    return isMeant && (this.options.part?.has(key) ?? true);
  }

  /** Whether somebody has deleted the stream, and only a merge of the whole site brings it back. */
  isDeleted({ key }: Pick<SiteStream, "key">): boolean {
    return this.#deleted.has(key);
  }

  priorityOf(stream: SiteStream): number {
    if (this.isDeleted(stream)) return Number.MIN_SAFE_INTEGER;
    return this.options.priority?.((stream.states[0] as StreamState).entry) ?? 0;
  }

  sourceOf(state: StreamState): BackupSource {
    const { repository, onLost, wrap } = this.options;
    const source = new RepositorySource(repository, state, onLost);
    return wrap ? wrap(source, state) : source;
  }

  /** A stream as the engine needs it to tell whether it is back. */
  backedUp(session: Session, one: SiteStream): BackedUpStream {
    const { stream, backup } = one;
    return { stream, backup, isMerging: this.isMerging(one), judge: (info) => this.judge(session, one, info) };
  }

  hostsOf(account: string): readonly Host[] {
    return this.hosts.filter(({ domain }) => domain === splitIdentity(account).domain);
  }

  /** `streams`: those that the session may restore. The caller closes it. Throws what `SiteAccess.open` throws. */
  open(account: string, streams: readonly SiteStream[] = []): Promise<Session> {
    const { signal, continues } = this.options;
    const { storage, ifExists } = this.choices;
    // A merge asks a stream at its own subjects whether it is blocked.
    const mayMerge = ifExists === "merge" || continues !== undefined || streams.some((one) => this.isMerging(one));
    const publishes = mayMerge || streams.some(({ backup }) => (storage ?? backup?.config.storage) === "memory");
    const jwt = this.jwts.get(splitIdentity(account).account);
    return this.access.open(account, { purpose: "restore", jwt, publishes, signal });
  }

  /** The same, but it waits until JetStream answers the account. */
  async openWhenReady(account: string, streams: readonly SiteStream[]): Promise<Session> {
    await using opened = new ResourceStack();
    let session: Session | undefined;
    let tries = 0;
    const open = async (): Promise<Session> => {
      tries++;
      // Each login asks all servers for its account. That keeps a leaf node with a cache from fetching the JWT.
      if (session?.api.connection.isClosed() !== false) session = opened.use(await this.open(account, streams));
      await session.api.accountInfo();
      return session;
    };
    const isPassing = (error: unknown): boolean =>
      isRelightError(error, "JETSTREAM_UNAVAILABLE", "TIMEOUT", "CONNECT_FAILED") ||
      (isRelightError(error, "AUTH_FAILED") && tries < refusedTries);
    const ready = await retry(this.options, this.#patienceFor(account), open, isPassing);
    opened.move();
    return ready;
  }

  /** Nothing shows whether an unseen leaf node runs. They all share one wait, or each that is gone would add its own. */
  #patienceFor(account: string): Patience {
    if (this.hostsOf(account).length > 0) return timings.pushedAccount;
    const now = clockOf(this.options).monotonic();
    this.#unseenUntil ??= now + timings.pushedAccount.withinMs;
    return { ...timings.pushedAccount, withinMs: Math.max(0, this.#unseenUntil - now) };
  }

  /** Throws what `observeTarget` throws. */
  async observe(session: Session, account: string): Promise<RestoreTarget> {
    const unreservedBytes = this.unreserved.get(splitIdentity(account).domain);
    return { ...withHosts(await observeTarget(session), this.hostsOf(account)), unreservedBytes };
  }

  /**
   * The same, once the streams that a killed run was restoring have settled. A server gives a transfer up after 5 s, and
   * a cluster then needs time to choose leaders.
   */
  async observeSettled(session: Session, account: string, streams: readonly SiteStream[]): Promise<RestoreTarget> {
    if (this.options.continues === undefined) return await this.observe(session, account);
    const names = new Set(streams.map(({ stream }) => stream));
    const { withinMs: settleMs, everyMs } = timings.cutOffRestoreUnseen;
    const look = async (): Promise<{ readonly target: RestoreTarget; readonly isSettled: boolean }> => {
      const target = await this.observe(session, account);
      const own = target.streams.filter(({ config }) => names.has(config.name));
      const silent = target.missing.filter((name) => names.has(name));
      if (own.length + silent.length === 0) return { target, isSettled: true };
      if (clockOf(this.options).monotonic() < this.#began + settleMs) return { target, isSettled: false };
      const stubs = await Array.fromAsync(silent, (name) => isStub(session, name).catch(() => false));
      return { target, isSettled: stubs.every(Boolean) && own.every(isLeaderResponse) };
    };
    const patience = { withinMs: timings.election.withinMs, everyMs };
    return (await until(this.options, patience, look, ({ isSettled }) => isSettled)).target;
  }

  /**
   * Judges a stream by its backup. One that the interrupted run may have made is at least `partial`, and only such a one
   * can be `unproven`. `alsoCreated`: the creation time of what this run has restored. Throws what `evaluateStream` throws.
   */
  async judge({ api }: Session, stream: SiteStream, info: StreamInfo, alsoCreated?: string): Promise<Verdict> {
    const { continues } = this.options;
    const state = stream.states[0] as StreamState;
    const restored = this.restoresOf(stream)
      .filter(({ at }) => at >= state.entry.takenAt)
      .map(({ after }) => after.created);
    const expected = await expectBackup(this.options, this.sourceOf(state), {
      lastSequence: stream.backup?.lastSequence ?? 0,
      created: alsoCreated ? [...restored, alsoCreated] : restored,
      mayHaveNewTimes: info.config.storage === "memory" && !versionRules(api.hostVersion).memorySnapshots,
    });
    const verdict = await evaluateStream(askedOn(api, info), expected);
    // A transfer that broke off may have left an empty stream, which publishers then use.
    const isOfRun = continues !== undefined && Date.parse(info.created) >= Date.parse(continues) - skewMs;
    if (verdict === "other" && isOfRun) return "partial";
    return verdict === "unproven" && !isOfRun ? "other" : verdict;
  }
}
