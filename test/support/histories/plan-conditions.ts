import { Dice } from "../trials/dice.ts";
import type { History } from "./history.ts";

/** What a follower has to cope with all through a history. It is plain data. */
export interface Conditions {
  readonly snapshotEveryMs: number;
  /** The time of a round trip to the server. */
  readonly linkMs: number;
  /** By how much the store's clock is ahead of the server's. */
  readonly storeClockMs: number;
  readonly isWriteOnly: boolean;
  /** Some requests to the store never get an answer. */
  readonly hangs: boolean;
  readonly refusesDeletions: boolean;
  /** The store takes nothing for this long, in each step with a writer. */
  readonly outageMs: number;
  /** So many other streams get more messages in the first outage than the follower can hold. */
  readonly crowd: number;
}

/** One history in 21 has a crowd, and the versions take turns in that. Pure. */
export function planConditions({ seed, number }: History): Conditions {
  const dice = new Dice(`conditions ${seed} ${number}`);
  const isCrowded = number % 21 === 1;
  return {
    snapshotEveryMs: isCrowded ? 3_600_000 : dice.pick([7_000, 3_600_000]),
    linkMs: dice.pick([0, 0, 0, 70, 70, isCrowded ? 0 : 200]),
    storeClockMs: dice.chance(35) ? dice.pick([-600_000, -20_000, -3_000, 3_000, 20_000]) : 0,
    isWriteOnly: dice.chance(40),
    hangs: dice.chance(25),
    refusesDeletions: dice.chance(20),
    outageMs: isCrowded || dice.chance(25) ? dice.between(2_000, 7_000) : 0,
    crowd: isCrowded ? 200 : 0,
  };
}

/** "snapshotEveryMs 7000, isWriteOnly". */
export const tellConditions = (conditions: Conditions): string =>
  Object.entries(conditions)
    .filter(([, value]) => value)
    .map(([key, value]) => (value === true ? key : `${key} ${value}`))
    .join(", ");
