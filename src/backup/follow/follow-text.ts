import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { timeText } from "../../text/text.ts";
import { durationWords } from "../../time/duration.ts";
import type { FollowEvent } from "./follower-options.ts";
import type { Stall } from "./watchdog.ts";

/** What is wrong with the streams of a stall, without their names. Pure. */
export const stallText = ({ since, cause }: Stall): string =>
  `no changes saved since ${timeText(since)}. Cause: ${cause.message}`;

/** An event as a sentence for a log. Pure. */
export function followText(event: FollowEvent): string {
  if (event.kind === "warning") return event.error.message;
  if (event.kind === "trouble" && event.stall)
    return `continuous backup stalled for ${event.what}: ${stallText(event.stall)}`;
  if (event.kind === "recovered" && event.stall) return `continuous backup resumed for ${event.what}`;
  if (event.kind === "trouble") return `${event.what} failed: ${event.error.message}`;
  if (event.kind === "recovered") return event.text ?? `resolved: ${event.what} is no longer failing`;
  if (event.kind === "interrupted")
    return `continuous backup of ${keyOf(event)} is paused until the next snapshot: ${event.reason}`;
  const every = (ms: number): string => `every ${durationWords(ms).replace(/^1 /, "")}`;
  const sooner =
    event.sizeWithinMs < event.withinMs ? ` (${every(event.sizeWithinMs)} if the stream size changes)` : "";
  const polled = `${keyOf(event)} is polled ${every(event.withinMs)}${sooner}`;
  if (event.by === "consumer") return `${keyOf(event)} is backed up in real time, as messages arrive`;
  if (event.mayGetConsumer) return `${polled} when idle, and backed up in real time when busy`;
  return `${polled}. Messages that are removed before the next poll are not backed up`;
}
