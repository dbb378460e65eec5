import { randomBytes } from "node:crypto";
import type { Repository } from "../repository.ts";
import { unlessUnreadable } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { listOwn } from "../store/object-names.ts";
import { putBrief } from "../store/store.ts";
import { stamp } from "./log-names.ts";

/** A stream's leader has said at the time `at` that it has no message after `through`, and those are all stored. */
export interface Confirmation {
  /** "ACCOUNT/STREAM". */
  readonly key: string;
  readonly through: number;
  /** By the store's clock; RFC 3339. */
  readonly at: string;
}

/** What a follower has stored. */
export interface ConfirmationNote {
  readonly streams: readonly Confirmation[];
  /** The name of its last object in the log. */
  readonly last?: string | undefined;
  readonly follower?: FollowerNote | undefined;
}

/** How a follower is doing. */
export interface FollowerNote {
  /** The same for the follower that takes its place. */
  readonly id: string;
  readonly host: string;
  /** By the store's clock; RFC 3339. */
  readonly at: string;
  /** It writes another note after `renewMs`, unless it is killed or cut off. */
  readonly isRenewed: boolean;
  /** Streams that are behind and have not moved since that time, and why. */
  readonly stalls: readonly {
    readonly streams: readonly Pick<StreamEntry, "account" | "stream">[];
    readonly since: string;
    readonly text: string;
    readonly hint: string;
  }[];
}

/** A follower's note is written again after this time, while it has something to say. */
export const renewMs = 5 * 60_000;

const prefix = "confirmations/";
/** A reader may have just listed an object, and a locked bucket keeps a brief one for 20 s. */
const keptMs = 25_000;
/** Older objects are left by a writer that has ended. The next writer deletes them. */
const readMs = 3_600_000;
const deleteConcurrency = 4;

/** Tells other processes that quiet streams are still followed, and where the log ends. The log shows neither. */
export class ConfirmationWriter {
  readonly #repository: Repository;
  readonly #id = randomBytes(4).toString("hex");
  /** The objects that wait to be deleted, oldest first. */
  #written: string[] | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** `now`: by the store's clock. Throws the store's errors. */
  async write({ streams, last, follower }: ConfirmationNote, now: Date): Promise<void> {
    const repository = this.#repository;
    const { store } = repository;
    const isOlder = (name: string, ms: number): boolean => name < prefix + stamp(now.getTime() - ms);
    // The mount point of a lost volume would accept objects that nobody can read.
    if (!store.address.includes("://")) await repository.checkPlace();
    this.#written ??= (await listOwn(store, prefix)).map(({ name }) => name).filter((name) => isOlder(name, readMs));
    const name = `${prefix}${stamp(now.getTime())}-${this.#id}`;
    this.#written.push(name);
    const note = { streams: streams.map(({ key, through, at }) => ({ key, through, at })), last, follower };
    await putBrief(store, name, await repository.sealNote(name, note));
    const spent = this.#written.slice(0, deleteConcurrency).filter((one) => isOlder(one, keptMs));
    this.#written.splice(0, spent.length);
    await Promise.allSettled(spent.map((one) => store.delete(one)));
  }
}

/** The last note of each writer. `after`: in ms. Throws the store's errors. */
export async function lastConfirmations(repository: Repository, after = 0): Promise<readonly ConfirmationNote[]> {
  const first = prefix + stamp(after);
  const listed = (await listOwn(repository.store, prefix, first).catch(unlessUnreadable)) ?? [];
  const names = listed.map(({ name }) => name).filter((name) => name > first);
  const lastOfWriters = [...new Map(names.map((name) => [name.slice(-8), name])).values()];
  const notes = await Promise.all(lastOfWriters.map((name) => repository.readNote(name).catch(unlessUnreadable)));
  return notes.filter((note) => note !== undefined) as ConfirmationNote[];
}

/** The newest note of each follower that has written one. Pure. */
export function followerNotes(notes: readonly ConfirmationNote[]): readonly FollowerNote[] {
  const sorted = notes.flatMap(({ follower }) => follower ?? []).sort((a, b) => (a.at < b.at ? -1 : 1));
  return [...new Map(sorted.map((note) => [note.id, note])).values()];
}

/**
 * The latest time at which each stream was confirmed, by "ACCOUNT/STREAM". A confirmation counts only if `newest` has
 * the messages that it vouches for. Pure.
 */
export function confirmedTimes(
  notes: readonly ConfirmationNote[],
  newest: ReadonlyMap<string, StreamEntry>,
): ReadonlyMap<string, string> {
  const times = new Map<string, string>();
  for (const { streams } of notes) {
    for (const { key, through, at } of streams) {
      const entry = newest.get(key);
      if (entry && entry.lastSequence >= through && at > (times.get(key) ?? entry.takenAt)) times.set(key, at);
    }
  }
  return times;
}
