import { type Hint, hintWith } from "../../hints/hint.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import {
  type LossRemedy,
  type LostStream,
  lossRemedy,
  needsOtherAccount,
} from "../../repository/losses/loss-remedy.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import { tailText } from "../../repository/restores/restore-text.ts";
import { type RestoredTail, tailOf } from "../../repository/restores/restored-tails.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { auditText, type LossRecord, lossText } from "../../repository/snapshots/loss-record.ts";
import { countText, timeText } from "../../text/text.ts";
import { dayMs } from "../../time/duration.ts";
import { type Alarm, type AlarmCode, type DraftAlarm, type RaisedAlarm, streamAlarmText } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { type FoundLoss, type Incident, incidentsOf } from "./incidents.ts";
import type { RepositoryOverview } from "./overview.ts";

/** The losses of the streams that are not excluded. Pure. */
export function coveredLosses(facts: RepositoryFacts, { streams }: RepositoryOverview): readonly UnreleasedLoss[] {
  const covered = new Set(streams.map(keyOf));
  return unreleasedLosses(facts.streams, facts.restores).filter((one) => covered.has(keyOf(one)));
}

/** An alarm for each loss, until it is undone or released. The hint depends on the other losses. Pure. */
export function historyAlarms(facts: RepositoryFacts, overview: RepositoryOverview): readonly DraftAlarm[] {
  const open = coveredLosses(facts, overview);
  const losses = foundLosses(facts, open);
  const isWholeSite = canRestoreTogether(facts, losses);
  const salvaged = new Set(open.filter(({ isSalvaged }) => isSalvaged).map(keyOf));
  // One merge of `latest` would also bring back what a chosen point in time has given up.
  const incidents = incidentsOf(
    losses.filter((loss) => !loss.alarm.tail?.chosenAt && !salvaged.has(keyOf(loss))),
    { isWholeSite, hasAgent: facts.withoutAgent === undefined },
  );
  const withMqtt = new Set(
    losses.filter(({ stream }) => isMqttStream(stream)).map((loss) => incidents.get(loss)?.id ?? loss),
  );
  const requested = new Set(losses.flatMap((loss) => (loss.alarm.audit && incidents.get(loss)?.id) || []));
  const emptied = new Set(losses.flatMap((loss) => (loss.code !== "went-back" && incidents.get(loss)?.id) || []));
  const unreachable = new Map(open.map((loss) => [keyOf(loss), loss.unreachable]));
  return losses.map((loss) => {
    const { account, stream } = loss;
    const { incident: _earlier, tail, ...alarm } = loss.alarm;
    const incident = incidents.get(loss);
    const scope = incident && { incident: { id: incident.id, isWholeSite } };
    const lost = { account, stream, tail, unreachable: unreachable.get(keyOf(loss)) };
    const remedy = lossRemedy([{ ...lost, ...(salvaged.has(keyOf(loss)) && { isSalvaged: true }) }], scope);
    if (needsOtherAccount(lost)) {
      const hint = unreachableHint(lost, remedy);
      return { ...alarm, ...(incident && { incident: incident.id }), unreachableAccount: true, hint };
    }
    const remark = withMqtt.has(incident?.id ?? loss) && remedy.recover.length > 0 ? ` ${mqttRemark}` : "";
    const guess =
      incident?.kind === "gone" && !requested.has(incident.id) ? restartGuess(emptied.has(incident.id)) : "";
    const advice = incident ? incidentHint(remedy, incident, guess) : lossHint(remedy, tail);
    const hint = hintWith`${advice}${remark}${(!guess && routineRemarks[alarm.code]) || ""}`;
    return { ...alarm, ...(incident && { incident: incident.id }), hint };
  });
}

/** One restore of all accounts brings an origin back before its copies in other accounts. */
function canRestoreTogether({ newest, site, withoutAgent }: RepositoryFacts, losses: readonly FoundLoss[]): boolean {
  if (newest.targets?.content.allAccounts) return true;
  // Without an agent, the site record shows that all accounts are backed up.
  return withoutAgent !== undefined && site !== undefined && new Set(losses.map(({ account }) => account)).size > 1;
}

/** By "ACCOUNT/STREAM". Pure. */
export const lossRecordsOf = ({ streams }: RepositoryFacts): ReadonlyMap<string, readonly LossRecord[]> =>
  new Map(streams.flatMap((entry) => (entry.losses ? [[keyOf(entry), entry.losses]] : [])));

