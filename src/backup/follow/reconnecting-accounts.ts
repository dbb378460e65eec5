import { SharedWork } from "../../system/shared-work.ts";
import type { Connected } from "./follow-streams.ts";

type OpenAccounts = Connected & AsyncDisposable;

/** A client gives up on its server after a while. All accounts are then connected again. */
export class ReconnectingAccounts implements AsyncDisposable {
  readonly #openAll: (signal: AbortSignal) => Promise<OpenAccounts>;
  #open: OpenAccounts | undefined;
  readonly #connecting = new SharedWork<Connected>();

  constructor(openAll: (signal: AbortSignal) => Promise<OpenAccounts>) {
    this.#openAll = openAll;
  }

  connect(signal: AbortSignal): Promise<Connected> {
    return this.#connecting.run("all", signal, () => this.#connect(signal));
  }

  async #connect(signal: AbortSignal): Promise<Connected> {
    const old = this.#open;
    const isOpen = old?.sessions.every(({ api }) => !api.connection.isClosed());
    if (old && isOpen && old.unreachable.length === 0) return old;
    // The sessions must outlast the signal, for the last changes.
    const connecting = new AbortController();
    const cancel = (): void => connecting.abort(signal.reason);
    signal.addEventListener("abort", cancel);
    const fresh = await this.#openAll(connecting.signal).finally(() => signal.removeEventListener("abort", cancel));
    const [kept, dropped] = old && isOpen && fresh.sessions.length <= old.sessions.length ? [old, fresh] : [fresh, old];
    this.#open = kept;
    await dropped?.[Symbol.asyncDispose]();
    return kept;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#open?.[Symbol.asyncDispose]();
  }
}
