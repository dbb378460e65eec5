import { groupDigits, shortNameList, timeText } from "../../text/text.ts";
import { type LedgerStream, type StreamLoss, streamKey } from "./ledger.ts";

/**
 * "APP/ORDERS lost sequences 301 to 400, and perhaps more from 2026-12-18 03:10:00 to 03:10:20 UTC; consumer work was
 * ahead and may skip new messages". Pure.
 */
export function lossText(known: LedgerStream, loss: StreamLoss): string {
  const { account, name, counters, countersAt, seenAt } = known;
  const lost = `${streamKey(account, name)} ${loss.isCertain ? "lost" : "seems to have lost"}`;
  // What the stream no longer had before the loss is not lost.
  const first = loss.firstSeq && Math.min(Math.max(loss.firstSeq, counters?.firstSeq ?? 0), loss.lastSeq);
  const isAllGone = counters?.messages === 0 && loss.lastSeq === counters.lastSeq;
  const window = `perhaps ${isAllGone ? "messages" : "more"} from ${windowText(countersAt ?? seenAt, loss.until)}`;
  const what = isAllGone
    ? `its last sequence ${groupDigits(loss.lastSeq)}`
    : sequencesText(first, groupDigits(loss.lastSeq), loss);
  return `${lost} ${what}, and ${window}${consumersText(loss.consumers ?? [])}`;
}

function sequencesText(first: number | null, last: string, { lastSeq }: StreamLoss): string {
  if (first === null) return `its last sequences up to ${last}`;
  return first === lastSeq ? `sequence ${last}` : `sequences ${groupDigits(first)} to ${last}`;
}

/** The end is rounded up, so that the window has every lost message. */
function windowText(from: string, until: string): string {
  const endMs = Math.ceil(Math.max(Date.parse(from), Date.parse(until)) / 1000) * 1000;
  const [start, end] = [timeText(from), timeText(new Date(endMs).toISOString())];
  return `${start.replace(" UTC", "")} to ${end.replace(start.slice(0, 11), "")}`;
}

function consumersText(names: readonly string[]): string {
  if (names.length === 0) return "";
  const who = names.length === 1 ? `consumer ${names[0]} was` : `consumers ${shortNameList(names, 2)} were`;
  return `; ${who} ahead and may skip new messages`;
}
