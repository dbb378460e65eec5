import { Flag } from "../hints/flag.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";
import type { Clock } from "../system/clock.ts";
import { type Context, clockOf } from "../system/context.ts";
import type { AlarmedThing } from "./emptied-servers.ts";

/** A restart or an election takes less time than this, and raises no alarm. */
const passingMs = 60_000;

const idOf = ({ subject, name }: AlarmedThing): string => `cluster ${subject} ${name}`;

/** Turns probes of a cluster into alarms. Times are those of `clock.monotonic()`. */
export class ClusterAlarms {
  #red: ReadonlyMap<string, { readonly thing: AlarmedThing; readonly since: number }> = new Map();
  #unknown: ReadonlySet<string> = new Set();
  #isSeen = false;
  readonly #clock: Clock;
  readonly #typed: readonly string[];

  /** `typed`: the flags that lead `relight cluster` to this cluster and its backups. */
  constructor(typed: readonly string[] = [], context: Context = {}) {
    this.#clock = clockOf(context);
    this.#typed = typed;
  }

  see(things: readonly AlarmedThing[], now = this.#clock.monotonic()): void {
    const red = things.filter(({ light }) => light === "red");
    this.#red = new Map(red.map((thing) => [idOf(thing), this.#red.get(idOf(thing)) ?? { thing, since: now }]));
    this.#unknown = new Set(things.filter(({ light }) => light === "unknown").map(idOf));
    this.#isSeen = true;
  }

  loseSight(reason: string, now = this.#clock.monotonic()): void {
    this.see([{ subject: "meta", name: "unseen", light: "red", reason: `it cannot be seen: ${reason}` }], now);
    this.#isSeen = false;
  }

  /** An alarm in `raised`, which another agent may have raised, ends only when a probe shows that its cause is gone. */
  open(raised: readonly Alarm[], now = this.#clock.monotonic()): readonly Alarm[] {
    const kept = raised.filter(({ id }) => !this.#isSeen || this.#red.has(id) || this.#unknown.has(id));
    const known = new Set(kept.map(({ id }) => id));
    const added = [...this.#red]
      // Lost messages do not come back by themselves.
      .filter(([id, { thing, since }]) => !known.has(id) && (thing.subject === "disk" || now - since >= passingMs))
      .map(
        ([id, { thing, since }]): Alarm => ({
          id,
          kind: "cluster",
          account: null,
          stream: null,
          until: null,
          since: new Date(this.#clock.now() - (now - since)).toISOString(),
          ...wordsOf(thing, this.#typed),
        }),
      );
    return [...kept, ...added];
  }
}

function wordsOf({ subject, name, reason }: AlarmedThing, typed: readonly string[]): Pick<Alarm, "text" | "hint"> {
  if (subject === "disk") {
    const apply = shellCommand`relight cluster apply --if-exists merge --yes ${{ typed }}`;
    const withoutBackup = `A stream without a backup needs ${Flag.accept} on the agent's host.`;
    return {
      text: `server ${name}: ${reason}`,
      hint: `${withoutBackup} Bring the others back, and keep the newer messages, with: ${apply}`,
    };
  }
  return {
    text: `${subject === "meta" ? "the cluster" : `${subject} ${name}`}: ${reason}`,
    hint: `See what can be done with: ${shellCommand`relight cluster plan ${{ typed }}`}`,
  };
}
