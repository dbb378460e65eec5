import { type Command, Option } from "commander";
import type { LedgerChoice } from "../../cluster/ledger/open-ledger.ts";
import type { OperatorWords } from "../../cluster/plan/plan-request.ts";
import { addRepositorySource, type BackupSourceFlags } from "./backup-sources.ts";
import { streamNames } from "./names.ts";

/** The flags of `cluster plan` and `cluster apply`: what only the operator knows or decides. */
export interface RecoveryFlags extends BackupSourceFlags {
  readonly gone?: readonly string[];
  readonly release?: readonly string[];
  readonly restore?: readonly string[];
  readonly accept?: readonly string[];
  readonly drain?: readonly string[];
  readonly withoutSpare?: boolean;
  readonly ledger?: LedgerChoice;
  readonly json?: boolean;
}

export function addRecoveryOptions(command: Command): Command {
  const options = [
    ["--gone <server...>", "these servers will not come back: names or peer ids"],
    ["--backups <dir...>", "backups to restore lost streams from: of accounts or of single streams"],
    ["--release <stream...>", "accept the loss of these streams: ACCOUNT/STREAM, or ACCOUNT/* for all"],
    [
      "--restore <stream...>",
      "restore these streams (ACCOUNT/STREAM) even if somebody may have deleted them on purpose",
    ],
    ["--accept <stream...>", "these streams are right as they are now: deleted, emptied or created again on purpose"],
    ["--drain <server...>", "empty these running servers, so that they can be replaced"],
    ["--without-spare", "remove dead servers even if streams have fewer replicas then"],
  ] as const;
  for (const [flags, help] of options) {
    const option = new Option(flags, help);
    command.addOption(flags.includes("<stream") ? option.argParser(streamNames) : option);
  }
  return addRepositorySource(command);
}

export function operatorWords(flags: RecoveryFlags): OperatorWords {
  return {
    gone: flags.gone ?? [],
    released: flags.release ?? [],
    restore: flags.restore ?? [],
    drain: flags.drain ?? [],
    withoutSpare: flags.withoutSpare ?? false,
  };
}
