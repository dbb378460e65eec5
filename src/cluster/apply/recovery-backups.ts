import { isDeepStrictEqual } from "node:util";
import { proveArchive } from "../../archive/prove-archive.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { Session } from "../../jetstream/session.ts";
import { withLosses } from "../../restore/choose/find-accidents.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { directorySources } from "../../source/directory-source.ts";
import { drain, readEdited } from "../../source/read-edited.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { Context } from "../../system/context.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { coverageOf } from "../plan/coverage.ts";
import { lessThanBackups } from "../plan/less-than-backup.ts";
import type { MissingStream } from "../plan/missing-streams.ts";
import type { PlanRequest, UsableBackup } from "../plan/plan-request.ts";
import { type View, viewOf } from "../plan/view.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { ManualCheck } from "../state/ledger.ts";
import { backedUpStreamKeys, type FoundBackups } from "./find-backups.ts";
import type { RepositoryBackup } from "./find-in-repository.ts";
import { needsConfirmation } from "./next-step.ts";
import { type ProveBackupsOptions, proveBackups } from "./prove-backups.ts";
import type { RecoveryOptions } from "./recovery-request.ts";
import { selectForCluster } from "./usable-backups.ts";

/**
 * The backups that a run may restore from: those given for this cluster and those made by the run, without the damaged
 * ones.
 */
export class RecoveryBackups {
  readonly #found: FoundBackups;
  #proven = -1;
  #backups: readonly UsableBackup[] = [];
  readonly #made: UsableBackup[] = [];
  /** Backups whose archives were read in full. */
  readonly #read = new Set<UsableBackup>();
  /** Backups that are damaged. */
  readonly #dropped = new Set<UsableBackup>();

  readonly #needed: ReadonlySet<string>;

  /** `needed`: names of streams whose backups are needed although the streams look healthy. */
  constructor(found: FoundBackups, needed: ReadonlySet<string>) {
    this.#found = found;
    this.#needed = needed;
  }

