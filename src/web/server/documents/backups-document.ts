import type { Repository } from "../../../repository/repository.ts";
import { heldSnapshots } from "../../../repository/retention/holds.ts";
import type { SnapshotName } from "../../../repository/snapshots/catalogue.ts";
import { isUnreadable, keyOf, readableSnapshots } from "../../../repository/snapshots/latest-entries.ts";
import { isFromRelease, type Snapshot, wasPresent } from "../../../repository/snapshots/snapshot.ts";
import type { BackupRow, BackupsDocument } from "../api.ts";

const pageSize = 25;
/** A run can fail for thousands of streams. */
const maxNotes = 3;

type Read = Omit<BackupRow, "isHeld">;

/** The list of snapshots. The page asks for the same ones again and again, so the last ones are remembered. */
export class PastBackups {
  readonly #repository: Repository;
  #known = new Map<string, Read>();
  /** The expired backups that the remembered rows leave out. */
  #expired: unknown;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** `before`: only older ones. Throws what the repository throws. */
  async list(before: Date | undefined): Promise<Omit<BackupsDocument, "released">> {
    const all = await this.#repository.snapshots();
    const older = all.filter(({ time }) => before === undefined || time < before);
    const names = older.slice(-pageSize).reverse();
    const expired = this.#repository.timeline?.expiry.backups;
    const known = new Map(expired === this.#expired ? this.#known : []);
    const unread = names.filter(({ id }) => !known.has(id));
    for await (const snapshot of readableSnapshots(this.#repository, unread, undefined, isUnreadable))
      known.set(snapshot.id, backupRow(snapshot));
    this.#known = new Map([...known].slice(-4 * pageSize));
    this.#expired = expired;
    const held = await heldSnapshots(this.#repository);
    return {
      count: all.length,
      backups: names.map((name) => ({ ...(known.get(name.id) ?? unreadable(name)), isHeld: held.has(name.id) })),
      next: older.length > pageSize ? (names.at(-1)?.time.toISOString() ?? null) : null,
    };
  }
}

/** Pure. */
export function backupRow(snapshot: Snapshot): Read {
  const { id, finished, streams, unexpected, addedBytes } = snapshot;
  // A stream that the run could not back up keeps its older entry.
  const failed = new Set(unexpected.filter(({ code }) => code === "failed").map(keyOf));
  const present = streams.filter(
    (one) => wasPresent(one) && !failed.has(keyOf(one)) && !failed.has(keyOf({ ...one, stream: "*" })),
  );
  const notes = unexpected.map((one) => `${one.stream === "*" ? one.account : keyOf(one)}: ${one.text}`);
  const more = notes.length - maxNotes;
  return {
    id,
    at: finished,
    streams: present.length,
    addedBytes,
    ...(isFromRelease(snapshot) && { isRelease: true }),
    messages: present.reduce((sum, { messages }) => sum + messages, 0),
    notes: [...notes.slice(0, maxNotes), ...(more > 0 ? [`and ${more} more`] : [])],
  };
}

const unreadable = ({ id, time }: SnapshotName): Read => ({
  id,
  at: time.toISOString(),
  streams: 0,
  messages: 0,
  addedBytes: 0,
  notes: ["this snapshot cannot be read"],
});
