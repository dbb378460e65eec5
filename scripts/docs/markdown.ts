/** Text of the program as Markdown. What it has between backquotes stays code. */
export const prose = (text: string): string =>
  text.replaceAll("\n", " ").replace(/`[^`]*`|[<*]/g, (found) => (found.length > 1 ? found : `\\${found}`));

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => prose(cell).replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

/** A whole page. `source` is what to edit in its place. */
export const page = (title: string, source: string, ...parts: readonly string[]): string =>
  `${[`# ${title}`, `<!-- Generated from ${source} by: npm run docs -->`, ...parts].filter(Boolean).join("\n\n")}\n`;
