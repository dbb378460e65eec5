import { dirname, join, resolve } from "node:path";
import type { Command } from "commander";
import { isRelightError, RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { fixedTime } from "./moments.ts";
import type { RepositoryFlags } from "./repository-options.ts";
import { typedWords } from "./restore-command.ts";

/**
 * Where releases before 2.0.0 left the notes of a killed restore by default: the current directory, unless that is
 * inside the repository.
 */
export function legacyNotesDirectory({ repository = process.env.RELIGHT_REPOSITORY }: RepositoryFlags): string {
  const currentDirectory = process.cwd();
  if (!repository) return currentDirectory;
  const repositoryPath = resolve(repository);
  const isInsideRepository = join(currentDirectory, "/").startsWith(join(repositoryPath, "/"));
  return isInsideRepository ? dirname(repositoryPath) : currentDirectory;
}

/** If the repository cannot take the safety backup, the hint becomes the typed command with a safety directory. */
export function withSafetyDirCommand(error: unknown, command: Command): unknown {
  if (!isRelightError(error)) return error;
  const { code, message, context } = error;
  if (typeof context.suggestedSafetyDir !== "string") return error;
  const args = command.name() === "restore" ? command.args.map(fixedTime) : command.args;
  const typed = typedWords(["safetySnapshot", "safetyDir"]);
  const rerun = shellCommand`relight ${command.name()} ${args} --safety-dir ${context.suggestedSafetyDir} ${{ typed }}`;
  const hint = `To save the safety backup unencrypted on this host: ${rerun}`;
  return new RelightError(code, message, { cause: error, context, hint });
}
