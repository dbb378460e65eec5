/** Counts messages that were restored without some of their headers, by header name. */
export class RemovedHeaders {
  readonly #messages = new Map<string, number>();

  add(names: readonly string[]): void {
    for (const name of new Set(names)) this.#messages.set(name, (this.#messages.get(name) ?? 0) + 1);
  }

  /** One sentence for each removed header. */
  notes(): string[] {
    return [...this.#messages].map(
      ([name, messages]) =>
        `${messages} ${messages === 1 ? "message" : "messages"} restored without the header ${name}, ` +
        "because the server would act on it again",
    );
  }
}
