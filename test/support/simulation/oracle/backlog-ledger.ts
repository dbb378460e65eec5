import type { StreamSpec, StreamView } from "../history.ts";

/** What limits have removed from one stream before its consumers received it. */
export class BacklogLedger {
  readonly #spec: StreamSpec;
  /** The stream at its last backup. */
  #backup: StreamView | undefined;
  /** By consumer whose counters can be compared with that backup: the backup's messages that it has missed. */
  readonly #sinceBackup = new Map<string, number[]>();
  /** The messages that consumers have received since that backup, by consumer. */
  readonly #received = new Map<string, number[]>();
  /** By consumer: the missed messages that a warning has to cover. */
  readonly owed = new Map<string, number[]>();

  constructor(spec: StreamSpec) {
    this.#spec = spec;
  }

  /** Takes each read of the stream. `isInterrupted`: an accident or a command has changed it. */
  observe(before: StreamView | undefined, view: StreamView | undefined, isInterrupted: boolean): void {
    if (isInterrupted) this.owed.clear();
    const [backedUp, present] = [ids(this.#backup), ids(view)];
    for (const [name, missed] of this.#sinceBackup) {
      const [earlier, consumer] = [before?.consumers[name], view?.consumers[name]];
      // Redeliveries hide missed messages from the counters.
      if (isInterrupted || !earlier || consumer?.created !== earlier.created || consumer.inFlight.length > 0)
        this.#sinceBackup.delete(name);
      else missed.push(...earlier.backlog.filter((id) => backedUp.has(id) && !present.has(id)));
    }
  }

  received(consumer: string, received: readonly number[]): void {
    this.#received.set(consumer, [...(this.#received.get(consumer) ?? []), ...received]);
  }

  /** Returns by consumer the missed messages that its counters prove since the previous backup. */
  backedUp(view: StreamView | undefined): ReadonlyMap<string, readonly number[]> {
    const known = new Set([...ids(this.#backup), ...ids(view)]);
    const proven = new Map<string, number[]>();
    for (const [name, removed] of this.#sinceBackup) {
      const received = this.#received.get(name) ?? [];
      const missed = removed.filter((id) => !received.includes(id));
      // So do the deliveries of messages that no backup has seen.
      if (missed.length > 0 && received.every((id) => known.has(id))) proven.set(name, missed);
    }
    for (const [name, missed] of proven) this.owed.set(name, [...(this.owed.get(name) ?? []), ...missed]);
    this.#backup = view;
    this.#received.clear();
    this.#sinceBackup.clear();
    for (const { name, policy, isInMemory } of this.#spec.consumers)
      if (view?.consumers[name] && policy !== "last_per_subject" && !isInMemory) this.#sinceBackup.set(name, []);
    return proven;
  }
}

const ids = (view: StreamView | undefined): Set<number> => new Set(view?.messages.map(({ id }) => id));
