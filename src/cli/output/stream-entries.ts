import { unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { StreamName } from "../../repository/snapshots/kept-backups.ts";
import { expiredJson } from "../../results/expired-json.ts";
import type { StreamEntryJson } from "../../results/repository-json.ts";
import { restoreRecordJson, unreleasedLossJson } from "../../results/repository-json.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { groupDigits } from "../../text/text.ts";
import { exitCodeOfExpired } from "./left-out.ts";
import { printSummary, printText, printWarning } from "./print-text.ts";
import { shownNames } from "./shown-names.ts";
import { renderTable } from "./table.ts";

/** Prints which streams a snapshot has. */
export function printEntries(states: readonly StreamState[]): void {
  const streams = entriesOf(states);
  const rows = streams.map(({ account, stream, messages, taken_at, vanished_at, compared_at }) => {
    const times = [taken_at.slice(0, 19), compared_at?.slice(0, 16) ?? "never"];
    return [`${account}/${stream}`, groupDigits(messages), ...times, vanished_at ? "gone" : ""];
  });
  rows.sort(([a = ""], [b = ""]) => (shownNames().inText(a) < shownNames().inText(b) ? -1 : 1));
  printText(renderTable(["Stream", "Messages", "As of (UTC)", "Fully compared", ""], rows));
  for (const { account, stream, differences } of streams) {
    for (const text of differences)
      printText(`DIFFERS ${account}/${stream}: the backup does not match the server; ${text}\n`);
  }
}

/** What one site has at a moment. */
interface ShownStreams {
  readonly states: readonly StreamState[];
  readonly expired?: readonly StreamName[];
  /** Those since the snapshot. */
  readonly restores?: readonly RestoreRecord[];
  /** Set if the repository has several, or a named one. */
  readonly site?: string | undefined;
}

export function printEntriesJson(command: "show" | "ls", sites: readonly ShownStreams[]): void {
  const lossesOf = ({ states, restores }: ShownStreams) =>
    unreleasedLosses(
      states.map(({ entry }) => entry),
      restores,
    );
  const expired = sites.flatMap((site) => site.expired ?? []);
  printSummary(command, exitCodeOfExpired(expired), {
    ...expiredJson(expired),
    streams: sites.flatMap(({ states, site }) => entriesOf(states).map((one) => ({ ...one, site }))),
    account_names: shownNames().byKey,
    unreleased_losses: sites.flatMap((one) =>
      lossesOf(one).map((loss) => ({ ...unreleasedLossJson(loss), site: one.site })),
    ),
    restores: sites.flatMap(({ restores = [], site }) => restores.map((one) => ({ ...restoreRecordJson(one), site }))),
  });
}

export function warnOfOtherTimes(states: readonly StreamState[]): void {
  if (states.some(({ until }) => until !== undefined)) {
    printWarning(
      "message counts are from each stream's backup, so they may differ from the counts at the requested time\n",
    );
  }
}

function entriesOf(states: readonly StreamState[]): readonly StreamEntryJson[] {
  return states.map(({ entry, differences = [] }) => {
    const { account, stream, messages, lastSequence, takenAt, vanishedAt, compared } = entry;
    return {
      account,
      stream,
      messages,
      last_seq: lastSequence,
      taken_at: takenAt,
      vanished_at: vanishedAt,
      compared_at: compared?.at ?? null,
      differences: differences.map(({ text }) => text),
    };
  });
}
