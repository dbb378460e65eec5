import { type Command, InvalidArgumentError, Option } from "commander";
import { mostShards, parseShard, type Shard } from "../../repository/snapshots/shard.ts";
import { durationOption } from "./values.ts";

export interface ShardFlags {
  readonly shard?: Shard;
}

/** `--shard i/n`. `verb` says what the command does with its streams, such as "back up". */
export function shardOption(verb: string): Option {
  return new Option("--shard <i/n>", `${verb} only part i of n of the streams; i counts from 0`)
    .env("RELIGHT_SHARD")
    .argParser((text) => {
      const shard = parseShard(text);
      if (shard || text === "") return shard;
      throw new InvalidArgumentError(
        `Write it like 0/4. Four shards are 0/4, 1/4, 2/4 and 3/4, and there can be ${mostShards}.`,
      );
    });
}

export interface RestoreShardFlags extends ShardFlags {
  readonly restoreId?: string;
  readonly waitForShards: number;
}

export function addRestoreShardOptions(command: Command): Command {
  return command
    .addOption(shardOption("restore"))
    .addOption(
      new Option("--restore-id <name>", "with --shard: shards with the same name belong to one restore").env(
        "RELIGHT_RESTORE_ID",
      ),
    )
    .addOption(
      durationOption(
        "--wait-for-shards <time>",
        "with --shard: how long a copy waits while the shard of its origin is not running",
        "10m",
      ),
    );
}
