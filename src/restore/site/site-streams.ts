import { asRelightError, type RelightError } from "../../errors.ts";
import type { StreamConfig, StreamSource } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { StreamState } from "../../source/choose-state.ts";
import type { Context } from "../../system/context.ts";
import { GarbageNudge } from "../../system/files/garbage-nudge.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import { ignoreUnlessCancelled } from "../plan/live-copies.ts";
import { uncompressedBytes } from "../plan/store-compression.ts";
import { OriginFinder } from "../target/find-origins.ts";
import type { SiteBackup } from "./select-site.ts";

/** One stream of the site's backups, and its place among the others. */
export interface SiteStream {
  /** "ACCOUNT/STREAM", as the repository has it. */
  readonly key: string;
  readonly stream: string;
  /** The account and domain that get it. */
  readonly account: string;
  /** For people. */
  readonly name: string;
  /** False: it is not restored by this command. */
  readonly isMeant: boolean;
  /** Oldest first. */
  states: readonly StreamState[];
  /** As its first backup has them. Undefined if that cannot be read. */
  backup?: {
    readonly config: StreamConfig;
    readonly lastSequence: number;
    readonly lastTime: string | null;
    readonly bytes: number;
  };
  unreadable?: RelightError;
  readonly origins: Link[];
  readonly copies: Link[];
  /** The copy whose backup has seen more of it than its own has. */
  ahead?: { readonly copy: string; readonly seen: number };
}

/** A mirror, or one source of a stream. */
export interface Link {
  readonly copy: SiteStream;
  readonly origin: SiteStream;
  readonly source: StreamSource;
  /** False: another stream of that name may be the origin. */
  readonly isCertain: boolean;
}

export interface SiteStreamsOptions extends Context {
  /** The account and domain that get the streams of one in the backup, and its name. */
  readonly placeOf: (account: string) => { readonly account: string; readonly name: string };
  readonly sourceOf: (state: StreamState) => BackupSource;
}

const concurrency = 16;

/** Reads the configuration of every stream, and links copies with their origins. Throws CANCELLED. */
export async function readSiteStreams(
  backup: SiteBackup,
  options: SiteStreamsOptions,
): Promise<Map<string, SiteStream>> {
  const { placeOf, sourceOf, signal } = options;
  const meant = new Set(backup.states);
  const streams = new Map<string, SiteStream>();
  for (const [key, states] of Map.groupBy([...backup.states, ...(backup.others ?? [])], ({ entry }) => keyOf(entry))) {
    const [first] = states as [StreamState];
    const { stream } = first.entry;
    const { account, name } = placeOf(first.entry.account);
    const isMeant = meant.has(first);
    streams.set(key, { key, stream, account, name: `${name}/${stream}`, isMeant, states, origins: [], copies: [] });
  }
  const garbage = new GarbageNudge({ everyBytes: 50 });
  await inParallel([...streams.values()], concurrency, async (one) => {
    signal?.throwIfAborted();
    garbage.used(1);
    try {
      const { config, facts } = await sourceOf(one.states[0] as StreamState).describe(signal);
      one.backup = {
        config,
        lastSequence: facts.streamLastSequence,
        lastTime: facts.lastTime,
        bytes: uncompressedBytes(facts),
      };
      // A backup may have seen the temporary stream of a restore.
      if (holderOf({ config }).leftover?.kind === "origin") streams.delete(one.key);
    } catch (error) {
      ignoreUnlessCancelled(error);
      one.unreadable = asRelightError(error);
    }
  });
  const entryOf = ({ states }: SiteStream): StreamState["entry"] => (states[0] as StreamState).entry;
  const finder = new OriginFinder(backup.record?.accounts ?? backup.accounts, [...streams.values()].map(entryOf));
  for (const copy of streams.values()) {
    for (const source of copy.backup ? configuredOrigins(copy.backup.config) : []) {
      const keys = finder.find(entryOf(copy), source);
      for (const origin of keys.flatMap((key) => streams.get(key) ?? [])) {
        const link = { copy, origin, source, isCertain: keys.length === 1 };
        copy.origins.push(link);
        origin.copies.push(link);
      }
    }
  }
  return streams;
}
