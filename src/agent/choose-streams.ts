import { keyOf } from "../repository/latest-entries.ts";
import { coverage, type Targets } from "../repository/targets.ts";
import type { AccountLook } from "./account-line.ts";

/** The first backup of larger streams has a run of its own, as all streams of a run are safe only when it ends. */
const largeBytes = 64 * 1024 * 1024;

export interface ChosenStreams {
  /** What one run backs up; undefined: everything but `exclude`. */
  readonly streams: readonly string[] | undefined;
  readonly exclude: readonly string[] | undefined;
  /** The number of streams in that run. */
  readonly count: number;
  /** Large streams that the repository does not have yet. */
  readonly large: readonly string[];
}

/** Names are "ACCOUNT/STREAM". Pure. */
export function chooseStreams(
  looks: readonly Pick<AccountLook, "account" | "list">[],
  targets: Pick<Targets, "streams" | "exclude">,
  stored: ReadonlySet<string>,
): ChosenStreams {
  const isCovered = coverage(targets);
  const large: string[] = [];
  const others: string[] = [];
  const excluded: string[] = [];
  for (const { account, list } of looks) {
    for (const { config, state } of list.streams) {
      const key = keyOf({ account, stream: config.name });
      if (!isCovered({ account, stream: config.name })) excluded.push(key);
      else if (state.bytes > largeBytes && !stored.has(key)) large.push(key);
      else others.push(key);
    }
    for (const stream of list.missing)
      (isCovered({ account, stream }) ? others : excluded).push(keyOf({ account, stream }));
  }
  const left = [...excluded, ...large];
  // Use the shorter list, because every stream is compared with each name in it.
  const isShort = others.length < left.length;
  return {
    streams: isShort ? others : undefined,
    exclude: isShort || left.length === 0 ? undefined : left,
    ...{ count: others.length, large },
  };
}
