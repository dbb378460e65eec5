import { keys } from "../../src/agent/configuration/keys.ts";
import type { Keys } from "../../src/agent/configuration/kinds.ts";
import { page, prose, table } from "./markdown.ts";

/** Renders docs/configuration.md from the keys of the configuration file. */
export const renderConfiguration = (): string =>
  page(
    "Configuration reference",
    "src/agent/configuration/keys.ts",
    "`relight agent example` prints a commented file with all keys. [The agent](agent.md#change-a-setting) describes the syntax.",
    "For completion and validation in an editor, save the [JSON Schema](../schemas/agent.json) with `relight schema agent > relight.schema.json`,\n" +
      "and start the file with `# yaml-language-server: $schema=relight.schema.json`.",
    ...renderKeys(keys, [], new Map()),
  );

const marks = { required: "required; e.g.", optional: "e.g.", usual: "default:" };

/** `firstSections` has the section that lists each key, so that later sections can refer to it. */
function renderKeys(known: Keys, path: readonly string[], firstSections: Map<string, string>): readonly string[] {
  const rows: string[][] = [];
  const repeated = new Map<string, string[]>();
  for (const [name, { kind, about, example, presence }] of Object.entries(known)) {
    if (kind.keys) continue;
    const row = [`\`${name}\``, `${marks[presence]} \`${example}\``, about];
    const firstSection = firstSections.get(row.join());
    if (firstSection !== undefined) {
      repeated.set(firstSection, [...(repeated.get(firstSection) ?? []), `\`${name}\``]);
      continue;
    }
    firstSections.set(row.join(), path[0] ? `under [${path[0]}](#${path[0]})` : "at the top level");
    rows.push(row);
  }
  const references = [...repeated].map(([section, names]) => `Also accepts ${names.join(", ")}, as ${section}.`);
  const sections = Object.entries(known).flatMap(([name, { about, kind }]) => {
    if (!kind.keys) return [];
    const nestedTitle = about
      ? `\`${name}\`: ${prose(about)}`
      : `Each entry has a name, such as \`${name}\`, and these keys:`;
    const title = path.length > 0 ? [nestedTitle] : [`## ${name}`, prose(about)];
    return [...title, ...renderKeys(kind.keys, [...path, name], firstSections)];
  });
  return [rows.length > 0 ? table(["key", "value", "description"], rows) : "", references.join("\n"), ...sections];
}
