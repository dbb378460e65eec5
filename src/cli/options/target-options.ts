import type { Command } from "commander";
import type { Repository } from "../../repository/repository.ts";
import { openRepository, type RepositoryFlags } from "./repository-options.ts";
import { collect } from "./values.ts";

export interface TargetFlags {
  readonly to: string;
  readonly toS3Endpoint?: string;
  readonly toS3Profile?: string;
  readonly toPasswordFile?: string;
  readonly toPasswordCommand?: string;
  readonly toIdentity?: readonly string[];
}

/** Adds the options that name a second repository and open it. */
export function addTargetOptions(command: Command): Command {
  return command
    .requiredOption("--to <place>", "the other repository: a directory, or s3://bucket/prefix")
    .option("--to-s3-endpoint <url>", "its S3 server")
    .option("--to-s3-profile <name>", "AWS profile with its credentials (default: $AWS_PROFILE)")
    .option("--to-password-file <file>", "file with its password (default: $RELIGHT_TO_PASSWORD)")
    .option("--to-password-command <command>", "shell command that prints its password")
    .option("--to-identity <file>", "file with a secret age key for it; may be repeated", collect);
}

/** Throws what opening it throws: REPOSITORY_NOT_FOUND, WRONG_KEY. */
export function openTarget(flags: TargetFlags & RepositoryFlags): Promise<Repository> {
  const { to, toS3Endpoint, toS3Profile, toPasswordFile, toPasswordCommand, toIdentity, limitUpload, limitDownload } =
    flags;
  const own = {
    s3Endpoint: toS3Endpoint,
    s3Profile: toS3Profile,
    passwordFile: toPasswordFile,
    passwordCommand: toPasswordCommand,
  };
  return openRepository(
    { repository: to, ...own, identity: toIdentity, limitUpload, limitDownload },
    { source: { variable: "RELIGHT_TO_PASSWORD", question: `Password of ${to}: ` } },
  );
}
