import { streamNotices } from "../losses/open-findings.ts";
import { detectedLosses } from "../losses/record-losses.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { lossText } from "../snapshots/loss-record.ts";
import { type ExpiredEntry, isRepeat, type Snapshot, wasMissing } from "../snapshots/snapshot.ts";
import { type Accident, type DailyRecord, RunState } from "./daily-record.ts";

/** What a daily record keeps of a snapshot. Pure. */
export function summarizeSnapshot(snapshot: Snapshot): Partial<DailyRecord> {
  const { id, started, finished, previous, unexpected, fileTargets } = snapshot;
  const entries: readonly ExpiredEntry[] = [...snapshot.streams, ...(snapshot.expired ?? [])];
  const stateOf = (entry: ExpiredEntry): RunState => {
    if (wasMissing(entry)) return RunState.absent;
    return isRepeat(entry, snapshot) ? RunState.skipped : RunState.backedUp;
  };
  // A stream whose first backup has failed has no entry, but is no less unprotected.
  const failed = unexpected.filter(({ code, stream }) => code === "failed" && stream !== "*");
  const listed = new Set(failed.length > 0 ? entries.map(keyOf) : []);
  const unlisted = failed.filter((note) => !listed.has(keyOf(note)));
  const states = entries.map(stateOf).join("") + RunState.skipped.repeat(unlisted.length);
  return {
    streams: [...entries, ...unlisted].map(({ account, stream }) => ({ account, stream })),
    runs: [{ id, started: Date.parse(started), finished: Date.parse(finished), previous, states }],
    accidents: openAccidents(snapshot),
    fileTargets: fileTargets ? [{ since: Date.parse(started), targets: fileTargets }] : [],
  };
}

function openAccidents(snapshot: Snapshot): readonly Accident[] {
  const detected = detectedLosses(snapshot);
  return snapshot.streams.flatMap((entry) => {
    const { account, stream, findings = [] } = entry;
    const losses = entry.losses ?? detected.get(keyOf(entry)) ?? [];
    if (losses.length + findings.length === 0) return [];
    const common = { account, stream, openAt: snapshot.finished };
    const ofLosses = losses.map((loss) => {
      const { backupAt, seenAt, audit } = loss;
      return { ...common, backupAt, seenAt, audit, text: `${keyOf(entry)}: ${lossText(loss)}` };
    });
    const ofFindings = findings.flatMap((finding) =>
      streamNotices(entry, [finding]).flatMap(({ severity, since, text, consumer }) =>
        severity === "warning"
          ? { ...common, backupAt: finding.backupAt ?? since, seenAt: since, consumer, text, isWarning: true as const }
          : [],
      ),
    );
    return [...ofLosses, ...ofFindings];
  });
}
