import stringWidth from "fast-string-width";
import { type Column, fitColumns, gap, measureColumns, type SizedColumn } from "./fit-columns.ts";
import { cellText, terminalWidth } from "./print-text.ts";
import { shownNames } from "./shown-names.ts";
import { wrapWords } from "./wrap-text.ts";

/**
 * Renders a table. On a narrow terminal it leaves out columns with a `dropOrder`, wraps the last column, and gives
 * names that are wider than their column a line of their own.
 */
export function renderTable(
  columns: readonly (string | Column)[],
  rows: readonly (readonly string[])[],
  width = terminalWidth(),
): string {
  const named = rows.map((row) => row.map((cell) => shownNames().inText(cell)));
  return [...renderPages(columns, [named], width)].join("");
}

/** Renders a long table page by page, without holding all its rows. A page with wider cells makes the columns wider. */
export function* renderPages(
  columns: readonly (string | Column)[],
  pages: Iterable<readonly (readonly string[])[]>,
  width = terminalWidth(),
): Generator<string> {
  let named = columns.map((column): Column => (typeof column === "string" ? { title: column } : column));
  let isFirst = true;
  for (const page of pages) {
    const rows = page.map((row) => row.map(cellText));
    const sized = measureColumns(named, rows);
    const shown = fitColumns(sized, rows, width);
    const titles = shown.map(({ title }) => title);
    const rule = shown.map(({ width }) => "─".repeat(width));
    const cells = rows.map((row) => shown.map(({ index }) => row[index] ?? ""));
    const lines = isFirst ? [titles, rule, ...cells] : cells;
    yield `${lines.map((row) => renderRow(shown, row, width)).join("\n")}\n`;
    named = named.map((column, at) => ({ ...column, minWidth: sized[at]?.width ?? 0 }));
    isFirst = false;
  }
}

/** The indentation of text that is moved below its row. */
const indent = 8;

function renderRow(columns: readonly SizedColumn[], cells: readonly string[], tableWidth: number): string {
  const lines: string[] = [];
  let line = "";
  let start = 0;
  for (const [at, column] of columns.entries()) {
    const { width, numbers } = column;
    const cell = cells[at] ?? "";
    const pad = " ".repeat(Math.max(0, width - stringWidth(cell)));
    if (stringWidth(cell) <= width) line += numbers ? pad + cell : cell + pad;
    else if (at === columns.length - 1) {
      const wrapped = wrapWords(cell, width);
      // A word that is wider than the column has more room below the row.
      const below = wrapped.some((one) => stringWidth(one) > width);
      const [first = "", ...rest] = below ? ["", ...wrapWords(cell, tableWidth - indent)] : wrapped;
      lines.push(line + first, ...rest.map((more) => " ".repeat(below ? indent : start) + more));
      line = "";
    } else {
      // The cells after a name that is too wide go below it, in their own columns.
      lines.push(line + cell);
      line = " ".repeat(start + width);
    }
    line += " ".repeat(gap);
    start += width + gap;
  }
  return [...lines, line]
    .map((one) => one.trimEnd())
    .filter((one) => one !== "")
    .join("\n");
}
