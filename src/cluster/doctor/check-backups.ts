import { isTemporary } from "../../jetstream/restore-leftovers.ts";
import { beganAgain } from "../plan/less-than-backup.ts";
import { defaultThresholds, type UsableBackup } from "../plan/plan-request.ts";
import { allStreams } from "../state/cluster-state.ts";
import { knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import { type Regression, regressions } from "../state/regressions.ts";
import { type Check, finding, streamLabel } from "./finding.ts";

/** D2: streams without a backup, with an old one, or with less than their backup. */
export const checkBackups: Check = {
  id: "D2",
  title: "age and completeness of the backups",
  needs: ["backups"],
  examine: ({ later }, { backups = [], now, ledger }) => {
    const missing: string[] = [];
    const old: string[] = [];
    const ahead: string[] = [];
    const streams = allStreams(later).filter(({ name }) => !isTemporary({ stream: name }));
    for (const stream of streams) {
      const alone = streams.filter(({ name }) => name === stream.name).length === 1;
      const all = backupsOf(backups, stream.account, stream.name, alone);
      // A repository keeps what a stream held before a loss, also after a person has accepted the loss.
      const accepted = ledger?.accepted?.[streamKey(stream.account, stream.name)] ?? "";
      const since = all.filter(({ takenAt }) => takenAt > accepted);
      const overwritten = since.find((one) => beganAgain(stream, one));
      const backup = overwritten ?? since[0] ?? all[0];
      const lastSeq = knownOr(stream.state, null)?.lastSeq ?? null;
      const label = streamLabel(stream);
      if (backup === undefined) {
        // An empty stream can lose only its configuration.
        if (lastSeq !== 0) missing.push(label);
        continue;
      }
      const lacks = lastSeq === null ? 0 : lastSeq - backup.lastSeq;
      const ageMs = Date.parse(now) - Date.parse(backup.takenAt);
      if (lacks < 0)
        ahead.push(`${label}: ends at ${lastSeq}, but its backup of ${backup.takenAt} ends at ${backup.lastSeq}`);
      else if (overwritten)
        ahead.push(`${label}: began again, and has none of the messages in its backup of ${backup.takenAt}`);
      else if (ageMs > defaultThresholds.freshBackupMs && lacks > 0) {
        old.push(
          `${label}: ${Math.floor(ageMs / 3_600_000)} h old, lacks the last ${lacks} sequences (${backup.path})`,
        );
      }
    }
    return [
      ...finding("D2", "critical", {
        title: "These streams have less than their backups: they lost messages, or were created again.",
        evidence: ahead,
        hint: "Keep these backups, and see what can be recovered: relight cluster plan --backups <dir>.",
      }),
      ...finding("D2", "warning", {
        title: "These streams are in no proven backup.",
        evidence: missing,
        hint: "Back them up: relight account backup <dir>.",
      }),
      ...finding("D2", "warning", {
        title: "Backups of these streams are more than a day old.",
        evidence: old,
        hint: "Back them up on a schedule.",
      }),
    ];
  },
};

/** Those that reach furthest come first. */
function backupsOf(
  backups: readonly UsableBackup[],
  account: string,
  name: string,
  alone: boolean,
): readonly UsableBackup[] {
  return backups
    .filter(({ stream, proven, role }) => stream === name && proven && role !== "superseded")
    .filter((one) => one.account === account || (one.account === null && alone))
    .sort((a, b) => b.lastSeq - a.lastSeq || (a.takenAt < b.takenAt ? 1 : -1));
}

/**
 * D10: streams and consumers that went back. This is the only sign of an R1 stream that was created again empty and
 * looks healthy.
 */
export const checkRegressions: Check = {
  id: "D10",
  title: "streams and consumers that went back",
  needs: ["ledger", "two-looks"],
  examine: (clusterState, { ledger }) => {
    if (ledger === undefined) return [];
    const certain = regressions(ledger, clusterState).filter((one) => one.certain);
    const texts = (...kinds: readonly Regression["kind"][]): string[] =>
      certain.filter(({ kind }) => kinds.includes(kind)).map(({ text }) => text);
    return [
      ...finding("D10", "critical", {
        title: "These streams lost messages, and were not created again.",
        evidence: texts("emptied", "went-back"),
        hint: "See what can be recovered: relight cluster plan --backups <dir>. Until then, do not let anybody write to them.",
      }),
      ...finding("D10", "warning", {
        title: "These streams were created again, or are gone: a person did it, or every copy was lost.",
        evidence: texts("created-anew", "vanished"),
        hint:
          "Ask who did it. If nobody did: relight cluster plan --backups <dir> --restore ACCOUNT/STREAM. If it is right as it is: " +
          "relight cluster plan --accept ACCOUNT/STREAM.",
      }),
      ...finding("D10", "warning", {
        title: "These consumers lost their position with their server.",
        evidence: certain.filter(({ lostPosition }) => lostPosition).map(({ text }) => text),
        hint: "Restore their positions: relight cluster apply --if-exists merge.",
      }),
      ...finding("D10", "warning", {
        title: "These consumers went back, and deliver acknowledged messages again.",
        evidence: certain
          .filter(({ kind, lostPosition }) => kind === "consumer-reset" && !lostPosition)
          .map(({ text }) => text),
        hint: "Make sure that their clients can handle duplicates, or create the consumers again with a start sequence.",
      }),
    ];
  },
};
