import type { Dice } from "../trials/dice.ts";

/** The second part of a history: a new stream loses messages, and an operator deals with that. It is plain data. */
export interface Losses {
  readonly kind: "plain" | "bucket";
  /** How many values a bucket keeps of each key. */
  readonly revisions: number;
  /** Each has at most one accident. The first may leave a loss open, which the second must not end in silence. */
  readonly episodes: readonly (readonly LossStep[])[];
}

export type Accident = "delete" | "disk" | "purge" | "purge-group";

/** Subjects and keys are in four groups. A `part` is one of them. */
export interface Recovery {
  readonly do: "restore" | "replace" | "merge" | "undo";
  readonly part?: "subject" | "key";
  /** A backup by its `name`. Default: `latest`. */
  readonly from?: string;
  /** `from` is given as a time, and not as a snapshot. */
  readonly byTime?: boolean;
  /** The undo is for the messages that the last `limit` has removed. */
  readonly ofLimit?: boolean;
}

export type LossStep =
  | Recovery
  | { readonly do: "write"; readonly count: number }
  | { readonly do: "defaults"; readonly keys: "some" | "all" }
  /** Replaces the limits. Without a value, the stream has none. */
  | { readonly do: "limit"; readonly max_msgs?: number; readonly max_bytes?: number; readonly max_age?: number }
  | { readonly do: "backup"; readonly name?: string }
  | { readonly do: "accident"; readonly what: Accident }
  | { readonly do: "restore-as"; readonly from: string }
  | { readonly do: "create" | "delete-one" | "release" | "retention" };

const backup: LossStep = { do: "backup" };
const retention: LossStep = { do: "retention" };
const noLimit: LossStep = { do: "limit" };

/** Pure. */
export function planLosses(dice: Dice, servers: number): Losses {
  const kind = dice.pick(["plain", "bucket"] as const);
  const plot = new LossPlot(dice, kind, servers === 1);
  const first = plot.episode();
  const second = plot.episode();
  const episodes = [first, second.at(-1) === retention ? second : [...second, retention]];
  return { kind, revisions: dice.pick([1, 1, 3]), episodes };
}

class LossPlot {
  readonly #dice: Dice;
  readonly #isBucket: boolean;
  /** A cluster repairs one lost disk by itself. */
  readonly #removals: readonly Accident[];

  constructor(dice: Dice, kind: Losses["kind"], isSingle: boolean) {
    this.#dice = dice;
    this.#isBucket = kind === "bucket";
    this.#removals = isSingle ? ["delete", "disk"] : ["delete"];
  }

  episode(): readonly LossStep[] {
    const episodes = [
      () => this.#gone(),
      () => this.#gone(),
      () => this.#gone(),
      () => this.#inUse(),
      () => this.#inUse(),
      () => this.#inUse(),
      () => this.#earlier(),
      () => this.#loweredLimit(),
    ];
    return this.#dice.pick(episodes)();
  }

