import { keys } from "./keys.ts";
import type { Keys } from "./kinds.ts";

const head = `# Configuration of \`relight agent\`. An account and a repository are enough. Everything else is switched off with a #, and
# shows the default or an example. Paths are relative to this file. \${NAME} in a value is an environment variable.
# To try it: relight agent --agent-config relight.yaml --check
`;

/** The smallest useful file has these. */
const switchedOn: readonly string[] = ["context", "repository"];

/** The commented example, from the list of keys. */
export const exampleFile = (): string => `${head}${linesOf(keys, "").join("\n")}\n`;

/** Where comments begin behind values. */
const commentColumn = 32;

function linesOf(known: Keys, indent: string): readonly string[] {
  return Object.entries(known).flatMap(([name, { about, example, kind }]) => {
    const isOn = indent === "" && switchedOn.includes(name);
    const line = `${isOn ? "" : "#"}${indent}${name}:${kind.keys ? "" : ` ${example}`}`;
    const below = kind.keys ? linesOf(kind.keys, `${indent}  `) : [];
    if (indent === "") return ["", `# ${about}`, line, ...below];
    return [about === "" ? line : `${line.padEnd(commentColumn - 1)} # ${about}`, ...below];
  });
}
