/** A line of a plan. A plain string is good news or neutral. A line may continue after line breaks. */
export type PlanLine = string | Caution;

/** What the operator should weigh before confirming: downtime, duplicates, or data that will not be restored. */
interface Caution {
  readonly text: string;
  /** What a terminal prints before the text. */
  readonly label?: string;
}

export const caution = (text: string, applies = true): PlanLine => (applies ? { text } : text);

export const warning = (text: string): PlanLine => ({ text, label: "warning: " });

export const lineText = (line: PlanLine): string => (typeof line === "string" ? line : (line.label ?? "") + line.text);

/** The first line is the heading, and the others are indented below it. */
export const block = (lines: readonly PlanLine[]): string =>
  `${lines.map(lineText).join("\n").replaceAll("\n", "\n  ")}\n`;