  /** `sample` shows which cluster this is and which backups may be needed. Throws CANCELLED. */
  async backups(probe: Probe, options: ProveBackupsOptions): Promise<readonly UsableBackup[]> {
    const found = await proveBackups(this.#found, probe, { ...options, needed: this.#needed });
    const proven = found.backups.filter(({ backup }) => backup.proven).length;
    if (proven !== this.#proven) this.#backups = selectForCluster(found, probe).backups;
    this.#proven = proven;
    return [...this.#backups, ...this.#made].filter((one) => !this.#dropped.has(one));
  }

  add(backups: readonly UsableBackup[]): void {
    this.#made.push(...backups.map((backup): UsableBackup => ({ ...backup, role: "single" })));
  }

  /**
   * Reads each backup that a plan relies on, before a step that cannot be undone. Backups in a repository are
   * read also before a restore. Damaged and refused ones are dropped. `changed`: a new plan is needed. Throws CANCELLED.
   */
  async secure(
    step: PlanStep,
    plan: ClusterPlan,
    planned: PlanRequest,
    options: RecoveryOptions,
  ): Promise<Record<"damaged" | "refused", readonly ManualCheck[]> & { readonly changed: boolean }> {
    if (!needsConfirmation(step) && step.kind !== "restore") return { damaged: [], refused: [], changed: false };
    const unread = new Set(reliedOn(plan, viewOf(planned)).filter((backup) => !this.#read.has(backup)));
    const remote = (this.#found.inRepository ?? []).filter(({ backup }) => unread.has(backup));
    const damaged: DamagedBackup[] = [];
    for (const one of remote) {
      const { backup } = one;
      unread.delete(backup);
      options.onEvent?.({ kind: "progress", step, text: `verifying ${backup.path}`, seconds: 0 });
      try {
        await verifyInRepository(options, one, planned.clusterState.later);
        this.#read.add(backup);
      } catch (error) {
        options.signal?.throwIfAborted();
        damaged.push({ backup, error: asRelightError(error) });
      }
    }
    // A restore proves its own archive.
    const local = needsConfirmation(step) ? [...unread] : [];
    damaged.push(...(await damagedBackups(options, local)));
    for (const backup of local) this.#read.add(backup);
    for (const { backup } of damaged) this.#dropped.add(backup);
    const { refused = [], broken = [] } = Object.groupBy(damaged, ({ error }) =>
      error.code === "RESTORE_REFUSED" ? "refused" : "broken",
    );
    const leftOf = ({ backup, error }: DamagedBackup): ManualCheck => ({
      step: `backup:${backup.path}`,
      text: `skipped backup: ${error.message}`,
      hint: error.hint,
    });
    return { changed: remote.length + damaged.length > 0, damaged: broken.map(leftOf), refused: refused.map(leftOf) };
  }

  /**
   * The backup at the path of a plan's step, and the repository's later ones, which are of streams that took its name.
   * With a `session`, also those from before earlier losses. Oldest first. Throws what reading a backup throws.
   */
  async sourcesAt(path: string, stream: string, session?: Session): Promise<BackupSource[]> {
    const named = (this.#found.inRepository ?? []).filter(({ backup }) => backup.stream === stream);
    const chosen = named.find(({ backup }) => backup.path === path);
    if (!chosen) return directorySources((await readBackup(path)).filter((one) => one.stream === stream));
    const { repository, entry, backup } = chosen;
    const own = named.filter((one) => one.entry.account === entry.account && !this.#dropped.has(one.backup));
    own.sort((a, b) => (a.entry.takenAt < b.entry.takenAt ? -1 : 1));
    const last = { entry: own.at(-1)?.entry ?? entry };
    const lost = session && own[0] !== chosen ? await withLosses(repository, session, [last]) : [];
    const belongs = (one: RepositoryBackup): boolean =>
      one.entry.takenAt > entry.takenAt
        ? one.backup.messages > 0
        : lost.some((state) => isDeepStrictEqual(state.entry.record, one.entry.record));
    // A mirror must keep the sequences of its origin.
    const merged = own.filter((one) => one === chosen || (!backup.settings?.mirror && belongs(one)));
    return merged.map((one) => new RepositorySource(repository, { entry: one.entry, coveredAcksOnly: true }));
  }

  /** Streams that hold less than a backup that cannot be restored. Such a backup still shows that something is lost. */
  missedWithoutBackup({ request }: View): readonly MissingStream[] {
    const counted = new Set(request.backups.map(({ stream }) => stream));
    const clusters = request.clusterState.later.servers.map(({ cluster }) => cluster);
    const backups = this.#found.backups
      .filter(({ backup, cluster }) => !counted.has(backup.stream) && (cluster === null || clusters.includes(cluster)))
      .map(({ backup }) => ({ ...backup, proven: true }));
    return lessThanBackups(viewOf({ ...request, backups })).map(({ key, text, backup }) => ({
      key,
      text: `${text}. The backup cannot be restored`,
      hint:
        `To accept the stream's current state, pass ${shellCommand`--accept ${key}`}. To see why the backup cannot ` +
        `be restored, run: ${shellCommand`relight stream restore ${backup.path} --dry-run`}`,
    }));
  }

  /** Names of the streams that have any backup, even a damaged one. */
  get streams(): readonly string[] {
    return backedUpStreamKeys(this.#found);
  }
}

/** Reads all messages, and keeps none. Throws the repository's read errors, and RESTORE_REFUSED. */
async function verifyInRepository(
  { signal }: Context,
  { repository, entry, backup }: RepositoryBackup,
  probe: Probe,
): Promise<void> {
  const source = new RepositorySource(repository, { entry });
  const { config, facts } = await source.describe();
  const stored = {
    stream: backup.stream,
    path: backup.path,
    archive: "",
    archiveBytes: 0,
    container: "s2",
    config,
    manifest: undefined,
  } as const;
  const [refusal] = selectForCluster(
    { backups: [{ backup, cluster: null, stored, facts }], refused: [] },
    probe,
  ).refused;
  if (refusal !== undefined)
    throw new RelightError("RESTORE_REFUSED", refusal, { hint: "This backup was excluded from the recovery plan." });
  await drain(readEdited(source, { format: "v2", config, signal, begin: () => () => {} }));
}

/**
 * The backups that make a plan's risky steps safe: those it restores from, and those that replace lost replicas. Pure.
 */
function reliedOn({ steps }: ClusterPlan, view: View): readonly UsableBackup[] {
  const restored = new Set(
    steps.flatMap((step) => [step.arguments.backup, ...step.givesUp.map(({ backup }) => backup?.backup)]),
  );
  const standIns = view.streams
    .filter(({ kind }) => kind === "lost" || kind === "unplaced" || kind === "below-quorum" || kind === "leaderless")
    .map(({ account, name }) => coverageOf(view, account, name).backup);
  return view.request.backups.filter((one) => restored.has(one.path) || standIns.includes(one));
}

interface DamagedBackup {
  readonly backup: UsableBackup;
  readonly error: RelightError;
}

/**
 * Reads the archives of these backups and returns the damaged or missing ones. A listed backup may have become
 * unreadable, and a removal may give up the disk with the only other copy. Throws CANCELLED.
 */
async function damagedBackups(
  { signal }: Context,
  backups: readonly UsableBackup[],
): Promise<readonly DamagedBackup[]> {
  const damaged: DamagedBackup[] = [];
  for (const backup of backups) {
    try {
      const stored = (await readBackup(backup.path)).filter(({ stream }) => stream === backup.stream);
      if (stored.length === 0)
        throw new RelightError("BACKUP_NOT_FOUND", `${backup.path} no longer contains a backup of ${backup.stream}`);
      for (const one of stored) await proveArchive(one, { signal });
    } catch (error) {
      if (signal?.aborted || !isRelightError(error)) throw error;
      damaged.push({ backup, error });
    }
  }
  return damaged;
}