  /** The stream is gone, and is still missing when the operator acts. */
  #gone(): readonly LossStep[] {
    const dice = this.#dice;
    const seen = this.#maybe(50, backup);
    const from = seen.length > 0 ? { from: "last" } : {};
    const recovery = dice.pick<Recovery>([
      { do: "restore", part: "subject", ...from },
      { do: "restore", part: "subject", ...from },
      this.#isBucket ? { do: "undo", part: "key" } : { do: "merge", part: "subject" },
      dice.pick<Recovery>([{ do: "restore", ...from }, { do: "undo" }, { do: "merge" }]),
    ]);
    return [
      ...this.#ordinary(),
      { do: "accident", what: dice.pick(this.#removals) },
      ...seen,
      ...this.#maybe(25, { do: "restore-as", from: "last" }),
      ...this.#maybe(15, retention),
      recovery,
      ...this.#afterwards(recovery.part !== undefined),
    ];
  }

  /** The application goes on in a stream that was purged, or that it has created again. */
  #inUse(): readonly LossStep[] {
    const dice = this.#dice;
    // A backup cannot tell a purge of keys that is followed by as many new ones from normal operation.
    const what = dice.pick(this.#isBucket ? this.#removals : ([...this.#removals, "purge", "purge-group"] as const));
    const again = this.#removals.includes(what) ? [...this.#maybe(25, backup), { do: "create" } as const] : [];
    const goesOn: readonly LossStep[] = this.#isBucket
      ? [{ do: "defaults", keys: dice.pick(["some", "some", "all"] as const) }]
      : [...this.#maybe(again.length > 0 ? 30 : 0, this.#sizeLimit()), this.#write(1, 10)];
    const recovery = dice.pick<Recovery | undefined>([
      { do: "undo" },
      { do: "undo" },
      { do: "merge" },
      this.#isBucket ? { do: "undo", part: "key" } : { do: "merge", part: "subject" },
      { do: "replace", from: "last" },
      { do: "replace", from: "last", part: "subject" },
      undefined,
    ]);
    return [
      ...this.#ordinary(),
      { do: "accident", what },
      ...again,
      ...goesOn,
      ...this.#maybe(60, backup),
      ...this.#maybe(15, retention),
      ...(recovery ? [recovery] : []),
      ...this.#afterwards(!recovery || recovery.part !== undefined),
    ];
  }

  /** The operator goes back behind the last backup, after an accident or in a healthy stream. */
  #earlier(): readonly LossStep[] {
    const dice = this.#dice;
    const isGone = dice.chance(65);
    const accident = [{ do: "accident", what: dice.pick(this.#removals) } as const, ...this.#maybe(50, backup)];
    const part = isGone && dice.chance(35) ? ({ part: "subject" } as const) : undefined;
    return [
      this.#write(40, 80),
      { do: "backup", name: "earlier" },
      this.#write(10, 30),
      backup,
      ...(isGone ? accident : []),
      { do: isGone ? "restore" : "replace", from: "earlier", byTime: dice.chance(50), ...part },
      ...this.#afterwards(part !== undefined),
    ];
  }

  #loweredLimit(): readonly LossStep[] {
    const dice = this.#dice;
    const byAge = this.#isBucket || dice.chance(25);
    const isUndone = dice.chance(65);
    return [
      noLimit,
      this.#write(60, 80),
      backup,
      byAge ? { do: "limit", max_age: 1e9 } : this.#sizeLimit(),
      backup,
      // Messages that expire during a step would make the ledger guess.
      ...(byAge
        ? [noLimit]
        : [...this.#maybe(50, this.#write(1, 5), backup), ...this.#maybe(isUndone ? 100 : 30, noLimit)]),
      ...(isUndone ? [{ do: "undo", ofLimit: true } as const] : []),
      ...this.#afterwards(false),
    ];
  }

  /** The last writes are in no backup. */
  #ordinary(): readonly LossStep[] {
    return [
      this.#write(40, 80),
      { do: "backup", name: "last" },
      ...this.#maybe(25, { do: "delete-one" }),
      ...this.#maybe(40, this.#write(1, 5)),
    ];
  }

  #afterwards(isOpen: boolean): readonly LossStep[] {
    const dice = this.#dice;
    const goesOn = [...this.#maybe(50, this.#write(1, 5)), backup];
    if (!isOpen) return [...goesOn, ...this.#maybe(20, retention)];
    const end = dice.pick<readonly LossStep[]>([[], [], [{ do: "undo" }], [{ do: "merge" }], [{ do: "release" }]]);
    return [...goesOn, ...this.#maybe(70, retention), ...end];
  }

  /** It leaves room for 15 to 30 messages. */
  #sizeLimit(): LossStep {
    const count = this.#dice.between(15, 30);
    return this.#dice.chance(50) ? { do: "limit", max_msgs: count } : { do: "limit", max_bytes: count * 140 };
  }

  #write(fewest: number, most: number): LossStep {
    return { do: "write", count: this.#dice.between(fewest, most) };
  }

  #maybe(percent: number, ...steps: readonly LossStep[]): readonly LossStep[] {
    return this.#dice.chance(percent) ? steps : [];
  }
}
