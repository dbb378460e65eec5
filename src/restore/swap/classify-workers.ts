import { countText } from "../../text/text.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import type { Fault, Findings } from "../plan/fault.ts";
import { type CodedRemark, type Remark, remarkText, withRemarkCodes } from "../plan/remarks.ts";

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

function resumedNote(back: readonly SeenWorkers[]): CodedRemark {
  const detail = formatConsumerNames(back);
  return { code: "workers-resumed", text: `a client resumed reading from ${detail}`, detail, isDetail: true };
}

function notResumedNote(unseen: readonly SeenWorkers[]): CodedRemark {
  const detail = formatConsumerNames(unseen);
  const text = `no client of ${detail} has resumed yet; check again in a minute`;
  return { code: "workers-not-resumed", text, detail, consumers: unseen.map(({ name }) => name) };
}

/** Whether a note asks nothing new of the operator, who has seen `shownRemarks` in the plan. Pure. */
export function isRoutineNote(note: Remark, shownRemarks: readonly CodedRemark[]): boolean {
  if (typeof note === "string") return false;
  if (note.code !== "workers-not-resumed") return note.isDetail === true;
  const warned = new Set(shownRemarks.find(({ code }) => code === "stalled-workers")?.consumers);
  return new Set(note.consumers).isSubsetOf(warned);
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
  const remarks = [
    ...(groups.back ? [resumedNote(groups.back)] : []),
    ...(groups.unseen ? [notResumedNote(groups.unseen)] : []),
  ];
  const findings = {
    faults: (groups.stuck ?? []).map(stuckFault),
    notes: [
      ...remarks.map(remarkText),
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
  return withRemarkCodes(findings, remarks);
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
