import { shellCommand } from "../../hints/shell-command.ts";
import { groupDigits, shortNameList, timeText } from "../../text/text.ts";
import { type LedgerStream, type StreamLoss, streamKey } from "./ledger.ts";

/**
 * "APP/ORDERS lost sequences 301 to 400, and possibly other messages published from 2026-12-18 03:10:00 to 03:10:20
 * UTC; consumer work was ahead of the stream and may skip new messages". Pure.
 */
export function ledgerLossText(known: LedgerStream, loss: StreamLoss): string {
  const { account, name, counters, countersAt, seenAt } = known;
  const lost = `${streamKey(account, name)} ${loss.isCertain ? "lost" : "appears to have lost"}`;
  // What the stream no longer had before the loss is not lost.
  const first = loss.firstSeq && Math.min(Math.max(loss.firstSeq, counters?.firstSeq ?? 0), loss.lastSeq);
  const isAllGone = counters?.messages === 0 && loss.lastSeq === counters.lastSeq;
  const what = isAllGone
    ? `its last sequence number (${groupDigits(loss.lastSeq)})`
    : sequencesText(first, loss.lastSeq);
  const window = windowText(countersAt ?? seenAt, loss.until);
  const more = `possibly ${isAllGone ? "" : "other "}messages published from ${window}`;
  const skipping = loss.consumers?.length ? `; ${whoWasAhead(loss.consumers, 2)} and may skip new messages` : "";
  return `${lost} ${what}, and ${more}${skipping}`;
}

function sequencesText(first: number | null, last: number): string {
  if (first === null) return `the most recent messages up to sequence ${groupDigits(last)}`;
  return first === last ? `sequence ${groupDigits(last)}` : `sequences ${groupDigits(first)} to ${groupDigits(last)}`;
}

/** The end is rounded up, so that the window has every lost message. */
function windowText(from: string, until: string): string {
  const endMs = Math.ceil(Math.max(Date.parse(from), Date.parse(until)) / 1000) * 1000;
  const start = timeText(from);
  const end = timeText(new Date(endMs).toISOString());
  return `${start.replace(" UTC", "")} to ${end.replace(start.slice(0, 11), "")}`;
}

/**
 * What a person has to do about the consumers that were ahead. `by`: a merge has raised the newer sequences so much.
 * `moved`: it has put these consumers back. null: nothing. Pure.
 */
export function skippedText(
  { account, name, loss }: Pick<LedgerStream, "account" | "name" | "loss">,
  { by = 0, moved = [] }: { readonly by?: number | undefined; readonly moved?: readonly string[] | undefined } = {},
): string | null {
  const names = (loss?.consumers ?? []).filter((one) => !moved.includes(one));
  if (!loss || names.length === 0) return null;
  // The consumer may have gone on after the last probe, so only the least end is known.
  const from = loss.firstSeq === null ? "" : `from sequence ${groupDigits(loss.firstSeq + by)} `;
  const which = `${from}up to at least sequence ${groupDigits(loss.lastSeq + by)}`;
  const command = shellCommand`relight undo ${streamKey(account, name)} --consumer ${names[0]} --at ${loss.until}`;
  const how = `To rewind consumer ${names[0]} to its last backup before the data loss, run: ${command}`;
  return `${whoWasAhead(names, Number.POSITIVE_INFINITY)} and may have skipped new messages ${which}. ${how}`;
}

const whoWasAhead = (names: readonly string[], shown: number): string =>
  names.length === 1
    ? `consumer ${names[0]} was ahead of the stream`
    : `consumers ${shortNameList(names, shown)} were ahead of the stream`;
