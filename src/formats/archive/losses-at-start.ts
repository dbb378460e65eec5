import { countText, groupDigits } from "../../text/text.ts";
import type { ArchiveProblem, ArchiveReport } from "./archive-report.ts";

/** The stream's state when its snapshot began, as far as `backup.json` has it. */
export interface StateAtStart {
  readonly lastSequence: number | undefined;
  readonly messages: number | undefined;
  readonly consumers?: number | undefined;
}

/** The content of an archive. */
type Found = Pick<ArchiveReport, "format" | "index" | "lastSequence" | "live" | "consumers" | "state" | "problems">;

/**
 * Reviews the problems of an archive with the server's answer from when its snapshot began. Messages that were live
 * then, and also in the index written at the end, did not arrive too late. Nothing else reveals a skipped block at the
 * end of the archive. A snapshot never ends before the sequence that the stream had at its start. Without an index,
 * only the count shows missing messages, or deleted ones among the others. Pure.
 */
export function problemsSinceStart(found: Found, start: StateAtStart): ArchiveProblem[] {
  const { format, lastSequence, problems } = found;
  const { lastSequence: lastAtStart } = start;
  const all = problems.map((problem) => sinceStart(problem, lastAtStart));
  const early = lastAtStart !== undefined && lastSequence < lastAtStart;
  // A v2 archive has an end marker and contains the stream's last sequence.
  if (early && format === "v1" && all.every(({ severity }) => severity !== "fatal")) {
    const message =
      `the archive ends at sequence ${lastSequence}, but the stream was at ${lastAtStart} when the snapshot started. ` +
      "The messages in between are missing or were deleted";
    all.push({ code: "ends-early", severity: "fatal", message, first: lastSequence + 1, last: lastAtStart });
  }
  return [
    ...all,
    ...otherCount({ ...found, problems: all }, start),
    ...fewerConsumers(found, start),
    ...otherSnapshot(found, start),
  ];
}

function sinceStart(problem: ArchiveProblem, lastAtStart: number | undefined): ArchiveProblem {
  const { code, first } = problem;
  if (code !== "newer-than-copy" || first === undefined || lastAtStart === undefined || first > lastAtStart)
    return problem;
  const message = `messages ${first} to ${lastAtStart} existed when the snapshot started but are missing from the archive`;
  return { ...problem, severity: "fatal", message };
}

/** For v1 archives without index.db. A v2 archive contains the count, and an index lists the messages. */
function* otherCount(
  { format, index, live, problems }: Found,
  { lastSequence, messages }: StateAtStart,
): Iterable<ArchiveProblem> {
  if (format === "v2" || index === "index.db" || lastSequence === undefined || messages === undefined) return;
  const count = live.ranges.countUpTo(lastSequence);
  if (
    count === messages ||
    problems.some(({ code }) => ["missing-block", "missing-messages", "ends-early"].includes(code))
  )
    return;
  const message =
    `the stream had ${countText(messages, "message")} up to sequence ${lastSequence} when the snapshot started, but the archive contains ${groupDigits(count)}. ` +
    (count < messages
      ? "The archive has no index to show whether the remaining messages were deleted or lost"
      : "The archive has no index to show which messages were already removed by limits or a purge");
  yield { code: "counts-differ", severity: "note", message, count };
}

/**
 * A v2 archive does not contain the stream's name, so only its state shows that it belongs to another `backup.json`.
 * The count alone can differ if messages were read one by one, and the last sequence alone if the `nats` CLI edited the
 * backup. If version 0.5.0 of the CLI renumbered the messages, the state says that the stream is empty; then the
 * messages decide.
 */
function* otherSnapshot(
  { state, live, lastSequence: last }: Found,
  { lastSequence, messages }: StateAtStart,
): Iterable<ArchiveProblem> {
  if (!state || lastSequence === undefined || messages === undefined) return;
  if (state.messages === messages || state.last_seq === lastSequence) return;
  if (live.messages === messages && last === lastSequence) return;
  const message =
    `backup.json belongs to a different snapshot: it lists ${countText(messages, "message")} up to sequence ${lastSequence}, ` +
    `but the archive contains ${groupDigits(state.messages)} up to sequence ${state.last_seq}`;
  yield { code: "other-snapshot", severity: "fatal", entry: "state.json", message };
}

/** A v2 archive contains the number of consumers. */
function* fewerConsumers({ format, consumers }: Found, start: StateAtStart): Iterable<ArchiveProblem> {
  if (format === "v2" || start.consumers === undefined || consumers.length >= start.consumers) return;
  const message =
    `the archive contains ${consumers.length} of ${countText(start.consumers, "consumer")} ` +
    "(nats-server omits in-memory consumers from snapshots)";
  yield { code: "counts-differ", severity: "note", message, count: consumers.length };
}

/** Reads a stream's state from `backup.json`, which may lack any part of it. */
export function stateAtStart(state: { readonly [key: string]: unknown } | undefined): StateAtStart {
  const number = (value: unknown): number | undefined => (typeof value === "number" ? value : undefined);
  return {
    lastSequence: number(state?.last_seq),
    messages: number(state?.messages),
    consumers: number(state?.consumer_count),
  };
}
