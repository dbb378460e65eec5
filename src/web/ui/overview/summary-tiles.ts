import { countText, formatBytes, groupDigits } from "../../../text/text.ts";
import { dayWords } from "../../../time/duration.ts";
import type { AlarmRow, OverviewDocument, PageState, StreamRow } from "../../server/api.ts";
import { tableSpan } from "../texts.ts";

export interface Tile {
  readonly label: string;
  readonly value: string;
  readonly detail: string;
  /** Undefined: there is no target to compare the value with. */
  readonly state?: PageState | undefined;
}

/** Pure. */
export const summaryTiles = (overview: OverviewDocument): readonly Tile[] => [
  { label: "Protected streams", ...protectedStreams(overview) },
  { label: "Current RPO", ...currentRpo(overview) },
  { label: "Estimated RTO", ...estimatedRto(overview) },
  { label: "Last drill", ...lastDrill(overview) },
  { label: "Repository size", ...repositorySize(overview) },
  { label: "Off-site copy", ...offSiteCopy(overview) },
];

type Reading = Omit<Tile, "label">;

const existingStreams = ({ streams }: OverviewDocument): readonly StreamRow[] =>
  streams.filter(({ isPresent }) => isPresent);

const age = (time: string, { at }: OverviewDocument): string =>
  tableSpan(Math.max(1, Date.parse(at) - Date.parse(time)));

const alarmState = ({ alarms }: OverviewDocument, ...kinds: readonly AlarmRow["kind"][]): PageState | undefined =>
  alarms.find(({ kind }) => kinds.includes(kind))?.state;

const worstState = (rows: readonly { readonly state: PageState }[]): PageState =>
  (["wrong", "late"] as const).find((state) => rows.some((row) => row.state === state)) ?? "safe";

const withoutStreams = ({ streams }: OverviewDocument): Reading => ({
  value: "Unknown",
  detail: streams.length > 0 ? "No streams on the servers" : "No streams backed up",
});

function protectedStreams(overview: OverviewDocument): Reading & Partial<Tile> {
  const { streams, streamsWithoutBackup, totalCaveat, trouble, isRetired, restorableStreams = 0 } = overview;
  if (totalCaveat && (trouble || isRetired)) return { value: "Unknown", detail: totalCaveat, state: "late" };
  // A deleted stream counts until the operator has accepted its loss.
  const expected = streams.filter(({ isPresent, state }) => isPresent || state !== "safe");
  const total = expected.length + streamsWithoutBackup;
  if (total === 0) return { value: "0", detail: "No streams backed up" };
  const healthy = expected.filter(({ state }) => state === "safe").length;
  const value = `${groupDigits(healthy)} of ${groupDigits(total)}`;
  if (healthy < total) {
    const state = worstState(expected) === "wrong" ? "wrong" : "late";
    const restorable = groupDigits(restorableStreams);
    if (restorableStreams === total)
      return {
        label: "Restorable streams",
        value: `${restorable} of ${restorable}`,
        detail: "Data lost, backups available",
        state,
      };
    if (restorableStreams > 0)
      return { value, detail: `${groupDigits(total - healthy)} with problems, ${restorable} can be restored`, state };
    return { value, detail: `${countText(total - healthy, "stream")} with problems`, state };
  }
  if (alarmState(overview, "expiring")) return { value, detail: "The bucket will delete backups", state: "wrong" };
  return { value, detail: totalCaveat ?? "All backed up on schedule", state: totalCaveat ? "late" : "safe" };
}

/** Streams can have different targets, so this shows the stream that has used the largest share of its own. */
function currentRpo(overview: OverviewDocument): Reading {
  if (overview.totalCaveat) return { value: "Unknown", detail: overview.totalCaveat, state: "late" };
  const streams = existingStreams(overview);
  if (streams.length === 0) return withoutStreams(overview);
  const usedShare = ({ lossMs, target }: StreamRow): number => lossMs / target.loseAtMostMs;
  const worst = streams.reduce((a, b) => (usedShare(b) > usedShare(a) ? b : a));
  const targetMs = worst.target.loseAtMostMs;
  const hasOneTarget = streams.every(({ target }) => target.loseAtMostMs === targetMs);
  return {
    value: tableSpan(worst.lossMs),
    detail: `Target ${tableSpan(targetMs)}${hasOneTarget ? "" : ` (${worst.stream})`}`,
    state: usedShare(worst) > 1 ? "wrong" : "safe",
  };
}

function estimatedRto(overview: OverviewDocument): Reading {
  const { total, totalCaveat } = overview;
  if (totalCaveat) return { value: "Unknown", detail: totalCaveat, state: "late" };
  if (!total) return withoutStreams(overview);
  if (total.restoreMs === null) {
    const untested = existingStreams(overview).filter(({ restoreMs }) => restoreMs === null).length;
    return { value: "Unknown", detail: `${countText(untested, "stream")} not restore-tested` };
  }
  const value = tableSpan(total.restoreMs);
  const state = alarmState(overview, "slow-restore");
  if (state) return { value, detail: "RTO target exceeded", state };
  return { value, detail: total.partlyDrilled ? "Based on partial drills" : "To restore all streams" };
}

function lastDrill(overview: OverviewDocument): Reading {
  const { lastDrillAt } = overview;
  const value = lastDrillAt ? `${age(lastDrillAt, overview)} ago` : "Never";
  const hasFailed = alarmState(overview, "failed-drill") || existingStreams(overview).some((row) => row.hasFailedDrill);
  if (hasFailed) return { value, detail: "Failed", state: "wrong" };
  if (alarmState(overview, "no-drill")) return { value, detail: "Overdue", state: "late" };
  const oldBackupAt = overview.total?.oldTestedBackupAt;
  if (oldBackupAt)
    return { value, detail: `Tested a backup from ${dayWords(new Date(oldBackupAt), new Date(overview.at))}` };
  return lastDrillAt ? { value, detail: "Passed", state: "safe" } : { value, detail: "No restore test yet" };
}

function repositorySize(overview: OverviewDocument): Reading {
  const { storedBytes, verifiedAt, trouble } = overview;
  const value = storedBytes === undefined ? "Unknown" : formatBytes(storedBytes);
  if (trouble) return { value, detail: "Repository unreadable", state: "wrong" };
  if (alarmState(overview, "damaged", "unreadable", "archived"))
    return { value, detail: "Errors found", state: "wrong" };
  const detail = verifiedAt ? `Verified ${age(verifiedAt, overview)} ago` : "Not verified yet";
  return { value, detail, state: alarmState(overview, "no-verification") };
}

function offSiteCopy(overview: OverviewDocument): Reading {
  const { copies } = overview;
  if (copies.length === 0) return { value: "None", detail: "Not configured" };
  const oldest = copies.reduce((a, b) => ((b.newestAt ?? "") < (a.newestAt ?? "") ? b : a));
  return {
    value: oldest.newestAt ? `${age(oldest.newestAt, overview)} old` : "Empty",
    detail: copies.length > 1 ? `${oldest.name} (oldest of ${copies.length})` : oldest.place,
    state: worstState(copies),
  };
}
