import { proveArchive } from "../../archive/prove-archive.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { Session } from "../../jetstream/session.ts";
import { chooseBackups } from "../../restore/choose/choose-backups.ts";
import { Accidents } from "../../restore/choose/find-accidents.ts";
import { restoreFromRepository } from "../../restore/restore-from-repository.ts";
import { restoreSources } from "../../restore/restore-sources.ts";
import { directorySources } from "../../source/directory-source.ts";
import { drain, readEdited } from "../../source/read-edited.ts";
import { RepositorySource, repositorySources } from "../../source/repository-source.ts";
import { plainState } from "../../source/stream-state.ts";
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
import type { StepBackups } from "./steps/step-context.ts";
import { selectForCluster } from "./usable-backups.ts";

export interface BackupVerification {
  readonly damaged: readonly ManualCheck[];
  /** Intact backups that this cluster cannot restore. */
  readonly refused: readonly ManualCheck[];
  /** The plan is stale, because a backup was excluded or reading the repository took time. */
  readonly changed: boolean;
}

/**
 * The backups that a run may restore from: those given for this cluster and those made by the run, without the damaged
 * ones.
 *
 * A backup is checked twice. A plan uses it once it is `proven`, which means that its content is known, for example
 * from a manifest. Before a step depends on it, it is verified: its data is read in full.
 */
export class RecoveryBackups {
  readonly #candidates: FoundBackups;
  /** The number of proven directories when the selection below was cached. */
  #provenCount = -1;
  #selection: readonly UsableBackup[] = [];
  readonly #createdByRun: UsableBackup[] = [];
  /** Backups whose archives were read in full. */
  readonly #verified = new Set<UsableBackup>();
  /** Backups that turned out to be damaged, or that this cluster cannot restore. */
  readonly #excluded = new Set<UsableBackup>();
  readonly #accidents = new Map<Session, Accidents>();
  readonly #needed: ReadonlySet<string>;

  /** `needed`: names of streams whose backups are needed although the streams look healthy. */
  constructor(candidates: FoundBackups, needed: ReadonlySet<string>) {
    this.#candidates = candidates;
    this.#needed = needed;
  }

