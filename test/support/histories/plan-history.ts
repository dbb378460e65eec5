import { versionAtLeast } from "../stream-info.ts";
import { Dice } from "../trials/dice.ts";
import type { Backup, Change, History, Kind, Route, Setting, Step } from "./history.ts";

export const historyVersions: readonly string[] = ["2.15", "2.10", "2.14", "2.11", "2.12"];

/** What replaces the choices that a history's number and seed make. */
interface HistoryOptions {
  readonly version?: string | undefined;
  readonly servers?: 1 | 3 | undefined;
  /** Default: true. Without the `nats` CLI, Relight does its restores. */
  readonly natsCli?: boolean | undefined;
}

const configs: Readonly<Record<Kind, readonly History["config"][]>> = {
  plain: [{}, {}, { max_msgs: 150 }, { max_bytes: 600_000 }, { max_msgs_per_subject: 12 }, { compression: "s2" }],
  bucket: [{}, {}, { max_msgs_per_subject: 3 }],
  objects: [{}],
  queue: [{}],
  batches: [{}],
};

/** Of 25 numbers in a row, 10 are on clusters, and each version has 5. Pure. */
function planSetting(number: number, options: HistoryOptions): Setting {
  return {
    version: options.version ?? (historyVersions[(number - 1) % historyVersions.length] as string),
    servers: options.servers ?? ([1, 3, 1, 3, 1] as const)[Math.floor((number - 1) / historyVersions.length) % 5] ?? 1,
  };
}

/** Makes the history with this number, from 1. Pure. */
export function planHistory(seed: number, number: number, options: HistoryOptions = {}): History {
  const dice = new Dice(`history ${seed} ${number}`);
  const setting = planSetting(number, options);
  const kinds: Kind[] = ["plain", "plain", "bucket", "bucket", "bucket", "objects", "objects", "queue"];
  if (versionAtLeast(`${setting.version}.0`, "2.12.0")) kinds.push("batches", "batches");
  const kind = dice.pick(kinds);
  const inMemory = dice.chance(10);
  const picked = dice.pick(configs[kind]);
  // 2.10 destroys a compressed block when it erases a message. It can then deliver neither the block nor a snapshot.
  const isDestroyed = "compression" in picked && !versionAtLeast(`${setting.version}.0`, "2.11.0");
  const config = { ...(isDestroyed ? {} : picked), ...(inMemory && { storage: "memory" }) };
  // A backup reads a small last segment again, which would hide most faults in streams of a few kilobytes.
  const largest = dice.pick([500, 5_000, 5_000, 8_000]);
  const sizes = [dice.chance(65) ? largest : 24, largest] as const;
  const plot = new Plot(dice, setting, kind, { onDisk: !inMemory, natsCli: options.natsCli ?? true });
  return { seed, number, setting, kind, config, sizes, steps: plot.steps() };
}

/** Strings episodes together. Steps that are drawn one by one would hardly ever line up to fool a backup. */
class Plot {
  readonly #dice: Dice;
  readonly #kind: Kind;
  readonly #clustered: boolean;
  readonly #onDisk: boolean;
  readonly #routes: readonly Route[];

  constructor(dice: Dice, { servers }: Setting, kind: Kind, has: { onDisk: boolean; natsCli: boolean }) {
    this.#dice = dice;
    this.#kind = kind;
    this.#clustered = servers > 1;
    this.#onDisk = has.onDisk;
    const disk: readonly Route[] = servers === 1 && has.onDisk ? ["disk", "disk"] : [];
    // Servers before 2.15 make no snapshot of a stream in memory.
    this.#routes = ["relight", has.natsCli && has.onDisk ? "nats" : "relight", ...disk];
  }

