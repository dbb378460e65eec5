import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { countText } from "../../text/text.ts";
import { paint } from "./print-text.ts";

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

  /** What a drill found of one stream. */
  comparison({ stream, messages, consumers, differences, notes }: StreamComparison): void {
    const name = stream.padEnd(8);
    const same = notes.length === 0 ? "identical" : "identical except as noted";
    const found =
      differences.length === 0
        ? [`  ✓ ${name}  ${countText(messages, "message")}, ${countText(consumers, "consumer")}: ${same}`]
        : [`  ✗ ${name}  ${this.bold("differs")}`, ...differences.map((text) => `      ${text}`)];
    for (const line of [...found, ...notes.map((text) => `      ${text}`)]) this.line(line);
  }
}
