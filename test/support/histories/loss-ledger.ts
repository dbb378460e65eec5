/** A message of the application. Restores may change its sequence and time, so its payload identifies it. */
export interface Published {
  /** Counts from 1, in the order of publishing. */
  readonly id: number;
  readonly subject: string;
  /** What it takes of `max_bytes`. */
  readonly bytes: number;
  /** In ms. */
  readonly at: number;
}

/** What the server has after a step. A stream that is gone has no messages and no limits. */
export interface OnServer {
  /** In the order of the stream. A key's delete marker has no id. */
  readonly messages: readonly { readonly id: number | undefined; readonly subject: string }[];
  /** As in a stream's configuration, where only values above 0 are limits. */
  readonly limits: { readonly max_msgs?: number; readonly max_bytes?: number; readonly max_age?: number };
  /** In ms. */
  readonly at: number;
}

/** Why a message is not on the server. Nothing excuses one that is `lost`. */
export type Absence = "removed" | "given-up" | "lost";

/** A loss that Relight reports, and what a restore of its backup gave. */
export interface OpenLoss {
  /** The time of the backup. */
  readonly backup: string;
  readonly restored: ReadonlySet<number>;
}

/** Where each published message is, from the steps of a history and reads of the server. It knows nothing of Relight. */
export class LossLedger {
  readonly #isBucket: boolean;
  readonly #published = new Map<number, Published>();
  readonly #absent = new Map<number, Absence>();
  /** The messages of each backup. */
  readonly #backups: ReadonlySet<number>[] = [];
  #server: OnServer = { messages: [], limits: {}, at: 0 };

  constructor(kind: "plain" | "bucket") {
    this.#isBucket = kind === "bucket";
  }

  /** The messages on the server, in the order of the stream. */
  get present(): readonly number[] {
    return this.#server.messages.flatMap(({ id }) => id ?? []);
  }

  /** The same without older revisions, which are values of keys that the application has written again. */
  get current(): readonly number[] {
    if (!this.#isBucket) return this.present;
    return [...new Map(this.#server.messages.map(({ subject, id }) => [subject, id])).values()].flatMap(
      (id) => id ?? [],
    );
  }

  /** The messages that a backup once had, and whose absence nothing excuses. */
  get missing(): readonly number[] {
    return [...this.#absent]
      .flatMap(([id, why]) => (why === "lost" && this.#backups.some((backup) => backup.has(id)) ? id : []))
      .sort((a, b) => a - b);
  }

  /** The application has published a message, or without one has deleted a key. */
  wrote(subject: string, message?: Published): void {
    if (message) this.#published.set(message.id, message);
    if (this.#isBucket) this.#excuse("removed", (id) => this.#published.get(id)?.subject === subject);
  }

  /** Takes a read of the server. `why` is the fate of the messages that have gone since the last read. */
  saw(server: OnServer, why: Absence): void {
    const current = new Set(this.current);
    // A restore of an earlier time can bring back a value that the application had overwritten, and an undo the later one.
    const isOverwritten = (id: number): boolean =>
      this.#isBucket &&
      server.messages.some((one) => (one.id ?? 0) > id && one.subject === this.#published.get(id)?.subject);
    for (const id of this.present) this.#absent.set(id, current.has(id) && !isOverwritten(id) ? why : "removed");
    this.#server = server;
    for (const id of this.present) this.#absent.delete(id);
    this.#applyLimits();
  }

  /** A backup has what the server had at the last read. Returns its number. */
  backedUp(): number {
    return this.#backups.push(new Set(this.present)) - 1;
  }

  /** A person has chosen this backup, and so has given up what only later ones have. */
  chose(backup: number): void {
    const [chosen, ...later] = this.#backups.slice(backup);
    this.#excuse("given-up", (id) => !chosen?.has(id) && later.some((one) => one.has(id)));
  }

  released(): void {
    this.#excuse("given-up", () => true);
  }

  /** A person has asked for messages that a limit had removed. */
  wantedBack(ids: readonly number[]): void {
    for (const id of ids) if (this.#absent.has(id)) this.#absent.set(id, "lost");
    this.#applyLimits();
  }

  /** Excuses the missing messages that the stream would remove if they came back. */
  #applyLimits(): void {
    const { limits, at } = this.#server;
    const exceeds = (value: number, limit = 0): boolean => limit > 0 && value > limit;
    const newestFirst = [...this.present, ...this.missing].sort((a, b) => b - a);
    const beyond = new Set<number>();
    let bytes = 0;
    for (const [index, id] of newestFirst.entries()) {
      const message = this.#published.get(id) as Published;
      bytes += message.bytes;
      const isTooOld = exceeds((at - message.at) * 1e6, limits.max_age);
      if (isTooOld || exceeds(index + 1, limits.max_msgs) || exceeds(bytes, limits.max_bytes)) beyond.add(id);
    }
    this.#excuse("removed", (id) => beyond.has(id));
  }

  #excuse(why: Absence, applies: (id: number) => boolean): void {
    for (const [id, was] of this.#absent) if (was === "lost" && applies(id)) this.#absent.set(id, why);
  }
}

export interface LossEvidence {
  /** See `LossLedger.missing`. */
  readonly missing: readonly number[];
  readonly open: readonly OpenLoss[];
  /** Set unless the last accident is still to be repaired: the backups of older losses. Only those may be open. */
  readonly mayStayOpen?: readonly string[] | undefined;
}

/** Says which messages Relight has dropped in silence, and which losses it should have ended. Pure. */
export function judgeLosses({ missing, open, mayStayOpen }: LossEvidence): readonly string[] {
  const dropped = missing.filter((id) => !open.some(({ restored }) => restored.has(id)));
  const listed = `${dropped.slice(0, 8).join(" ")}${dropped.length > 8 ? " ..." : ""}`;
  const why = open.length === 0 ? "no loss is open" : "no open loss restores them";
  const stale = open.filter(({ backup }) => mayStayOpen && !mayStayOpen.includes(backup));
  return [
    ...(dropped.length > 0
      ? [`messages that a backup had are missing, and ${why} (${dropped.length}): ${listed}`]
      : []),
    ...stale.map(({ backup, restored }) => {
      const left = missing.filter((id) => restored.has(id)).length;
      return left === 0
        ? `false alarm: the loss after ${backup} is open, and none of its messages is missing`
        : `the loss after ${backup} should be over, but ${left} of its messages are missing`;
    }),
  ];
}
