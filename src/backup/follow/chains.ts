import { isDeepStrictEqual } from "node:util";
import type { Repository } from "../../repository/repository.ts";
import { isDamage, keyOf } from "../../repository/snapshots/latest-entries.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { clockOf } from "../../system/context.ts";
import type { RepositoryBackup } from "../repository/backup-to-repository.ts";
import type { FollowedAccount } from "./followed-account.ts";
import { type FollowContext, FollowedStream } from "./followed-stream.ts";
import type { ConfirmedStream, FollowerOptions } from "./follower-options.ts";
import type { WaitingStream } from "./waiting-snapshots.ts";

type StoredStream = Extract<RepositoryBackup["results"][number], { readonly status: "stored" }>;

/** The times are by the monotonic clock. */
interface KnownChain {
  /** The record that it has seen last. */
  place: StreamEntry["record"];
  /** When its first backup began. */
  readonly began: number;
  /** When it was durable after its end. Infinite while it is being stored. */
  storedAt?: number;
}

/** Begins and ends the chains of a follower. A chain is the log of one stream from one snapshot on. */
export class Chains {
  readonly #repository: Repository;
  readonly #accounts: ReadonlyMap<string, FollowedAccount>;
  readonly #context: FollowContext;
  readonly #onEvent: FollowerOptions["onEvent"];
  readonly #known = new WeakMap<FollowedStream, KnownChain>();

  constructor(
    repository: Repository,
    accounts: ReadonlyMap<string, FollowedAccount>,
    context: FollowContext,
    onEvent: FollowerOptions["onEvent"],
  ) {
    this.#repository = repository;
    this.#accounts = accounts;
    this.#context = context;
    this.#onEvent = onEvent;
  }

  /** Starts the chain of a stream at its backup, or lets the chain absorb that. Throws the store's errors. */
  async learn({ entry, how, unexpected }: StoredStream, began: number): Promise<void> {
    const account = this.#accounts.get(entry.account);
    const old = account?.streams.get(entry.stream);
    const known = old && this.#known.get(old);
    old?.meet(entry);
    // A run that began before a chain's end may have seen neither that chain nor what ended it.
    if (!account || (old?.end && !((known?.storedAt ?? began) < began))) return;
    // A later backup has overtaken this one.
    if (known && !old?.end && began < known.began) return;
    if (old && !old.end) account.standing.confirm(old, began);
    if (old && !old.end && isDeepStrictEqual(known?.place, entry.record)) return;
    const record = await this.#repository.readRecord(entry.record).catch((error: unknown) => {
      if (!isDamage(error)) throw error;
    });
    const current = account.streams.get(entry.stream);
    if (!record || current !== old) return current?.meet(entry);
    if (old && known && !old.end) {
      const isDoubted = how === "whole" && unexpected.some(({ code }) => code === "differed");
      known.place = entry.record;
      // An expected deletion pins nothing.
      const isRecreated = how === "whole" && old.info.created !== record.created;
      if (!isDoubted && !isRecreated && old.pinnedAt === record.before[0]?.takenAt) return old.absorb(record);
      old.close("a newer backup replaced the base snapshot");
    } else if (old && known?.storedAt === undefined) return;
    const stream = new FollowedStream(this.#context, entry, record);
    if (old) stream.meet(old.lastBackup);
    account.add(stream, began);
    if (account.reconnectedAt > began) stream.feed.doubt();
    this.#known.set(stream, { place: entry.record, began });
  }

  /** The streams of these accounts that need a snapshot before they can be followed. */
  waitingIn(isMeant: (account: FollowedAccount) => boolean): readonly WaitingStream[] {
    return [...this.#accounts].flatMap(([account, owner]) =>
      (isMeant(owner) ? owner.withoutChain : []).flatMap((stream) => {
        const chain = owner.streams.get(stream);
        const info = owner.infoOf(stream);
        if (chain ? !Number.isFinite(this.#known.get(chain)?.storedAt) : !info) return [];
        const isNew = info !== undefined && info.created !== chain?.info.created;
        const bytes = Math.min(info?.state.bytes ?? Infinity, isNew ? Infinity : (chain?.feed.backlog.bytes ?? 0));
        return { account, key: keyOf({ account, stream }), isGone: !owner.listed.has(stream), bytes };
      }),
    );
  }

  confirmed(): readonly ConfirmedStream[] {
    return [...this.#accounts].flatMap(([account, { streams }]) =>
      [...streams].flatMap(([stream, one]) => (one.end ? [] : { key: keyOf({ account, stream }), ...one.confirmed })),
    );
  }

  dropVanished(entries: readonly StreamEntry[]): void {
    const present = new Set(entries.filter(wasPresent).map(keyOf));
    for (const [account, { streams }] of this.#accounts) {
      for (const [stream, { end }] of streams)
        if (end && !present.has(keyOf({ account, stream }))) streams.delete(stream);
    }
  }

  /** A snapshot must find all of an ended chain in the store. */
  noteEnds(): void {
    for (const [account, { streams }] of this.#accounts) {
      for (const [stream, followed] of streams) {
        const known = followed.end === undefined ? undefined : this.#known.get(followed);
        if (!known || known.storedAt !== undefined) continue;
        known.storedAt = Number.POSITIVE_INFINITY;
        this.#onEvent?.({ kind: "interrupted", account, stream, reason: followed.end ?? "" });
        void this.#context.writer.flush().then(() => {
          known.storedAt = clockOf(this.#context).monotonic();
        });
      }
    }
  }
}
