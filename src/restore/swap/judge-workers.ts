import { countText } from "../../text/text.ts";
import { consumerNames } from "../plan/consumer-names.ts";
import type { Fault, Findings } from "../plan/fault.ts";

/** What the server has shown of one consumer's workers during a swap. It counts pulls, and never says whose they are. */
export interface SeenWorkers {
  readonly name: string;
  /** The most pulls that waited at once when the hold began. */
  readonly pullsBefore: number;
  /** The pulls that still waited when the consumer was deleted. */
  readonly cutOff: number;
  /** Whether those had outlasted a full hold. Otherwise they may be ordinary pulls, which had no time to end. */
  readonly wasHeld: boolean;
  /** The most pulls that have waited at once since the stream is open. */
  readonly pullsAfter: number;
  /** Whether any client has pulled, listened or got a message since then. */
  readonly isActive: boolean;
}

const pullsExpected = ({ pullsBefore, cutOff }: SeenWorkers): number => Math.max(pullsBefore, cutOff);

/**
 * Whether the server shows all that it can of the workers' return. If a pull was cut off and there were several, any
 * activity may be that of another worker, so all pulls have to wait again. Pure.
 */
export const areBack = (seen: SeenWorkers): boolean =>
  seen.cutOff > 0 && pullsExpected(seen) > 1 ? seen.pullsAfter >= pullsExpected(seen) : seen.isActive;

/** Whether a worker has to be restarted. Pure. */
export const isStuck = (seen: SeenWorkers): boolean => seen.cutOff > 0 && seen.wasHeld && !areBack(seen);

/** What a result says about workers. Only a pull that was cut off is a reason to speak of a restart. Pure. */
export function judgeWorkers(all: readonly SeenWorkers[]): Findings {
  const sorted = all.toSorted((a, b) => a.name.localeCompare(b.name));
  const groups = Object.groupBy(sorted, (seen) => {
    if (isStuck(seen)) return "stuck";
    if (areBack(seen)) return seen.cutOff > 0 ? "seemBack" : "back";
    return seen.cutOff > 0 ? "doubtful" : "unseen";
  });
  const note = (some: readonly SeenWorkers[] | undefined, text: (names: string) => string): string[] =>
    some ? [text(consumerNames(some))] : [];
  return {
    faults: (groups.stuck ?? []).map(stuckFault),
    notes: [
      ...note(groups.back, (names) => `a worker is back at ${names}`),
      ...note(groups.unseen, (names) => `no worker is back yet at ${names}; check again in a minute`),
      ...note(
        groups.seemBack,
        (names) => `pulls of ${names} were cut off; a worker is back, but if there are several, check each`,
      ),
      ...note(
        groups.doubtful,
        (names) => `pulls of ${names} were cut off; restart the workers that take no messages within a minute`,
      ),
    ],
  };
}

function stuckFault({ name, cutOff, isActive }: SeenWorkers): Fault {
  const cut = `the swap cut off ${countText(cutOff, "pull")} of consumer "${name}"`;
  const why = "They can hang until their pulls time out, or for good.";
  return isActive
    ? {
        text: `${cut}, and not all workers were seen to return`,
        hint: `Restart all its workers, because the server does not say which are back. ${why}`,
      }
    : { text: `${cut}, and no worker is back`, hint: `Restart its workers. ${why}` };
}
