import type { Policy, Rules } from "../history.ts";

const dayMs = 86_400_000;

/** A snapshot's id begins with its time: "20270104T153012.874Z-2a658d4b". */
export const timeOfSnapshot = (id: string): number =>
  Date.parse(id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d+Z).*/, "$1-$2-$3T$4:$5:$6"));

/** The snapshots that rules keep, as restic documents them. `ids`: oldest first. Pure. */
export function selectSnapshots(ids: readonly string[], rules: Rules, nowMs: number): Set<string> {
  const lastOfEachDay = [...new Map(ids.map((id) => [id.slice(0, 8), id])).values()];
  const newest = (list: readonly string[], count = 0): readonly string[] => (count > 0 ? list.slice(-count) : []);
  const within = ids.filter((id) => timeOfSnapshot(id) > nowMs - (rules.keep_within ?? 0) * dayMs);
  return new Set([...newest(ids, rules.keep_last), ...newest(lastOfEachDay, rules.keep_daily), ...within]);
}

/** Which backups the policy requires. Streams are named by their keys. */
export class RetentionModel {
  /** By snapshot: the streams that its run backed up. It only repeats the last backup of the others. */
  readonly #runs = new Map<string, readonly string[]>();
  readonly #dispensable = new Map<string, Set<string>>();
  /** By stream: the last backup before a deletion that no backup has seen yet, and those before expected deletions. */
  readonly #unseenDeletions = new Map<string, string>();
  readonly #finalBackups = new Map<string, string[]>();
  /** The snapshots whose backups may survive under another id. */
  readonly restated = new Set<string>();
  readonly #fallbacks = new Map<string, string>();

  /** Includes those that retention has removed. */
  get snapshots(): readonly string[] {
    return [...this.#runs.keys()];
  }

  addDeletion(stream: string, lastSnapshot: string): void {
    this.#unseenDeletions.set(stream, lastSnapshot);
  }

  /** After a backup. `isExpected`: it has raised no alarm for the stream. */
  settleDeletion(stream: string, { isExpected }: { readonly isExpected: boolean }): void {
    const id = this.#unseenDeletions.get(stream);
    if (id && isExpected) this.#finalBackups.set(stream, [...(this.#finalBackups.get(stream) ?? []), id]);
    this.#unseenDeletions.delete(stream);
  }

  /** For the backup before a damaged one. */
  keepUntilNextRun(stream: string, snapshot: string): void {
    this.#fallbacks.set(stream, snapshot);
  }

  addRun(snapshot: string, streams: readonly string[]): void {
    if (this.#runs.has(snapshot)) return;
    this.#runs.set(snapshot, streams);
    this.#fallbacks.clear();
  }

  selected(stream: string, { global, perStream }: Policy, nowMs: number): Set<string> {
    const gone = this.#dispensable.get(stream);
    const ids = [...this.#runs].flatMap(([id, streams]) => (streams.includes(stream) ? id : [])).sort();
    // The last backup always stays, but possibly as a repeat in the newest snapshot.
    const last = ids.filter((id) => id === [...this.#runs.keys()].sort().at(-1));
    const rules = perStream[stream.split("/")[1] as string] ?? global;
    // Each lifetime of a name keeps its last backup for that day.
    const days = rules.keep_daily ? [...new Set(ids.map((id) => id.slice(0, 8)))].slice(-rules.keep_daily) : [];
    const finals = this.#finalBackups.get(stream)?.filter((id) => days.includes(id.slice(0, 8))) ?? [];
    return new Set(
      [...selectSnapshots(ids, rules, nowMs), ...last, ...finals, this.#fallbacks.get(stream) ?? []]
        .flat()
        .filter((id) => !gone?.has(id)),
    );
  }

  /** Retention may have run now. A backup that it was free to remove is never required again. */
  mayHaveRun(streams: readonly string[], policy: Policy, nowMs: number): void {
    for (const stream of streams) {
      const selected = this.selected(stream, policy, nowMs);
      this.#dispensable.set(stream, new Set([...this.#runs.keys()].filter((id) => !selected.has(id))));
    }
  }

  isRequired(stream: string, snapshot: string): boolean {
    return !this.#dispensable.get(stream)?.has(snapshot) && !this.restated.has(snapshot);
  }
}
