import type { ServerResponse } from "node:http";
import { beginEvents } from "./respond.ts";

/** Proxies close a connection on which nothing happens. */
const aliveMs = 20_000;

/** Server-sent events for everybody who listens. */
export class EventHub implements Disposable {
  readonly #listeners = new Set<ServerResponse>();
  #alive: NodeJS.Timeout | undefined;

  get isHeard(): boolean {
    return this.#listeners.size > 0;
  }

  add(response: ServerResponse): void {
    beginEvents(response);
    this.#listeners.add(response);
    response.once("close", () => this.#listeners.delete(response));
    this.#alive ??= setInterval(() => this.#write(":\n\n"), aliveMs).unref();
  }

  send(name: string, content: unknown): void {
    this.#write(`event: ${name}\ndata: ${JSON.stringify(content)}\n\n`);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#alive);
    for (const listener of this.#listeners) listener.end();
  }

  #write(text: string): void {
    for (const listener of this.#listeners) listener.write(text);
  }
}