  steps(): readonly Step[] {
    const episodes = [
      () => this.#ordinary(),
      () => this.#busy(),
      () => this.#busy(),
      () => this.#rollback(),
      () => this.#rollback(),
      () => this.#rollback(),
      () => (this.#clustered ? this.#lostReplica() : this.#crash()),
      () => (this.#clustered ? this.#lostReplica() : this.#rollback()),
    ];
    const first = this.#write(60, 200);
    return [first, ...this.#dice.some(episodes, 3).flatMap((episode) => episode())];
  }

  #ordinary(): readonly Step[] {
    const again: readonly Step[] = this.#dice.chance(25) ? [this.#backup(), { do: "create-again" }] : [];
    const link = this.#dice.pick([{}, { link: "slow" }, { link: "cut" }] as const);
    return [...again, ...this.#changes(), this.#backup(link), ...this.#changes(), this.#backup()];
  }

  /** The second backup shows whether the first one left something behind that later ones build on. */
  #busy(): readonly Step[] {
    const link = this.#dice.pick([{}, { link: "slow" }, { link: "slow" }] as const);
    const steps = [...this.#changes(), this.#backup({ busy: true, ...link }), this.#backup()];
    const grows = this.#kind !== "bucket" && this.#kind !== "objects";
    return grows ? [...steps, { do: "purge", what: "oldest", dice: this.#seed() }] : steps;
  }

  /** The stream goes back behind its last backup, and then gets other messages under the same sequences. */
  #rollback(): readonly Step[] {
    const dice = this.#dice;
    const by = dice.pick(this.#routes);
    const onlyDeletes = dice.chance(30);
    const undone = onlyDeletes ? [this.#delete("any")] : [this.#write(20, 120), ...this.#changes().slice(1)];
    const similar = undone.map((change) => ({ ...change, dice: this.#seed() }));
    const instead = onlyDeletes ? similar : dice.pick([undone, undone, undone, similar, this.#changes(), []]);
    // The last messages are what a backup would most likely recognise the stream by.
    const cover = (): Change =>
      this.#kind === "bucket" ? { do: "heartbeat", count: dice.between(5, 20), dice: 0 } : this.#delete("newest");
    const covered = !onlyDeletes && dice.chance(65);
    return [
      { do: "save", by },
      ...undone,
      ...(covered && this.#kind === "bucket" && dice.chance(50) ? [cover()] : []),
      this.#backup(),
      { do: "go-back", by },
      ...instead,
      ...(covered ? [cover()] : []),
      ...(covered && dice.chance(50) ? [this.#write(1, 10)] : []),
      this.#backup(dice.chance(15) ? { busy: true } : {}),
    ];
  }

  #crash(): readonly Step[] {
    if (!this.#onDisk) return this.#ordinary();
    const lost = this.#dice.pick([{}, { loses: "tail" }, { loses: "tail" }, { loses: "index" }] as const);
    const changes = this.#changes();
    return [...changes, this.#backup(), { do: "kill", ...lost }, ...this.#dice.pick([changes, []]), this.#backup()];
  }

  /** Chance decides which replica a consumer lands on, so several backups read the whole stream. */
  #lostReplica(): readonly Step[] {
    const dice = this.#dice;
    const several = (): Backup[] => [false, true, true].map((fresh) => this.#backup({ busy: dice.chance(70), fresh }));
    if (this.#onDisk && dice.chance(50)) {
      const loses = dice.pick(["block", "block", "block", "tail"] as const);
      return [this.#write(150, 250), { do: "kill", role: "follower", loses }, ...several()];
    }
    const meanwhile = [this.#write(150, 250), ...this.#changes()];
    const whileDown = dice.chance(30) ? [{ ...this.#backup(), via: "n1" }] : [];
    const role = dice.pick(["leader", "follower", "follower"] as const);
    // The server that has just started may not know the stream yet.
    const lagging = several().map((backup) => ({ ...backup, via: dice.pick(["n1", "n2"]) }));
    return [{ do: "kill", role, meanwhile: [...meanwhile, ...whileDown], lagging }, this.#backup()];
  }

  /** A write, and up to three other changes. */
  #changes(): readonly Change[] {
    const dice = this.#dice;
    const other = (): Change => {
      if (this.#kind === "queue" && dice.chance(60)) {
        return { do: "acknowledge", count: dice.between(1, 40), dice: this.#seed() };
      }
      if (dice.chance(65)) return this.#delete(dice.pick(["any", "any", "newest"]));
      return { do: "purge", what: dice.pick(["subject", "subject", "subject", "oldest", "all"]), dice: this.#seed() };
    };
    return [this.#write(1, 60), ...Array.from({ length: dice.between(0, 3) }, other)];
  }

  #write(fewest: number, most: number): Change {
    return { do: "write", count: this.#dice.between(fewest, most), dice: this.#seed() };
  }

  #delete(which: "any" | "newest"): Change {
    const count = which === "any" ? this.#dice.pick([1, 1, 3]) : this.#dice.pick([1, 5, 9]);
    return { do: this.#dice.pick(["delete", "erase"]), which, count, dice: this.#seed() };
  }

  #backup(how: Omit<Backup, "do"> = {}): Backup {
    return { do: "backup", ...how, ...(this.#clustered && { via: this.#dice.pick(["n1", "n2", "n3"]) }) };
  }

  #seed(): number {
    return this.#dice.between(1, 1e9);
  }
}
