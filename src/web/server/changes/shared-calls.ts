interface Call<Result> {
  readonly result: Promise<Result>;
  readonly controller: AbortController;
  callers: number;
}

/** Single-flight: concurrent callers with the same key share one call, which is cancelled when the last has left. */
export class SharedCalls<Result> {
  readonly #calls = new Map<string, Call<Result>>();

  /** Throws what `work` throws. */
  async run(key: string, signal: AbortSignal, work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    signal.throwIfAborted();
    const running = this.#calls.get(key);
    const call = running && !running.controller.signal.aborted ? running : this.#start(key, work);
    call.callers++;
    const leave = (): void => {
      if (--call.callers === 0) call.controller.abort(signal.reason);
    };
    signal.addEventListener("abort", leave);
    try {
      return await call.result;
    } finally {
      signal.removeEventListener("abort", leave);
      if (this.#calls.get(key) === call) this.#calls.delete(key);
    }
  }

  #start(key: string, work: (signal: AbortSignal) => Promise<Result>): Call<Result> {
    const controller = new AbortController();
    const call = { result: work(controller.signal), controller, callers: 0 };
    this.#calls.set(key, call);
    return call;
  }
}
