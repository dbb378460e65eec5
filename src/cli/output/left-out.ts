import { ExitCode } from "../../errors.ts";
import { sequenceRangeText } from "../../formats/sequence-text.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { LostJson } from "../../results/summary-json.ts";
import type { LostMessages } from "../../source/parts-reader.ts";
import { countText, nameList, shortNameList } from "../../text/text.ts";
import { printMessage, printText, printWarning } from "./print-text.ts";
import { shownNames } from "./shown-names.ts";

export const exitCodeOfSalvage = (lost: readonly LostMessages[]): ExitCode =>
  lost.length > 0 ? ExitCode.incomplete : ExitCode.ok;

export const lostJson = ({ stream, first, last, messages, error }: LostMessages): LostJson[number] => ({
  stream,
  first,
  last,
  messages,
  text: error.message,
});

export function printGone(entries: readonly Pick<StreamEntry, "stream">[]): void {
  const names = nameList(entries.map(({ stream }) => stream));
  printMessage(
    `Skipped deleted streams: ${names}. To restore a deleted stream from its last backup, specify its name.\n`,
  );
}

/** Names each stream, on stderr. */
export function printExpired(streams: readonly StreamName[]): void {
  if (streams.length === 0) return;
  const heading = streams.length === 1 ? "its backup has expired" : "their backups have expired";
  const lines = streams.map((stream) => `  ${keyOf(stream)}\n`).sort();
  printWarning(`skipped ${countText(streams.length, "stream")}, because ${heading}:\n${lines.join("")}`);
}

/** Names each stream before the plan, on stderr. */
export function printExcluding(streams: readonly StreamName[]): void {
  printMessage(`Excluding ${countText(streams.length, "stream")}: ${nameList(shownStreams(streams))}.\n`);
}

/** Qualifies the summary, which would otherwise read as if everything had been restored. */
export function printExcluded(streams: readonly StreamName[]): void {
  if (streams.length === 0) return;
  printText(
    `\nExcluded ${countText(streams.length, "stream")} from this restore: ${shortNameList(shownStreams(streams))}.\n`,
  );
}

const shownStreams = (streams: readonly StreamName[]): string[] =>
  streams.map(({ account, stream }) => keyOf({ account: shownNames().nameOf(account), stream })).sort();

export const exitCodeOfExpired = (streams: readonly StreamName[]): ExitCode =>
  streams.length > 0 ? ExitCode.incomplete : ExitCode.ok;

export function printLost(lost: readonly LostMessages[]): void {
  for (const { stream, first, last, messages, error } of lost) {
    printText(
      `LOST    ${stream}: ${countText(messages, "message")} (${sequenceRangeText(first, last)}): ${error.message}\n`,
    );
  }
}
