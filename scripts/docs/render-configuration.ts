import { keys } from "../../src/agent/configuration/keys.ts";
import type { Keys } from "../../src/agent/configuration/kinds.ts";
import { page, prose, table } from "./markdown.ts";

/** Renders docs/configuration.md from the keys of the agent's file. */
export const renderConfiguration = (): string =>
  page(
    "The keys of the agent's file",
    "src/agent/configuration/keys.ts",
    "This prints a file with all keys. [The agent](agent.md#change-a-setting) says how to write them.",
    "```sh\nrelight agent example\n```",
    ...sectionsOf(keys, []),
  );

const marks = { required: "required; e.g.", optional: "e.g.", usual: "default:" };

function sectionsOf(known: Keys, path: readonly string[]): readonly string[] {
  const entries = Object.entries(known);
  const rows = entries
    .filter(([, { kind }]) => !kind.keys)
    .map(([name, { about, example, presence }]) => [`\`${name}\``, `${marks[presence]} \`${example}\``, about]);
  const below = entries.flatMap(([name, { about, kind }]) => {
    const title = path.length > 0 ? `Each entry has a name, such as \`${name}\`, and these keys:` : `## ${name}`;
    return kind.keys ? [title, prose(about), ...sectionsOf(kind.keys, [...path, name])] : [];
  });
  return [rows.length > 0 ? table(["key", "value", "meaning"], rows) : "", ...below];
}
