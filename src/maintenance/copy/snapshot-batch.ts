import type { RelightError } from "../../errors.ts";
import type { Run } from "../../repository/runs/run.ts";
import type { SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { isDamage } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { dayMs } from "../../time/duration.ts";
import type { CopiedPieces } from "./copied-pieces.ts";
import type { SnapshotCopyPlan } from "./snapshot-copy.ts";
import { snapshotWeight } from "./source-reader.ts";

type BatchResult =
  | { readonly id: string; readonly status: "copied"; readonly streams: number; readonly bytes: number }
  | { readonly id: string; readonly status: "failed"; readonly error: RelightError };

export interface BatchContext {
  readonly run: Run;
  readonly copied: CopiedPieces;
  /** Copies the site records that these snapshots name. */
  readonly copySites: (moments: readonly { readonly time: Date; readonly siteRecord: string }[]) => Promise<void>;
  /** Called in the order of the snapshots. */
  readonly onResult: (result: BatchResult) => void;
  /** A concurrent copy, such as the agent's, has stored a snapshot since it was chosen. */
  readonly onExists: () => void;
}

interface StagedSnapshot {
  readonly name: SnapshotName;
  readonly snapshot: Snapshot;
  /** How many of its entries come from the source. */
  readonly streams: number;
  /** The keys of the segments that were stored for it. */
  readonly segments: readonly string[];
}

/** `weight` bounds the memory, and `bytes` what a killed copy stores again. */
const maxBatch = { snapshots: 256, weight: 100_000, bytes: 16 * 1024 * 1024 };
/**
 * A prune keeps a whole pack for as long as one snapshot needs it. So snapshots share a pack only up to this size, and
 * only if they are close in time, because retention removes those at about the same time.
 */
const maxShared = { bytes: 1024 * 1024, ms: dayMs };

/**
 * Collects copied snapshots and publishes them together, so that they share packs, the pending note and its checks.
 *
 * A kill can leave any subset of a batch in the target. That is safe: all packs are durable before the first snapshot
 * is written, each snapshot lists every stream of its shard, and the next copy looks for gaps at any age.
 */
export class SnapshotBatch {
  readonly #context: BatchContext;
  #staged: StagedSnapshot[] = [];
  #weight = 0;
  /** The run's stored bytes at the start of the batch, and after the last snapshot that was added. */
  #batchStartBytes = 0;
  #countedBytes = 0;
  /** The first snapshot in the open packs, and the run's stored bytes before it. */
  #packStart: { readonly ms: number; readonly bytes: number } | undefined;

  constructor(context: BatchContext) {
    this.#context = context;
  }

  /** Call it before a snapshot's pieces are copied. It closes the batch or its packs if they are full. */
  async makeRoom({ time }: SnapshotName, { bytes }: SnapshotCopyPlan): Promise<void> {
    const { run } = this.#context;
    const bytesAfter = run.storedBytes + bytes;
    const isFull = this.#staged.length >= maxBatch.snapshots || this.#weight >= maxBatch.weight;
    if (isFull || bytesAfter - this.#batchStartBytes > maxBatch.bytes) await this.publish();
    const start = this.#packStart;
    if (start && (bytesAfter - start.bytes > maxShared.bytes || Number(time) - start.ms >= maxShared.ms))
      await this.#closePacks();
    this.#packStart ??= { ms: Number(time), bytes: run.storedBytes };
  }

  /** `content`: the snapshot with the target's entries. */
  add(name: SnapshotName, plan: SnapshotCopyPlan, content: Omit<Snapshot, "addedBytes">): void {
    const snapshot = { ...content, addedBytes: this.#context.run.storedBytes - this.#countedBytes };
    const segments = plan.segments.flatMap(({ key, isThere }) => (isThere ? [] : key));
    this.#staged.push({ name, snapshot, streams: plan.snapshot.streams.length, segments });
    this.#countedBytes += snapshot.addedBytes;
    this.#weight += snapshotWeight(snapshot);
  }

  /** Publishes a snapshot by itself, and reports no result for it. Throws what {@link Run.publish} throws. */
  async publishAlone(content: Omit<Snapshot, "addedBytes">): Promise<void> {
    const { run } = this.#context;
    await run.publishAll([{ ...content, addedBytes: run.storedBytes - this.#countedBytes }]);
    this.#countedBytes = run.storedBytes;
  }

  /** Publishes the collected snapshots, and empties the batch even if that fails. Throws PACKS_PRUNED and the stores' errors. */
  async publish(): Promise<void> {
    const { run, copied, copySites, onResult, onExists } = this.#context;
    const staged = this.#staged;
    this.#staged = [];
    this.#weight = 0;
    this.#batchStartBytes = run.storedBytes;
    if (staged.length === 0) return;
    await this.#closePacks();
    const moments = staged.flatMap(({ name: { time }, snapshot: { siteRecord } }) =>
      siteRecord === undefined ? [] : { time, siteRecord },
    );
    if (moments.length > 0) await copySites(moments);
    const segments = staged.flatMap((item) => item.segments);
    const checkpoint = staged.length > 1 && segments.length > 0 ? await copied.keep(segments) : undefined;

    const outcomes = new Map<Snapshot, "written" | "exists">();
    const listener = {
      onWritten: (snapshot: Snapshot) => void outcomes.set(snapshot, "written"),
      onExists: (snapshot: Snapshot) => void outcomes.set(snapshot, "exists"),
    };
    const snapshots = staged.map(({ snapshot }) => snapshot);
    const [publishing] = await Promise.allSettled([run.publishAll(snapshots, listener)]);
    const error: unknown = publishing.status === "rejected" ? publishing.reason : undefined;
    for (const { snapshot, streams } of staged) {
      const { id, addedBytes: bytes } = snapshot;
      const outcome = outcomes.get(snapshot);
      if (outcome === "written") onResult({ id, status: "copied", streams, bytes });
      else if (outcome === "exists") onExists();
      else if (isDamage(error)) onResult({ id, status: "failed", error });
    }
    if (publishing.status === "rejected" && !isDamage(error)) throw error;
    if (checkpoint !== undefined) await copied.endCheckpoint(checkpoint);
  }

  async #closePacks(): Promise<void> {
    const { messages, records, pages } = this.#context.run;
    this.#packStart = undefined;
    await Promise.all([messages, records, ...pages].map((writer) => writer.finish()));
  }
}
