import { Flag } from "../../hints/flag.ts";
import type { Route } from "../../restore/choose/choose-sites.ts";
import type { Times } from "../../restore/journal/run-place.ts";
import type { RunWords } from "../../restore/journal/run-record.ts";
import type { ShardRequest } from "../../restore/site/join-run.ts";
import { keepMoment, printMoments } from "./moments.ts";
import type { OneStreamFlags } from "./one-stream-options.ts";
import { choicesOf, type RestoreFlags } from "./restore-options.ts";
import type { RestoreShardFlags } from "./shard-option.ts";
import type { SiteRestoreFlags } from "./site-restore-options.ts";
import { type TypedOption, typedOptions } from "./typed-options.ts";

// Records and the plans of shards are found by these words, so their form never changes.

const momentOptions = (): readonly TypedOption[] =>
  typedOptions().filter(({ option }) => [Flag.at, Flag.after, Flag.before].includes(option.long ?? ""));

/** The words of the command line that may be times, by the names of these times. `snapshot`: as it was typed. */
const typedTimes = (snapshot?: string): Times => ({
  at: snapshot,
  ...Object.fromEntries(momentOptions().map(({ option, value }) => [option.attributeName(), value])),
});

/** What those of them mean now whose meaning moves. */
function movingTimes(snapshot: string | undefined): Times {
  const meant = Object.entries(typedTimes(snapshot)).map(([name, word = ""]) => [name, keepMoment(word, undefined)]);
  return Object.fromEntries(meant.filter(([, time]) => time !== undefined));
}

/** Fixes words such as "2h" to the times that a run has chosen, and prints those. `by`: who has chosen them. */
export const timesPrinter =
  (snapshot?: string) =>
  (times: Times, by?: "another shard"): void => {
    for (const [name, word = ""] of Object.entries(typedTimes(snapshot)))
      if (times[name] !== keepMoment(word, undefined)) keepMoment(word, times[name], by);
    printMoments();
  };

/** Servers of two sites may have the same names, and a run onto one must not pass for a run onto the other. */
export function routeWords(route: Route | undefined): readonly string[] {
  const site = route?.isAcross ? route.to : route?.formerly;
  return site === undefined ? [] : [`to ${site}`];
}

const tailWords = ({ tail }: RestoreFlags): readonly string[] => (tail ? [Flag.tail] : []);

/** A restore into one account. `what`: its source and its streams. */
export function accountRestoreArgs(
  what: readonly string[],
  flags: RestoreFlags & OneStreamFlags,
  snapshot?: string,
): RunWords {
  const { subject, subjectMap, firstSeq, lastSeq, as } = flags;
  const { ifExists, replicas, cluster, tags: tag, storage, liftMaxAge } = choicesOf(flags);
  const restored = [ifExists, replicas, cluster, tag, storage, subject, subjectMap, firstSeq, lastSeq, as, liftMaxAge];
  const typed = typedTimes(snapshot);
  const moving = movingTimes(snapshot);
  const keyWith = (times: Times): string => {
    const fixed = new Map(Object.keys(moving).map((name) => [typed[name], times[name]]));
    const write = (word: string): string => fixed.get(word) ?? word;
    const moments = momentOptions().flatMap(({ option, value = "" }) => [option.long, write(value)]);
    return JSON.stringify([what.map(write), moments, restored, ...tailWords(flags)]);
  };
  return { keyWith, times: moving };
}

/** A restore of all accounts. */
export function siteRestoreArgs(
  snapshot: string,
  streams: readonly string[],
  flags: RestoreFlags & SiteRestoreFlags,
): RunWords {
  const at = typedOptions().find(({ option }) => option.long === Flag.at)?.value ?? "";
  const start = [...tailWords(flags), flags.firstSeq ?? [], typedTimes().after ?? []].flat();
  const key = JSON.stringify([[snapshot, at], streams, flags.ifExists, flags.mapAccount, ...start]);
  return { keyWith: () => key, times: movingTimes(snapshot) };
}

/** `what`: all but the snapshot that selects the streams, or says where they go. */
export function buildShardRequest(
  snapshot: string,
  what: readonly unknown[],
  flags: RestoreFlags & OneStreamFlags & RestoreShardFlags,
): ShardRequest | undefined {
  const { shard, ifExists, subject, subjectMap, firstSeq, lastSeq, as } = flags;
  // A shard keeps its streams when it is run again with other --replicas, or to replace what was in its way.
  const cut = [ifExists === "side-by-side", subject, subjectMap, firstSeq, lastSeq, as];
  const words = [snapshot, what, typedTimes(snapshot), ...cut, ...tailWords(flags)];
  return shard && { ...shard, words, id: flags.restoreId || undefined, waitMs: flags.waitForShards };
}
