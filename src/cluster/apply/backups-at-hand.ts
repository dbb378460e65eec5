import { asRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../shell-command.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { lessThanBackups } from "../plan/less-than-backup.ts";
import type { MissingStream } from "../plan/missing-streams.ts";
import type { BackupCover, PlanRequest } from "../plan/plan-request.ts";
import { type View, viewOf } from "../plan/view.ts";
import type { Probe } from "../state/cluster-state.ts";
import { coversOfCluster } from "./covers-of-cluster.ts";
import { fetchCover } from "./fetch-cover.ts";
import { needsConfirmation } from "./next-step.ts";
import { type ProveCoversOptions, proveCovers } from "./prove-covers.ts";
import { type BackupCovers, savedStreams } from "./read-backup-covers.ts";
import type { LeftOver, RecoveryOptions } from "./recovery-request.ts";
import type { RepositoryCover } from "./repository-covers.ts";
import { reliedOn, type SpoiledBackup, spoiledBackups } from "./spoiled-backups.ts";

/**
 * The backups that a run may restore from: those given for this cluster and those made by the run, without the damaged
 * ones.
 */
export class BackupsAtHand {
  readonly #found: BackupCovers;
  #proven = -1;
  #covers: readonly BackupCover[] = [];
  readonly #made: BackupCover[] = [];
  /** Backups whose archives were read in full. */
  readonly #read = new Set<BackupCover>();
  /** Backups that are damaged, or whose copies took their place. */
  readonly #dropped = new Set<BackupCover>();

  readonly #needed: ReadonlySet<string>;
  /** The directory for copies from a repository. */
  readonly #fetched: string;

  /** `needed`: names of streams whose backups are needed although the streams look healthy. */
  constructor(found: BackupCovers, needed: ReadonlySet<string>, fetched: string) {
    this.#fetched = fetched;
    this.#found = found;
    this.#needed = needed;
  }

  /** `sample` shows which cluster this is and which backups may be needed. Throws CANCELLED. */
  async covers(probe: Probe, options: ProveCoversOptions): Promise<readonly BackupCover[]> {
    const found = await proveCovers(this.#found, probe, { ...options, needed: this.#needed });
    const proven = found.covers.filter(({ cover }) => cover.proven).length;
    if (proven !== this.#proven) this.#covers = coversOfCluster(found, probe).covers;
    this.#proven = proven;
    return [...this.#covers, ...this.#made].filter((one) => !this.#dropped.has(one));
  }

  add(covers: readonly BackupCover[]): void {
    this.#made.push(...covers.map((cover): BackupCover => ({ ...cover, role: "single" })));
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
  ): Promise<{ readonly spoiled: readonly LeftOver[]; readonly changed: boolean }> {
    if (!needsConfirmation(step) && step.kind !== "restore") return { spoiled: [], changed: false };
    const unread = new Set(reliedOn(plan, viewOf(planned)).filter((cover) => !this.#read.has(cover)));
    const remote = (this.#found.inRepository ?? []).filter(({ cover }) => unread.has(cover));
    const spoiled: SpoiledBackup[] = [];
    for (const one of remote) {
      const { cover } = one;
      unread.delete(cover);
      this.#dropped.add(cover);
      options.onEvent?.({ kind: "progress", step, text: `reading ${cover.path}`, seconds: 0 });
      try {
        await this.#fetch(one, planned.clusterState.later, options.signal);
      } catch (error) {
        options.signal?.throwIfAborted();
        spoiled.push({ cover, error: asRelightError(error) });
      }
    }
    // A restore proves its own archive.
    const local = needsConfirmation(step) ? [...unread] : [];
    spoiled.push(...(await spoiledBackups(local, options.signal)));
    for (const cover of local) this.#read.add(cover);
    for (const { cover } of spoiled) this.#dropped.add(cover);
    return {
      changed: remote.length + spoiled.length > 0,
      spoiled: spoiled.map(({ cover, error }) => ({
        step: `backup:${cover.path}`,
        text: `not counted as a backup: ${error.message}`,
        cure: error.hint,
      })),
    };
  }

  async #fetch(remote: RepositoryCover, probe: Probe, signal: AbortSignal | undefined): Promise<void> {
    const copy = await fetchCover(remote, this.#fetched, signal);
    const [refusal] = coversOfCluster({ covers: [copy], refused: [] }, probe).refused;
    if (refusal !== undefined) throw new RelightError("RESTORE_REFUSED", refusal);
    this.#made.push(copy.cover);
    this.#read.add(copy.cover);
  }

  /** Streams that hold less than a backup that cannot be restored. Such a backup still shows that something is lost. */
  missedWithoutBackup({ request }: View): readonly MissingStream[] {
    const counted = new Set(request.backups.map(({ stream }) => stream));
    const clusters = request.clusterState.later.servers.map(({ cluster }) => cluster);
    const backups = this.#found.covers
      .filter(({ cover, cluster }) => !counted.has(cover.stream) && (cluster === null || clusters.includes(cluster)))
      .map(({ cover }) => ({ ...cover, proven: true }));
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
