import { RelightError } from "../errors.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { streamMatcher } from "../repository/reports/targets.ts";
import type { Repository } from "../repository/repository.ts";
import { withAccountKeys } from "../repository/sites/site-records.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { didYouMean } from "../text/nearest-name.ts";
import type { Moment } from "./choose-state.ts";
import { type StreamState, statesOf } from "./choose-state.ts";

export interface StreamSelection extends Moment {
  /** Names such as "ORDERS" or "APP/ORDERS". Empty: all streams. */
  readonly streams: readonly string[];
  /** Gets the streams that "all streams" leaves out, because they were gone by then. */
  readonly onGone?: ((entries: readonly StreamEntry[]) => void) | undefined;
  /** "All streams" and patterns include those that are gone, until somebody releases them. It is the default of `withSafety`. */
  readonly withGone?: boolean | undefined;
}

/**
 * Finds streams and their states. Streams that were deleted by then are only included if they are named.
 *
 * Throws SNAPSHOT_NOT_FOUND, STREAM_NOT_FOUND.
 */
export async function findStreams(
  repository: Repository,
  { streams: typed, onGone, withGone, withSafety = withGone, ...moment }: StreamSelection,
): Promise<readonly StreamState[]> {
  const states = [...(await statesOf(repository, { ...moment, withSafety })).values()];
  const streams = await withAccountKeys(
    repository,
    typed,
    states.map(({ entry }) => entry),
  );
  for (const name of streams) {
    if (states.some(({ entry }) => isNamed(entry, name))) continue;
    const saved = withSafety ? [] : [...(await statesOf(repository, { ...moment, withSafety: true })).values()];
    if (saved.some(({ entry }) => isNamed(entry, name))) {
      throw new RelightError("STREAM_NOT_FOUND", `only a safety snapshot has ${name}, and no backup`, {
        hint: hintWith`Name that snapshot by its id. It is on hold in the list of: ${suggested`relight snapshots`}`,
      });
    }
    const meant = didYouMean(
      name,
      states.map(({ entry }) => entry),
    );
    throw new RelightError("STREAM_NOT_FOUND", `the repository has no stream ${name} at that time${meant}`, {
      hint:
        states.length === 0
          ? hintWith`It has no backup of any stream by then. See when its backups begin: ${suggested`relight snapshots`}`
          : hintWith`List its streams with: ${suggested`relight show latest`}`,
    });
  }
  const isMeant = (entry: StreamEntry, name: string): boolean =>
    isNamed(entry, name) && (withGone || entry.vanishedAt === null || !name.replace("@*/", "/").includes("*"));
  if (withGone && streams.length === 0) return states;
  const gone = states.map(({ entry }) => entry).filter(({ vanishedAt }) => vanishedAt !== null);
  if (streams.length === 0 && gone.length > 0) onGone?.(gone);
  if (streams.length === 0) return states.filter(({ entry }) => entry.vanishedAt === null);
  return states.filter(({ entry }) => streams.some((name) => isMeant(entry, name)));
}

/**
 * Like {@link findStreams}, but limited to one account for a restore. If the names do not select one of several
 * accounts, `account` does. Throws USAGE if the account is still ambiguous, and NO_STREAMS.
 */
export async function selectStreams(
  repository: Repository,
  { account, ...selection }: StreamSelection & { readonly account?: string | undefined },
): Promise<readonly StreamState[]> {
  const found = await findStreams(repository, selection);
  if (found.length === 0) {
    throw new RelightError("NO_STREAMS", "the account had no streams at that time", {
      hint: hintWith`Name an earlier snapshot or time, or the streams that are gone. See them with: ${suggested`relight show latest`}`,
    });
  }
  const isAll = selection.streams.length === 0;
  return [...Map.groupBy(found, ({ entry }) => (isAll ? "*" : entry.stream))].flatMap(([stream, states]) => {
    const byAccount = Map.groupBy(states, ({ entry }) => entry.account);
    if (byAccount.size === 1) return states;
    const isOpen = account !== undefined && (isAll || !selection.streams.some((name) => name.includes("/")));
    const own = isOpen ? byAccount.get(account) : undefined;
    if (own) return own;
    const names = [...byAccount.keys()].map((one) => `'${one}/${stream}'`).join(" or ");
    throw new RelightError(
      "USAGE",
      `several accounts have ${isAll ? "streams in the repository" : `a stream ${stream}`}`,
      {
        hint: `Name one of them: ${names}`,
      },
    );
  });
}

/** `name`: "ORDERS", "APP/ORDERS", or a pattern such as "KV_*" or "APP/*". */
export const isNamed = (entry: Pick<StreamEntry, "account" | "stream">, name: string): boolean =>
  entry.stream === name || keyOf(entry) === name || (name.includes("*") && streamMatcher([name])(entry));

/** A sentence for each name that matches no stream, but nearly does. Other names may be meant for later streams. */
export function nearMisses(
  names: readonly string[],
  streams: readonly Pick<StreamEntry, "account" | "stream">[],
): readonly string[] {
  return names.flatMap((name) => {
    const meant = streams.some((one) => isNamed(one, name)) ? "" : didYouMean(name, streams);
    return meant === "" ? [] : `no stream matches "${name}"${meant}`;
  });
}
