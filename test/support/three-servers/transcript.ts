import { appendFileSync, writeFileSync } from "node:fs";

/** Everything that happens during one failure, written to a file as it happens. */
export class Transcript {
  readonly path: string;
  /** What Relight has told the operator: alarms, and the output of commands. */
  readonly told: string[] = [];

  constructor(path: string) {
    this.path = path;
    writeFileSync(path, "");
  }

  /** The time is in UTC, like the times that Relight prints. */
  note(heading: string, text = ""): void {
    const body = text === "" ? "" : `${text.trimEnd().replace(/^/gm, "         | ")}\n`;
    appendFileSync(this.path, `${new Date().toISOString().slice(11, 19)} ${heading}\n${body}`);
  }

  tell(heading: string, text: string): void {
    this.told.push(text);
    this.note(heading, text);
  }
}
