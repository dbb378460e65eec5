// `--copy` and `--to-copy` select an off-site copy of the configuration file by its name.
import { existsSync } from "node:fs";
import type { Command } from "commander";
import { ConfigurationText } from "../../agent/configuration/configuration-text.ts";
import { readCopy, readCopyNames } from "../../agent/configuration/for-commands.ts";
import type { RepositorySettings } from "../../agent/configuration/settings.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { commandPath } from "../command-path.ts";
import { warnOnce } from "../output/print-text.ts";
import { typedCommand } from "./restore-command.ts";

/** Throws USAGE for an unknown name, and CONFIGURATION_INVALID. */
export function findCopy(file: ConfigurationText, name: string): RepositorySettings {
  const names = readCopyNames(file);
  if (names.includes(name)) return readCopy(file, name);
  throw new RelightError("USAGE", `no copy named "${name}" in ${file.path}`, {
    hint:
      names.length > 0
        ? `Configured copies: ${names.join(", ")}`
        : `The file has no \`copies\`. Specify a location with ${Flag.repository} or ${Flag.toRepository}.`,
  });
}

/** These succeed for a location without a repository. */
const acceptsEmptyLocation = /^(?:init|check|key list|cluster status)$/;

const nameFlags = [
  ["repository", Flag.copy],
  ["to", Flag.toCopy],
] as const;

/** Throws REPOSITORY_NOT_FOUND if `-r` or `--to` has the name of a copy, and no such directory exists. */
export async function refuseNameAsPath(command: Command, path: string): Promise<void> {
  for (const [option, flag] of nameFlags.slice(0, commandPath(command) === "copy" ? 2 : 1)) {
    const typed: unknown = command.getOptionValue(option);
    if (typeof typed !== "string" || !/^[\w-]+$/.test(typed) || existsSync(typed)) continue;
    const text = await ConfigurationText.load(path).catch(ignoring());
    if (!text || !readCopyNames(text).includes(typed)) continue;
    if (acceptsEmptyLocation.test(commandPath(command))) {
      warnOnce(`"${typed}" is used as a directory. To use the configured copy, pass ${flag} ${typed} instead`);
      continue;
    }
    throw new RelightError("REPOSITORY_NOT_FOUND", `no repository found in the directory "${typed}"`, {
      hint: `To use the configured copy "${typed}", run: ${typedCommand(command, [flag, typed], [option])}`,
    });
  }
}
