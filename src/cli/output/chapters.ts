import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { countText, groupDigits } from "../../text.ts";
import { paint } from "./use-color.ts";

/** Prints lines under headings. */
export class Chapters {
  readonly #write: (text: string) => void;
  readonly #color: boolean;
  #chapter = "";

  constructor(write: (text: string) => void, color: boolean) {
    this.#write = write;
    this.#color = color;
  }

  /** Prints the heading, unless it is the last one already. */
  begin(chapter: string): void {
    if (this.#chapter === chapter) return;
    this.#chapter = chapter;
    this.line(`\n${this.bold(chapter)}`);
  }

  line(text: string): void {
    this.#write(`${text}\n`);
  }

  bold(text: string): string {
    return paint("bold", text, this.#color);
  }
}

/** What a drill found of one stream. */
export function comparisonLines(
  { stream, messages, consumers, differences, notes }: StreamComparison,
  bold: (text: string) => string,
): readonly string[] {
  const name = stream.padEnd(8);
  const same = notes.length === 0 ? "the same" : "the same, except as noted";
  const found =
    differences.length === 0
      ? [`  ✓ ${name}  ${groupDigits(messages)} messages, ${countText(consumers, "consumer")}: ${same}`]
      : [`  ✗ ${name}  ${bold("differs")}`, ...differences.map((text) => `      ${text}`)];
  return [...found, ...notes.map((text) => `      ${text}`)];
}