  /** `probe` shows which cluster this is and which backups may be needed. Throws CANCELLED. */
  async backups(probe: Probe, options: ProveBackupsOptions): Promise<readonly UsableBackup[]> {
    const candidates = await proveBackups(this.#candidates, probe, { ...options, needed: this.#needed });
    const provenCount = candidates.backups.filter(({ backup }) => backup.proven).length;
    if (provenCount !== this.#provenCount) this.#selection = selectForCluster(candidates, probe).backups;
    this.#provenCount = provenCount;
    return [...this.#selection, ...this.#createdByRun].filter((backup) => !this.#excluded.has(backup));
  }

  add(backups: readonly UsableBackup[]): void {
    this.#createdByRun.push(...backups.map((backup): UsableBackup => ({ ...backup, role: "single" })));
  }

  /**
   * Reads every backup that the plan relies on before an irreversible step, and excludes the unusable ones from later
   * plans. Backups in a repository are also read before a restore. Throws CANCELLED.
   */
  async verifyBefore(
    step: PlanStep,
    plan: ClusterPlan,
    planInput: PlanRequest,
    options: RecoveryOptions,
  ): Promise<BackupVerification> {
    const isIrreversible = needsConfirmation(step);
    if (!isIrreversible && step.kind !== "restore") return { damaged: [], refused: [], changed: false };
    const unverified = new Set(
      backupsReliedOn(plan, viewOf(planInput)).filter((backup) => !this.#verified.has(backup)),
    );
    const inRepository = (this.#candidates.inRepository ?? []).filter(({ backup }) => unverified.has(backup));
    const repositoryBackups = new Set(inRepository.map(({ backup }) => backup));
    const inDirectories = [...unverified].filter((backup) => !repositoryBackups.has(backup));
    const failures = await this.#verifyRepositoryBackups(inRepository, step, planInput.clusterState.later, options);
    // A plain restore from a directory verifies its own archive.
    if (isIrreversible) {
      failures.push(...(await findDamagedDirectories(options, inDirectories)));
      for (const backup of inDirectories) this.#verified.add(backup);
    }
    for (const { backup } of failures) this.#excluded.add(backup);
    return {
      changed: inRepository.length > 0 || failures.length > 0,
      damaged: failures.filter(({ error }) => error.code !== "RESTORE_REFUSED").map(toManualCheck),
      refused: failures.filter(({ error }) => error.code === "RESTORE_REFUSED").map(toManualCheck),
    };
  }

  async #verifyRepositoryBackups(
    backups: readonly RepositoryBackup[],
    step: PlanStep,
    probe: Probe,
    options: RecoveryOptions,
  ): Promise<VerificationFailure[]> {
    const failures: VerificationFailure[] = [];
    for (const [index, stored] of backups.entries()) {
      const { backup } = stored;
      // These are the backups of the whole plan, and not only that of the step's stream.
      const text = `verifying the recovery's backups (${index + 1} of ${backups.length})`;
      options.onEvent?.({ kind: "progress", step, text, seconds: 0 });
      try {
        await verifyInRepository(options, stored, probe);
        this.#verified.add(backup);
      } catch (error) {
        options.signal?.throwIfAborted();
        failures.push({ backup, error: asRelightError(error) });
      }
    }
    return failures;
  }

  /** Opens the backup that a step names, and those to merge with it. Throws the errors of reading a backup. */
  async open(
    session: Session,
    { path, stream, isRequested }: { readonly path: string; readonly stream: string; readonly isRequested: boolean },
  ): Promise<StepBackups> {
    const sameName = (this.#candidates.inRepository ?? []).filter(({ backup }) => backup.stream === stream);
    const named = sameName.find(({ backup }) => backup.path === path);
    if (!named) {
      const sources = directorySources((await readBackup(path)).filter((stored) => stored.stream === stream));
      return {
        backups: sources,
        restore: (context, to, options) => restoreSources(context, to, { ...options, sources }),
      };
    }
    const { repository, entry: planned } = named;
    const history = sameName.filter(({ entry }) => entry.account === planned.account);
    const excluded = history.filter(({ backup }) => this.#excluded.has(backup)).map(({ entry }) => entry);
    const accidents = this.#accidents.get(session) ?? (await Accidents.open(repository, session));
    this.#accidents.set(session, accidents);
    // "latest" is pinned to the start of the recovery, whose own safety backups are in its journal.
    const latest = history.reduce((newest, { entry }) => (entry.takenAt > newest.takenAt ? entry : newest), planned);
    const recovered = { planned, isRequested, excluded, accidents };
    const request = { purpose: "merge", snapshot: "latest", streams: [stream], recovered } as const;
    const chosen = await chooseBackups(repository, session, request, { states: [plainState(latest)] });
    return {
      backups: repositorySources(repository, chosen.states),
      restore: async (context, to, stepOptions) => {
        // The step has its own restore log and safety store, which work even if the repository cannot be written.
        const options = { ...stepOptions, repository: undefined };
        return (await restoreFromRepository(context, to, repository, { backups: chosen, options, defersWorkers: true }))
          .results;
      },
    };
  }

  /** Streams that hold less than a backup that cannot be restored. Such a backup still shows that something is lost. */
  missedWithoutBackup({ request }: View): readonly MissingStream[] {
    const streamsWithUsableBackup = new Set(request.backups.map(({ stream }) => stream));
    const clusters = request.clusterState.later.servers.map(({ cluster }) => cluster);
    const backups = this.#candidates.backups
      .filter(({ cluster }) => cluster === null || clusters.includes(cluster))
      .filter(({ backup }) => !streamsWithUsableBackup.has(backup.stream))
      // The comparison ignores unproven backups. These are only compared, and never restored.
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
    return backedUpStreamKeys(this.#candidates);
  }
}

/**
 * Checks that the cluster can restore the backup, and that it is readable.
 * Throws the repository's read errors, and RESTORE_REFUSED.
 */
async function verifyInRepository(
  { signal }: Context,
  { repository, entry, backup }: RepositoryBackup,
  probe: Probe,
): Promise<void> {
  const source = new RepositorySource(repository, plainState(entry));
  const { config, facts } = await source.describe();
  // Describe the backup as a directory, so that the same compatibility rules apply to it.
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
  // Reading is the check. The messages are discarded.
  await drain(readEdited(source, { format: "v2", config, signal, begin: () => () => {} }));
}

/**
 * The backups that make a plan's risky steps safe: those it restores from, and those that replace lost replicas. Pure.
 */
function backupsReliedOn({ steps }: ClusterPlan, view: View): readonly UsableBackup[] {
  const restorePaths = new Set(
    steps.flatMap((step) => [step.arguments.backup, ...step.givesUp.map(({ backup }) => backup?.backup)]),
  );
  const backupsOfStreamsAtRisk = view.streams
    .filter(({ kind }) => kind === "lost" || kind === "unplaced" || kind === "below-quorum" || kind === "leaderless")
    .map(({ account, name }) => coverageOf(view, account, name).backup);
  return view.request.backups.filter(
    (backup) => restorePaths.has(backup.path) || backupsOfStreamsAtRisk.includes(backup),
  );
}

interface VerificationFailure {
  readonly backup: UsableBackup;
  readonly error: RelightError;
}

const toManualCheck = ({ backup, error }: VerificationFailure): ManualCheck => ({
  step: `backup:${backup.path}`,
  text: `skipped backup: ${error.message}`,
  hint: error.hint,
});

/**
 * Reads the archives of these backups and returns the damaged or missing ones. A listed backup may have become
 * unreadable, and a removal may give up the disk with the only other copy. Throws CANCELLED.
 */
async function findDamagedDirectories(
  { signal }: Context,
  backups: readonly UsableBackup[],
): Promise<readonly VerificationFailure[]> {
  const damaged: VerificationFailure[] = [];
  for (const backup of backups) {
    try {
      const stored = (await readBackup(backup.path)).filter(({ stream }) => stream === backup.stream);
      if (stored.length === 0)
        throw new RelightError("BACKUP_NOT_FOUND", `${backup.path} no longer contains a backup of ${backup.stream}`);
      for (const archive of stored) await proveArchive(archive, { signal });
    } catch (error) {
      if (signal?.aborted || !isRelightError(error)) throw error;
      damaged.push({ backup, error });
    }
  }
  return damaged;
}