type LossAlarm = Omit<Alarm, "hint"> & {
  readonly code: AlarmCode;
  readonly detectedAt: string;
  readonly tail?: RestoredTail;
};

/** The open losses, each with its alarm. Pure. */
export function foundLosses(
  facts: RepositoryFacts,
  open: readonly UnreleasedLoss[],
): readonly (FoundLoss & { readonly alarm: LossAlarm })[] {
  const raised = Map.groupBy(
    (facts.newest.alarms?.content.lasting ?? []).filter(isOfLoss),
    ({ account, stream }) => `${account}/${stream}`,
  );
  const records = lossRecordsOf(facts);
  return open.flatMap((loss) => {
    const { account, stream } = loss;
    const alarms = alarmsOfStream(loss, records.get(keyOf(loss)) ?? [], raised.get(keyOf(loss)) ?? []);
    return alarms.map((alarm) => ({ alarm, account, stream, code: alarm.code, at: alarm.detectedAt }));
  });
}

const isOfLoss = (alarm: RaisedAlarm): alarm is RaisedAlarm & LossAlarm =>
  alarm.kind === "history" && alarm.detectedAt !== undefined && alarm.code !== "tail";

/**
 * `raised`: the agent's open alarms. A loss keeps its id if it is recorded again: by a concurrent run, or because the
 * deleted stream was recreated.
 */
function alarmsOfStream(
  loss: UnreleasedLoss,
  records: readonly LossRecord[],
  raised: readonly LossAlarm[],
): readonly LossAlarm[] {
  const { isGone, backups } = loss;
  const recorded = records.map((record) => ({ alarm: recordedAlarm(loss, record), backupAt: record.backupAt }));
  const unrecorded = raised.filter(({ id }) => !recorded.some(({ alarm }) => alarm.id === id));
  const candidates = [...recorded, ...unrecorded.map((alarm) => ({ alarm, backupAt: undefined }))]
    .filter(({ alarm }) => isGone || alarm.code !== "vanished")
    .sort((a, b) => a.alarm.detectedAt.localeCompare(b.alarm.detectedAt));
  const withRaisedId = (alarm: LossAlarm, backup: string): LossAlarm => {
    const ids = recorded.filter(({ backupAt }) => backupAt === backup).map((record) => record.alarm.id);
    const open = raised.find(({ id }) => ids.includes(id) || id === `vanished ${keyOf(loss)} ${backup}`);
    return open ? { ...alarm, id: open.id } : alarm;
  };
  const alarmAfter = (backup: string): LossAlarm | [] => {
    const later = candidates.flatMap(({ alarm, backupAt = backup }) =>
      backupAt === backup && alarm.detectedAt >= backup ? alarm : [],
    );
    const tail = tailOf(loss.tails, backup);
    if (!tail) return later[0] ? withRaisedId(later[0], backup) : [];
    // A run after the restore may have found that the tail is gone too.
    const lostAgain = backup === backups[0] && candidates.find(({ alarm }) => alarm.detectedAt > tail.at);
    return lostAgain ? lostAgain.alarm : tailAlarm(tail);
  };
  const alarms = new Map(
    backups
      .toReversed()
      .flatMap(alarmAfter)
      .map((alarm) => [alarm.id, alarm]),
  );
  if (alarms.size > 0) return [...alarms.values()];
  const text = `the stream ${isGone ? "disappeared" : "lost data"} after the backup at ${timeText(backups[0])}`;
  return [withRaisedId(alarmOf(loss, { code: isGone ? "vanished" : "loss", at: backups[0], text }), backups[0])];
}

function recordedAlarm(loss: UnreleasedLoss, record: LossRecord): LossAlarm {
  const { kind, detectedAt, text, audit } = record;
  const alarm = alarmOf(loss, { code: kind, at: detectedAt, text });
  if (!audit) return alarm;
  const key = keyOf(loss);
  return {
    ...alarm,
    audit,
    text: kind === "created-anew" ? streamAlarmText(key, lossText(record)) : `${key} ${auditText(audit)}`,
  };
}

const mqttRemark =
  "MQTT streams cannot be merged with newer messages, so the first command only prints manual steps for them.";

const routineDeletions = " For routine deletions, set `expect_deletions` in the configuration file.";
const routineRemarks: Partial<Record<AlarmCode, string>> = {
  vanished: routineDeletions,
  "created-anew": routineDeletions,
  "messages-lost": " For routine purges, set `expect_purges` in the configuration file.",
};

const ifIntended = "If the change was intentional, clear the alarm with";
const ifUnneeded = "If you do not need the older messages, clear the alarm with";

