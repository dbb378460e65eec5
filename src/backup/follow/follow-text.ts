import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { timeText } from "../../text/text.ts";
import { durationWords } from "../../time/duration.ts";
import type { FollowEvent } from "./follower-options.ts";
import type { Stall } from "./watchdog.ts";

/** What is wrong with the streams of a stall, without their names. Pure. */
export const stallText = ({ since, cause }: Stall): string =>
  `nothing was stored since ${timeText(since)}. Cause: ${cause.message}`;

/** An event as a sentence for a log. Pure. */
export function followText(event: FollowEvent): string {
  if (event.kind === "warning") return event.error.message;
  if (event.kind === "trouble" && event.stall) return `trouble with ${event.what}: ${stallText(event.stall)}`;
  if (event.kind === "recovered" && event.stall) return `following goes on for ${event.what}`;
  if (event.kind === "trouble") return `trouble with ${event.what}: ${event.error.message}`;
  if (event.kind === "recovered") return `${event.what} works again`;
  if (event.kind === "interrupted") return `${keyOf(event)} waits for a snapshot: ${event.reason}`;
  const every = (ms: number): string => `every ${durationWords(ms).replace(/^1 /, "")}`;
  const sooner = event.sizeWithinMs < event.withinMs ? ` (${every(event.sizeWithinMs)} if its size changes)` : "";
  const polled = `${keyOf(event)} is polled ${every(event.withinMs)}${sooner}`;
  if (event.by === "consumer") return `${keyOf(event)} is followed: each message is read as it comes`;
  if (event.mayGetConsumer) return `${polled} while it is quiet, and followed while it is busy`;
  return `${polled}: a message that is gone again sooner is missed`;
}
