import { type Fault, type Findings, joinFindings } from "./fault.ts";

/** Watches an open stream for its workers or its replicas, beside all other work. It needs the connection of the swap. Nothing rejects. */
export interface WorkerWatch {
  /** A short form of `waitsFor`, set if that text is of no interest after the wait. */
  readonly status?: string;
  readonly findings: Promise<Findings>;
  /** Says what it still waits for, once the quick clients have had their time. Undefined: nothing. */
  waitsFor(): Promise<string | undefined>;
  /** The same without a wait, for a watch that may take minutes. */
  progress?(): string | undefined;
  /** Ends it early. A worker that was not seen is then no fault, but an unconfirmed replica is. */
  stop(): void;
}

export const joinWatches = (watches: readonly WorkerWatch[]): WorkerWatch => ({
  // A watch may start only when this is read.
  get findings() {
    return Promise.all(watches.map((watch) => watch.findings)).then(joinFindings);
  },
  waitsFor: async () => joinTexts(await Promise.all(watches.map((watch) => watch.waitsFor()))),
  progress: () => joinTexts(watches.map((watch) => watch.progress?.())),
  stop: () => {
    for (const watch of watches) watch.stop();
  },
});

const joinTexts = (texts: readonly (string | undefined)[]): string | undefined =>
  texts.filter(Boolean).join("; ") || undefined;

const watchesByFault = new WeakMap<Fault, WorkerWatch>();

/** Marks faults that stand only until `watch` has ended, whose findings then replace them. */
export function provisionalFaults(faults: readonly Fault[], watch: WorkerWatch): readonly Fault[] {
  for (const fault of faults) watchesByFault.set(fault, watch);
  return faults;
}

/** Separates the final faults from the watches of the provisional ones. The caller must await those. */
export const takeWatches = (
  faults: readonly Fault[],
): { readonly faults: readonly Fault[]; readonly watches: readonly WorkerWatch[] } => ({
  faults: faults.filter((fault) => !watchesByFault.has(fault)),
  watches: [...new Set(faults.flatMap((fault) => watchesByFault.get(fault) ?? []))],
});
