import { readFileSync, writeFileSync } from "node:fs";
import type { Transcript } from "./transcript.ts";

/** An alarm as a `command` receiver gets it, with the times of its arrival and of its end. */
export interface Page {
  readonly id: string;
  readonly kind: string;
  readonly text: string;
  readonly cure: string;
  readonly beganAt: number;
  endedAt?: number;
}

/** Receives the agent's alarms through a file, to which its `command` receiver appends. */
export class Pager implements Disposable {
  /** Oldest first. */
  readonly pages: Page[] = [];
  readonly command: string;
  readonly #file: string;
  readonly #transcript: Transcript;
  readonly #timer = setInterval(() => this.#read(), 500);
  #lines = 0;

  constructor(file: string, transcript: Transcript) {
    writeFileSync(file, "");
    this.command = `cat >>'${file}'`;
    this.#file = file;
    this.#transcript = transcript;
  }

  get open(): readonly Page[] {
    return this.pages.filter(({ endedAt }) => endedAt === undefined);
  }

  #read(): void {
    for (const line of readFileSync(this.#file, "utf8").split("\n").slice(this.#lines, -1)) {
      this.#lines++;
      const { state, id, kind, text, cure } = JSON.parse(line) as Page & { readonly state: "began" | "ended" };
      const known = this.open.find((page) => page.id === id);
      if (state === "ended") {
        if (known) known.endedAt = Date.now();
        this.#transcript.note(`ALARM ENDED [${id}]`);
      } else {
        if (!known) this.pages.push({ id, kind, text, cure, beganAt: Date.now() });
        this.#transcript.tell(`ALARM ${kind} [${id}]`, `${text}\n${cure}`);
      }
    }
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
