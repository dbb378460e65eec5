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
  title: "backup age and coverage",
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
        ahead.push(`${label}: last sequence is ${lastSeq}, but ${backup.lastSeq} in the backup from ${backup.takenAt}`);
      else if (overwritten)
        ahead.push(
          `${label}: sequence numbers restarted, and all messages in the backup from ${backup.takenAt} are missing`,
        );
      else if (ageMs > defaultThresholds.freshBackupMs && lacks > 0) {
        old.push(`${label}: ${Math.floor(ageMs / 3_600_000)} h old, ${lacks} sequence numbers behind (${backup.path})`);
      }
    }
    return [
      ...finding("D2", "critical", {
        title: "Some streams are behind their backups. They lost messages or were recreated.",
        evidence: ahead,
        hint: "Keep the existing backups. To see the recovery options, run: relight cluster plan.",
      }),
      ...finding("D2", "warning", {
        title: "Some streams have no verified backup.",
        evidence: missing,
        hint: "To back up the streams, run: relight account backup <dir>.",
      }),
      ...finding("D2", "warning", {
        title: "Some stream backups are more than a day old.",
        evidence: old,
        hint: "Schedule regular backups.",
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
  title: "stream and consumer rollbacks",
  needs: ["ledger", "two-looks"],
  examine: (clusterState, { ledger }) => {
    if (ledger === undefined) return [];
    const certain = regressions(ledger, clusterState).filter((one) => one.certain);
    const texts = (...kinds: readonly Regression["kind"][]): string[] =>
      certain.filter(({ kind }) => kinds.includes(kind)).map(({ text }) => text);
    return [
      ...finding("D10", "critical", {
        title: "Some existing streams have lost messages.",
        evidence: texts("emptied", "went-back"),
        hint: "Stop publishing to the affected streams. " + "To see the recovery options, run: relight cluster plan.",
      }),
      ...finding("D10", "warning", {
        title: "Some streams are missing or were recreated, either manually or after losing all replicas.",
        evidence: texts("created-anew", "vanished"),
        hint:
          "If the change was unintended, run: relight cluster plan --restore ACCOUNT/STREAM. To " +
          "accept the change, run: relight cluster plan --accept ACCOUNT/STREAM.",
      }),
      ...finding("D10", "warning", {
        title: "Some consumers lost their position in a server failure.",
        evidence: certain.filter(({ lostPosition }) => lostPosition).map(({ text }) => text),
        hint: "To restore the consumer positions, run: relight cluster apply --if-exists merge.",
      }),
      ...finding("D10", "warning", {
        title: "Some consumers were rolled back and are redelivering acknowledged messages.",
        evidence: certain
          .filter(({ kind, lostPosition }) => kind === "consumer-reset" && !lostPosition)
          .map(({ text }) => text),
        hint: "Make sure the clients can handle duplicates, or recreate the consumers with a start sequence.",
      }),
    ];
  },
};
