import { countText } from "../../text/text.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import type { Fault, Findings } from "../plan/fault.ts";

/** What the server has shown of one consumer's workers during a swap. It counts pulls, and never says whose they are. */
export interface SeenWorkers {
  readonly name: string;
  /** The most pulls that waited at once before the deletion. A bound push subscriber counts as one. */
  readonly pullsBefore: number;
  /** Those that outlasted a full hold, and still waited when the consumer was deleted. */
  readonly cutOff: number;
  /** The most pulls that have waited at once since the stream is open. */
  readonly pullsAfter: number;
  /** Whether any client has pulled, listened or got a message since then. */
  readonly isActive: boolean;
  readonly isPaused: boolean;
}

/**
 * Whether the server shows all that it can of the workers' return. If a pull was cut off and there were several, any
 * activity may be that of another worker, so all pulls have to wait again. Pure.
 */
export const areBack = ({ cutOff, pullsBefore, pullsAfter, isActive }: SeenWorkers): boolean =>
  cutOff > 0 && pullsBefore > 1 ? pullsAfter >= pullsBefore : isActive;

/** Whether a worker has yet to show. One that polls, or was busy with a job, may be silent for any time. Pure. */
export const isAwaited = (seen: SeenWorkers): boolean => seen.pullsBefore > 0 && !seen.isPaused && !areBack(seen);

const resumedText = (names: string): string => `a client resumed reading from ${names}`;
const notResumedText = (names: string): string => `no client of ${names} has resumed yet; check again in a minute`;

/**
 * Whether a note of {@link classifyWorkers} asks nothing new of the operator. `warned`: the consumers whose stalled
 * workers the plan has already asked to restart, as `formatConsumerNames` lists them. Pure.
 */
export function isRoutineNote(note: string, warned = ""): boolean {
  if (note.startsWith(resumedText(""))) return true;
  const names = Array.from(note.matchAll(/"([^"]+)"/g), ([, name = ""]) => ({ name }));
  const areWarned = names.every(({ name }) => warned.includes(`"${name}"`));
  return note === notResumedText(warned) || (areWarned && note === notResumedText(formatConsumerNames(names)));
}

/** What a result says about workers. `isTimeUp`: healthy ones have had all the time that they need to return. Pure. */
export function classifyWorkers(all: readonly SeenWorkers[], { isTimeUp }: { readonly isTimeUp: boolean }): Findings {
  const sorted = all.toSorted((a, b) => a.name.localeCompare(b.name));
  const groups = Object.groupBy(sorted, (seen) => {
    if (isAwaited(seen)) return isTimeUp ? "stuck" : "notAwaited";
    if (areBack(seen)) return seen.cutOff > 0 ? "seemBack" : "back";
    return seen.isPaused ? "paused" : "unseen";
  });
  const note = (some: readonly SeenWorkers[] | undefined, text: (names: string) => string): string[] =>
    some ? [text(formatConsumerNames(some))] : [];
  return {
    faults: (groups.stuck ?? []).map(stuckFault),
    notes: [
      ...note(groups.back, resumedText),
      ...note(groups.unseen, notResumedText),
      ...note(groups.paused, (names) => `did not wait for clients of paused ${names}`),
      ...note(
        groups.seemBack,
        (names) => `pull requests on ${names} were interrupted; at least one client resumed, but check any others`,
      ),
      ...note(
        groups.notAwaited,
        (names) =>
          `could not confirm that clients of ${names} resumed; restart any that receive no messages within a minute`,
      ),
    ],
  };
}

function stuckFault({ name, cutOff, isActive }: SeenWorkers): Fault {
  return isActive
    ? {
        text: `rebuilding the stream interrupted ${countText(cutOff, "pull request")} on consumer "${name}", and some clients may not have resumed`,
        hint: "Restart all clients of the consumer. The server does not report which clients resumed.",
      }
    : {
        text: `no client resumed reading from consumer "${name}" within a minute`,
        hint: "Restart the consumer's clients. Some clients exit or hang when their pull requests are interrupted.",
      };
}
