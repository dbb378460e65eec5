import { isSea } from "node:sea";
import { pathToFileURL } from "node:url";
import { ownPath } from "../../system/own-files.ts";

/** Points editors to the JSON Schema. The single executable has no such file on disk, so it names the command. */
export const schemaComment = (): string =>
  isSea()
    ? "# For the JSON Schema of this file, run: relight schema agent\n"
    : `# yaml-language-server: $schema=${pathToFileURL(ownPath("schemas/agent.json")).href}\n`;
