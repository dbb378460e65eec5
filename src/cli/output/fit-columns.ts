import stringWidth from "fast-string-width";

export interface Column {
  readonly title: string;
  /** The column may be left out when there is no room, the lowest number first. */
  readonly dropOrder?: number;
  /** The column is at least this wide where the table has room. */
  readonly minWidth?: number;
}

export interface SizedColumn extends Column {
  /** The place of its cells in a row. */
  readonly index: number;
  /** Numbers are aligned to the right and never wrapped. */
  readonly numbers: boolean;
  readonly width: number;
}

type Rows = readonly (readonly string[])[];

/** The space between two columns. */
export const gap = 2;

/** No text is readable in fewer columns. */
const minTextWidth = 12;
/** One column takes no more than this part of the table from the others. */
const maxShare = 0.4;

/** Makes columns as wide as their widest cells. */
export function measureColumns(columns: readonly Column[], rows: Rows): readonly SizedColumn[] {
  return columns.map((column, index) => {
    let width = Math.max(stringWidth(column.title), column.minWidth ?? 0);
    let numbers = false;
    let texts = false;
    for (const row of rows) {
      const cell = row[index] ?? "";
      width = Math.max(width, stringWidth(cell));
      if (/^[\d,.]+( [KMGTP]?i?B)?$/.test(cell)) numbers = true;
      // "?" is an unknown number.
      else if (cell !== "" && cell !== "?") texts = true;
    }
    return { ...column, index, numbers: numbers && !texts, width };
  });
}

/**
 * Fits the columns into a width. It leaves out columns by their `dropOrder`, then makes the last one narrower, whose
 * text can be wrapped. A few names that are much longer than the others do not widen their column: they get a line of
 * their own.
 */
export function fitColumns(columns: readonly SizedColumn[], rows: Rows, tableWidth: number): readonly SizedColumn[] {
  if (totalWidth(columns) <= tableWidth) return columns;
  const share = Math.floor(tableWidth * maxShare);
  const limited = columns.map((column, at) => {
    if (column.numbers || column.dropOrder !== undefined || column.width <= share / 2) return column;
    if (at === columns.length - 1) return { ...column, width: Math.min(column.width, share) };
    const usual = usualWidth(column, rows);
    // When most names are too long, all long ones get a line of their own.
    const width = usual > share ? 0 : widestUpTo(column, rows, Math.min(share, 2 * usual));
    return { ...column, width: Math.max(width, stringWidth(column.title)) };
  });
  const droppable = limited
    .filter(({ dropOrder }) => dropOrder !== undefined)
    .sort((a, b) => (a.dropOrder ?? 0) - (b.dropOrder ?? 0));
  let shown = limited;
  for (const dropped of droppable) {
    if (totalWidth(shown) <= tableWidth) break;
    shown = shown.filter((column) => column !== dropped);
  }
  const names = shown.slice(0, -1);
  const last = shown.slice(-1).map((column) => {
    const left = tableWidth - totalWidth(names) - gap;
    const needed = columns[column.index]?.width ?? 0;
    return column.numbers ? column : { ...column, width: Math.min(needed, Math.max(minTextWidth, left)) };
  });
  // Longer names may use what the last column leaves.
  const rest = tableWidth - totalWidth([...names, ...last]);
  const widened = names.map((column) => {
    return rest > 0 && !column.numbers ? { ...column, width: widestUpTo(column, rows, column.width + rest) } : column;
  });
  return totalWidth([...widened, ...last]) <= tableWidth ? [...widened, ...last] : [...names, ...last];
}

const totalWidth = (columns: readonly SizedColumn[]): number =>
  columns.reduce((sum, { width }) => sum + width + gap, -gap);

/** The width that three of four cells fit into. */
function usualWidth({ title, index }: SizedColumn, rows: Rows): number {
  const widths = rows.map((row) => stringWidth(row[index] ?? "")).sort((a, b) => a - b);
  return Math.max(stringWidth(title), widths[Math.floor((widths.length - 1) * 0.75)] ?? 0);
}

/** The width of the widest cell that is no wider than `limit`. */
function widestUpTo({ title, index }: SizedColumn, rows: Rows, limit: number): number {
  let width = stringWidth(title);
  for (const row of rows) {
    const own = stringWidth(row[index] ?? "");
    if (own > width && own <= limit) width = own;
  }
  return width;
}
