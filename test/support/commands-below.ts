import assert from "node:assert/strict";
import { readProjectFile } from "./project-file.ts";

/** The blocks of shell commands in a page of docs/, below the heading that begins so. */
export function commandsBelow(page: string, heading: string): readonly string[] {
  const sections = readProjectFile(`docs/${page}`).split(/^##+ /m);
  const section = sections.find((text) => text.startsWith(heading)) ?? "";
  const blocks = [...section.matchAll(/^ *```sh\n(.*?)^ *```/gms)].map(([, commands = ""]) => commands);
  assert.ok(blocks.length > 0, `${page} has no commands below "${heading}"`);
  return blocks;
}
