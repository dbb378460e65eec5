import { keys } from "./keys.ts";
import type { Keys } from "./kinds.ts";
import { schemaComment } from "./schema-comment.ts";

const header = `# Configuration file for \`relight agent\`. Only a NATS connection and a
# repository are required. Commented-out keys show the default or an example.
# Paths are relative to this file. \${NAME} expands an environment variable.
# To test this file, run: relight agent --agent-config relight.yaml --check
`;

/** The smallest useful file has these. */
const switchedOn: readonly string[] = ["context", "repository"];

/** The commented example, from the list of keys. */
export const exampleFile = (): string => `${schemaComment()}${header}${linesOf(keys, "").join("\n")}\n`;

const lineWidth = 80;

function commentLines(about: string, indent: string): readonly string[] {
  // A nested comment stays a comment when the user uncomments its section.
  const prefix = indent === "" ? "# " : `#${indent}# `;
  const line = new RegExp(`\\S.{0,${lineWidth - prefix.length - 1}}(?= |$)|\\S+`, "g");
  return (about.match(line) ?? []).map((text) => prefix + text);
}

function linesOf(known: Keys, indent: string): readonly string[] {
  return Object.entries(known).flatMap(([name, { about, example, kind }]) => {
    const isOn = indent === "" && switchedOn.includes(name);
    const line = `${isOn ? "" : "#"}${indent}${name}:${kind.keys ? "" : ` ${example}`}`;
    const below = kind.keys ? linesOf(kind.keys, `${indent}  `) : [];
    return [...(indent === "" ? [""] : []), ...commentLines(about, indent), line, ...below];
  });
}
