import type { Command, Option } from "commander";
import { flagDeclarations } from "../../hints/flag.ts";
import type { Shard } from "../../repository/snapshots/shard.ts";
import { flagOption } from "./flag-option.ts";

export interface ShardFlags {
  readonly shard?: Shard;
}

/** `--shard i/n`. `verb` says what the command does with its streams, such as "back up". */
export const shardOption = (verb: string): Option =>
  flagOption("shard", `${verb} ${flagDeclarations.shard.help}`).env("RELIGHT_SHARD");

export interface RestoreShardFlags extends ShardFlags {
  readonly restoreId?: string;
  readonly waitForShards: number;
}

export function addRestoreShardOptions(command: Command): Command {
  return command
    .addOption(shardOption("restore"))
    .addOption(flagOption("restoreId").env("RELIGHT_RESTORE_ID"))
    .addOption(flagOption("waitForShards"));
}
