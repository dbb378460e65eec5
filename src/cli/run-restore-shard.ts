import type { Command } from "commander";
import type { ExitCode, RelightError } from "../errors.ts";
import type { Repository } from "../repository/repository.ts";
import { type Shard, shardText } from "../repository/snapshots/shard.ts";
import { type JoinOptions, RestoreShard } from "../restore/shards/restore-shard.ts";
import type { ShardJson } from "../results/summary-json.ts";
import { countText, formatBytes, groupDigits, timeText } from "../text/text.ts";
import { keepMoment, printMoments } from "./options/moments.ts";
import { typedOptions } from "./options/restore-command.ts";
import type { RestoreFlags } from "./options/restore-options.ts";
import type { RestoreShardFlags } from "./options/shard-option.ts";
import { printMessage } from "./output/print-text.ts";

/** What the times on the command line meant to the shard that made the plan, by the flag's name. RFC 3339. */
export type Times = Record<string, string | undefined>;

/** What `--until-time` means now, if that moves. Its nanoseconds are left as they were typed otherwise. */
export function timesOf(command: Command): Times {
  const typed = typedOptions(command).find(({ option }) => option.long === "--until-time");
  return { untilTime: keepMoment(typed?.value ?? "", undefined) };
}

interface ShardCommand<Facts> extends Pick<JoinOptions<Facts>, "site" | "select" | "findStream" | "signal"> {
  /** The snapshot as it was typed. */
  readonly snapshot: string;
  /** What else selects the streams, or says where they go. */
  readonly what: readonly unknown[];
}

/** Joins the restore that the other shards of this command share, and says which part this one has. */
export async function joinRestore<Facts extends { readonly times: Times }>(
  command: Command,
  repository: Repository,
  flags: RestoreFlags & RestoreShardFlags & { readonly shard: Shard; readonly as?: string | undefined },
  { snapshot, what, ...options }: ShardCommand<Facts>,
): Promise<RestoreShard<Facts>> {
  const { shard, ifExists, dryRun, subject, subjectMap, fromSeq, untilSeq, as } = flags;
  const times = typedOptions(command).filter(({ option }) => option.long === "--at" || option.long === "--until-time");
  const typed = { at: snapshot, ...Object.fromEntries(times.map((one) => [one.option.attributeName(), one.value])) };
  // A shard keeps its streams when it is run again with other --replicas, or to replace what was in its way.
  const words = [snapshot, what, typed, ifExists === "side-by-side", subject, subjectMap, fromSeq, untilSeq, as];
  const joined = await RestoreShard.join(repository, {
    ...options,
    shard,
    words,
    dryRun,
    id: flags.restoreId || undefined,
    waitMs: flags.waitForShards,
    inherits: ifExists === "fail",
    keepsTogether: ifExists !== "fail" && ifExists !== "skip",
    onWait: (origin, other) => printMessage(`Waiting until shard ${other} has restored ${origin}.\n`),
  });
  const { plan, part, continues } = joined;
  for (const [name, word] of Object.entries(typed)) keepMoment(word, plan.facts.times[name], "another shard");
  printMoments();
  if (plan.follows && !continues) printMessage("The last restore with this command has ended, so this is a new one.\n");
  const bytes = part.reduce((sum, one) => sum + one.bytes, 0);
  printMessage(
    `Shard ${shardText(shard)} ${continues ? "continues" : "has"} ${groupDigits(part.length)} of ${countText(plan.streams, "stream")}, ` +
      `${formatBytes(bytes)} of ${formatBytes(plan.bytes)}.\nAll shards restore the backups that were chosen at ${timeText(plan.since)}.\n`,
  );
  return joined;
}

/** Records the end of a shard. */
export async function endRestore(
  joined: RestoreShard<unknown>,
  shard: Shard,
  errors: readonly RelightError[],
): Promise<{ readonly exitCode: ExitCode; readonly shard: ShardJson }> {
  const { exitCode, open } = await joined.end(errors);
  return { exitCode, shard: { ...shard, planned_at: joined.plan.since, unfinished: open } };
}
