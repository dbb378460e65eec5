import { asRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../shell-command.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { lessThanBackups } from "../plan/less-than-backup.ts";
import type { MissingStream } from "../plan/missing-streams.ts";
import type { PlanRequest, UsableBackup } from "../plan/plan-request.ts";
import { type View, viewOf } from "../plan/view.ts";
import type { Probe } from "../state/cluster-state.ts";
import { type DamagedBackup, damagedBackups, reliedOn } from "./damaged-backups.ts";
import { fetchBackup } from "./fetch-backup.ts";
import { type FoundBackups, savedStreams } from "./find-backups.ts";
import type { RepositoryBackup } from "./find-in-repository.ts";
import { needsConfirmation } from "./next-step.ts";
import { type ProveBackupsOptions, proveBackups } from "./prove-backups.ts";
import type { LeftOver, RecoveryOptions } from "./recovery-request.ts";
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
  /** Backups that are damaged, or whose copies took their place. */
  readonly #dropped = new Set<UsableBackup>();

  readonly #needed: ReadonlySet<string>;
  /** The directory for copies from a repository. */
  readonly #fetched: string;

  /** `needed`: names of streams whose backups are needed although the streams look healthy. */
  constructor(found: FoundBackups, needed: ReadonlySet<string>, fetched: string) {
    this.#fetched = fetched;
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
   * Reads each backup that a plan relies on, before a step that cannot be undone. Backups in a repository are copied to
   * the disk, also before a restore. Damaged ones are dropped. `changed`: a new plan is needed. Throws CANCELLED.
   */
  async secure(
    step: PlanStep,
    plan: ClusterPlan,
    planned: PlanRequest,
    options: RecoveryOptions,
  ): Promise<{ readonly damaged: readonly LeftOver[]; readonly changed: boolean }> {
    if (!needsConfirmation(step) && step.kind !== "restore") return { damaged: [], changed: false };
    const unread = new Set(reliedOn(plan, viewOf(planned)).filter((backup) => !this.#read.has(backup)));
    const remote = (this.#found.inRepository ?? []).filter(({ backup }) => unread.has(backup));
    const damaged: DamagedBackup[] = [];
    for (const one of remote) {
      const { backup } = one;
      unread.delete(backup);
      this.#dropped.add(backup);
      options.onEvent?.({ kind: "progress", step, text: `reading ${backup.path}`, seconds: 0 });
      try {
        await this.#fetch(one, planned.clusterState.later, options.signal);
      } catch (error) {
        options.signal?.throwIfAborted();
        damaged.push({ backup, error: asRelightError(error) });
      }
    }
    // A restore proves its own archive.
    const local = needsConfirmation(step) ? [...unread] : [];
    damaged.push(...(await damagedBackups(local, options.signal)));
    for (const backup of local) this.#read.add(backup);
    for (const { backup } of damaged) this.#dropped.add(backup);
    return {
      changed: remote.length + damaged.length > 0,
      damaged: damaged.map(({ backup, error }) => ({
        step: `backup:${backup.path}`,
        text: `not counted as a backup: ${error.message}`,
        cure: error.hint,
      })),
    };
  }

  async #fetch(remote: RepositoryBackup, probe: Probe, signal: AbortSignal | undefined): Promise<void> {
    const copy = await fetchBackup(remote, this.#fetched, signal);
    const [refusal] = selectForCluster({ backups: [copy], refused: [] }, probe).refused;
    if (refusal !== undefined) throw new RelightError("RESTORE_REFUSED", refusal);
    this.#made.push(copy.backup);
    this.#read.add(copy.backup);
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
      text: `${text}; that backup cannot be restored as it is`,
      hint: `If the stream is right as it is now, use ${shellCommand`--accept ${key}`}. See why with: ${shellCommand`relight stream restore ${backup.path} --dry-run`}`,
    }));
  }

  /** Names of the streams that have any backup, even a damaged one. */
  get streams(): readonly string[] {
    return savedStreams(this.#found);
  }
}
