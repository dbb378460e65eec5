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
}
