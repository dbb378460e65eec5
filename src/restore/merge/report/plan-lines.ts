import type { CodedRemark, Remark } from "../../plan/remarks.ts";

/** `brief` is the default of the command line. `--verbose` and the web UI get `full`. */
export type DetailLevel = "brief" | "full";

/** The order in which a terminal shows the lines of a plan or a result. */
const sections = ["action", "loss", "change", "consumers", "aftermath"] as const;

/** A line of a plan or a result. It may continue after line breaks. */
export interface Line {
  readonly text: string;
  /** What a terminal prints before the text. */
  readonly label?: string | undefined;
  /** The operator should weigh it before confirming: downtime, duplicates, or data that will not be restored. */
  readonly isCaution?: boolean | undefined;
  /** Default: `change`. */
  readonly section?: (typeof sections)[number] | undefined;
  /** Default: both levels show the line. An action or a loss may be `full` only if a `brief` line sums it up. */
  readonly level?: DetailLevel | undefined;
  /** Lets a report of several streams print the line once, although its text differs between them. */
  readonly remark?: CodedRemark | undefined;
}

/** A plain string is a neutral line that both levels show. */
export type PlanLine = string | Line;

const toLine = (line: PlanLine): Line => (typeof line === "string" ? { text: line } : line);

export const caution = (text: string, applies = true): PlanLine => (applies ? { text, isCaution: true } : text);

/** Something to do or to decide. */
export function warning(remark: Remark): Line {
  const line = { label: "warning: ", isCaution: true, section: "action" } as const;
  if (typeof remark === "string") return { ...line, text: remark };
  return { ...line, text: remark.text, remark, level: remark.isDetail ? "full" : undefined };
}

export const inSection = (section: Line["section"], lines: readonly PlanLine[]): Line[] =>
  lines.map((line) => ({ ...toLine(line), section }));

const atLevel = (level: DetailLevel, lines: readonly PlanLine[]): Line[] =>
  lines.map((line) => ({ ...toLine(line), level }));

/** Lines that only the full level shows. */
export const details = (lines: readonly PlanLine[]): Line[] => atLevel("full", lines);

/** The same lines for both levels if `matters`, and otherwise details. */
export const detailsUnless = (matters: boolean, lines: readonly PlanLine[]): readonly PlanLine[] =>
  matters ? lines : details(lines);

/** One subject in two lengths. */
export const inTwoLengths = ({ brief, full }: Readonly<Record<DetailLevel, readonly PlanLine[]>>): Line[] => [
  ...atLevel("brief", brief),
  ...atLevel("full", full),
];

/** The lines that a level shows. Pure. */
export const selectLines = (lines: readonly PlanLine[], level: DetailLevel): Line[] =>
  lines.map(toLine).filter((line) => (line.level ?? level) === level);

const rankOf = ({ section = "change" }: Line): number => sections.indexOf(section);

/** Stable, so the lines of a section keep their order. Pure. */
export const sortBySection = (lines: readonly Line[]): Line[] => lines.toSorted((a, b) => rankOf(a) - rankOf(b));

export const lineText = (line: PlanLine): string => (typeof line === "string" ? line : (line.label ?? "") + line.text);

/** The first line is the heading, and the others are indented below it. Pure. */
export function block(lines: readonly PlanLine[], level: DetailLevel = "full"): string {
  const [heading = "", ...rest] = selectLines(lines, level);
  return `${[heading, ...sortBySection(rest)].map(lineText).join("\n").replaceAll("\n", "\n  ")}\n`;
}
