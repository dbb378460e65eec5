import type { WatchedThing } from "../cluster/watch/watched-things.ts";
import type { Alarm } from "../maintenance/overview/alarm.ts";

/** A restart or an election takes less time than this, and raises no alarm. */
const passingMs = 60_000;

type Thing = Pick<WatchedThing, "subject" | "name" | "light" | "reason">;

const idOf = ({ subject, name }: Thing): string => `cluster ${subject} ${name}`;

/** Turns looks at a cluster into alarms. Times are those of `performance.now()`. */
export class ClusterAlarms {
  #red: ReadonlyMap<string, { readonly thing: Thing; readonly since: number }> = new Map();
  #unknown: ReadonlySet<string> = new Set();
  #isSeen = false;

  see(things: readonly Thing[], now = performance.now()): void {
    const red = things.filter(({ light }) => light === "red");
    this.#red = new Map(red.map((thing) => [idOf(thing), this.#red.get(idOf(thing)) ?? { thing, since: now }]));
    this.#unknown = new Set(things.filter(({ light }) => light === "unknown").map(idOf));
    this.#isSeen = true;
  }

  loseSight(reason: string, now = performance.now()): void {
    this.see([{ subject: "meta", name: "unseen", light: "red", reason: `it cannot be seen: ${reason}` }], now);
    this.#isSeen = false;
  }

  /** An alarm in `raised`, which another agent may have raised, ends only when a probe shows that its cause is gone. */
  open(raised: readonly Alarm[], now = performance.now()): readonly Alarm[] {
    const kept = raised.filter(({ id }) => !this.#isSeen || this.#red.has(id) || this.#unknown.has(id));
    const known = new Set(kept.map(({ id }) => id));
    const added = [...this.#red]
      .filter(([id, { since }]) => !known.has(id) && now - since >= passingMs)
      .map(
        ([id, { thing }]): Alarm => ({
          ...{ id, kind: "cluster", account: null, stream: null, until: null },
          text: `${thing.subject === "meta" ? "the cluster" : `${thing.subject} ${thing.name}`}: ${thing.reason}`,
          cure: "See what can be done with: relight cluster plan",
        }),
      );
    return [...kept, ...added];
  }
}