/** Describes the remedy for the loss of one stream. Pure. */
export function lossHint({ recover, accept }: LossRemedy, tail?: RestoredTail): Hint {
  if (recover.length === 0)
    return hintWith`The backup is damaged, and its readable messages were already salvaged. Restore the rest from an intact copy of the repository, if you have one. Then clear the alarm, and accept any remaining data loss, with \`${accept}\`.`;
  if (!tail) return hintWith`Restore the lost messages with \`${recover}\`. ${ifIntended} \`${accept}\`.`;
  const expiry = tail.expiresAt
    ? ` The alarm clears automatically after ${timeText(tail.expiresAt)}, when the older messages exceed max_age.`
    : "";
  return hintWith`Restore the older messages with \`${recover}\`. The merge pauses the stream, so run it off-peak. ${ifUnneeded} \`${accept}\`.${expiry}`;
}

/** Describes the remedy for the streams of an unreachable account. Pure. */
function unreachableHint({ account, unreachable }: LostStream, { recover, accept }: LossRemedy): Hint {
  const successor = unreachable?.successor === undefined ? "another account" : `account ${unreachable.successor}`;
  return hintWith`If ${successor} replaces ${account}, restore the streams into it with \`${recover}\`. Newer messages will be kept. If ${account} is still in use, back it up with its own credentials. If its backups are no longer needed, clear the alarm with \`${accept}\`.`;
}

/** For streams that were lost together, unless an audit event shows that a client caused it. */
const restartGuess = (isEmptied: boolean): string =>
  `. A server may have ${isEmptied ? "restarted with an empty disk" : "lost power, or restarted with an older copy of its disk"}`;

function incidentHint({ recover, accept }: LossRemedy, { kind, streams }: Incident, guess: string): Hint {
  if (kind === "tail")
    return hintWith`Restore the older messages with \`${recover}\`. The merge pauses each stream, so run it off-peak. ${ifUnneeded} \`${accept}\`.`;
  const what = kind === "gone" ? `were lost at the same time${guess}` : "lost messages at the same time";
  return hintWith`${countText(streams, "stream")} ${what}. Restore the lost messages with \`${recover}\`. Newer messages will be kept. ${ifIntended} \`${accept}\`.`;
}

function tailAlarm(tail: RestoredTail): LossAlarm {
  return { ...alarmOf(tail, { code: "tail", at: tail.at, text: tailText(tail) }), tail };
}

function alarmOf(
  { account, stream }: Pick<UnreleasedLoss, "account" | "stream">,
  { code, at, text }: { readonly code: AlarmCode; readonly at: string; readonly text: string },
): LossAlarm {
  const key = keyOf({ account, stream });
  return {
    id: `${code} ${key} ${at}`,
    kind: "history",
    code,
    detectedAt: at,
    account,
    stream,
    text: streamAlarmText(key, text),
    since: at,
    until: null,
  };
}

/** A difference is repaired at once, so its alarm has no reason that could go away. */
const differedMs = dayMs;

/** Alarms about backups that did not have what their streams had. Pure. */
export function contentAlarms(facts: RepositoryFacts, { streams, at: now }: RepositoryOverview): readonly Alarm[] {
  const covered = new Map(streams.map((one) => [keyOf(one), one]));
  const raised = facts.newest.alarms?.content.lasting.filter(({ kind }) => kind === "differed") ?? [];
  const alarms = new Map<string, Alarm>(raised.map((alarm) => [alarm.id, alarm]));
  for (const { account, stream, code, text, at } of facts.unexpected) {
    const key = keyOf({ account, stream });
    const safeUntil = covered.get(key)?.safeUntil;
    if (safeUntil === undefined) continue;
    const about = { account, stream, text: streamAlarmText(key, text) };
    if (code === "differed") {
      const id = `differed ${key} ${at}`;
      const hint = "The latest backup matches the server. To list the affected older snapshots, run: relight snapshots";
      alarms.set(id, {
        ...about,
        id,
        kind: code,
        since: at,
        hint,
        until: new Date(Date.parse(at) + differedMs).toISOString(),
      });
    }
    if (code === "incomplete" && at >= safeUntil) {
      const id = `incomplete ${key}`;
      const hint = "Run the agent closer to the stream's leader, or use a faster network connection.";
      alarms.set(id, { ...about, id, kind: "stream-not-backed-up", hint, until: null });
    }
  }
  return [...alarms.values()].filter(({ until }) => until === null || until > now);
}
