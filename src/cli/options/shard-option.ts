import { InvalidArgumentError, Option } from "commander";
import { mostShards, parseShard, type Shard } from "../../repository/shard.ts";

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
