import type { Receipt, StreamView } from "../history.ts";

/** The jobs of one consumer that its worker has postponed, or has received during the current command. */
export class JobLedger {
  readonly #consumer: string;
  #postponed: readonly number[] = [];
  #postponedAtBackup: readonly number[] = [];
  #early: number[] = [];
  #receipts: Receipt[] = [];
  /** The server may or may not have taken the acknowledgements of these jobs. */
  readonly unconfirmed = new Set<number>();

  constructor(consumer: string) {
    this.#consumer = consumer;
  }

  get hasPostponed(): boolean {
    return this.#postponed.length > 0;
  }

  get receivedDuringCommand(): number[] {
    return this.#receipts.map(({ id }) => id);
  }

  postponed(ids: readonly number[]): void {
    this.#postponed = [...this.#postponed, ...ids];
  }

  /** Every delay outlasts its history, so any delivery of a postponed job is early. */
  received(ids: readonly number[]): void {
    this.#early.push(...this.#postponed.filter((id) => ids.includes(id)));
    this.#postponed = this.#postponed.filter((id) => !ids.includes(id));
  }

  addReceipt(receipt: Receipt): void {
    this.#receipts.push(receipt);
    if (!receipt.isConfirmed) this.unconfirmed.add(receipt.id);
  }

  backedUp(): void {
    this.#postponedAtBackup = this.#postponed;
  }

  /** A delay ends with its message or its consumer, so a job that an undo restores may run at once. */
  observe(view: StreamView | undefined): void {
    const inFlight = view?.consumers[this.#consumer]?.inFlight ?? [];
    this.#postponed = this.#postponed.filter((id) => inFlight.includes(id));
  }

  /** Takes the reads around a command. Returns the jobs that the worker has certainly finished during it. */
  observeCommand(before: StreamView | undefined, view: StreamView | undefined, mayComeEarly: boolean): number[] {
    if (!before) {
      // A missing stream returns with the delays of its backup.
      this.#postponed = this.#postponedAtBackup;
      this.observe(view);
    }
    if (mayComeEarly) this.#postponed = [];
    // A consumer that was rewound delivers its postponed jobs like new ones.
    this.received([...this.receivedDuringCommand, ...(view?.consumers[this.#consumer]?.backlog ?? [])]);
    return this.#receipts.splice(0).flatMap(({ id, isConfirmed }) => (isConfirmed ? id : []));
  }

  /** Returns each early job once. */
  takeEarly(): number[] {
    return this.#early.splice(0);
  }
}
