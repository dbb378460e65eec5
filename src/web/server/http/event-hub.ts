import type { ServerResponse } from "node:http";
import { type Context, clockOf } from "../../../system/context.ts";
import { beginEvents } from "./respond.ts";

/** The heartbeat shows browsers that the process is alive, and keeps proxies from closing an idle connection. */
const heartbeatMs = 5_000;

/** Server-sent events for everybody who listens. */
export class EventHub implements Disposable {
  /** Each with the question whether it may still listen. */
  readonly #listeners = new Map<ServerResponse, () => boolean>();
  readonly #context: Context;
  #stopBeats: (() => void) | undefined;

  constructor(context: Context = {}) {
    this.#context = context;
  }

  get isHeard(): boolean {
    return this.#listeners.size > 0;
  }

  add(response: ServerResponse, isAdmitted = (): boolean => true): void {
    beginEvents(response);
    this.#listeners.set(response, isAdmitted);
    response.once("close", () => this.#listeners.delete(response));
    this.#stopBeats ??= clockOf(this.#context).every(heartbeatMs, () => this.send("heartbeat", {}));
  }

  send(name: string, content: unknown): void {
    this.#write(`event: ${name}\ndata: ${JSON.stringify(content)}\n\n`);
  }

  [Symbol.dispose](): void {
    this.#stopBeats?.();
    for (const listener of this.#listeners.keys()) listener.end();
    // They close later, and an event until then would end the process.
    this.#listeners.clear();
  }

  #write(text: string): void {
    for (const [listener, isAdmitted] of this.#listeners) {
      if (isAdmitted()) listener.write(text);
      else this.#listeners.delete(listener.end());
    }
  }
}
