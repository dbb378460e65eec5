// The one state machine for alarms. See "The life of an alarm" in docs/architecture.md.
import { type Alarm, type AlarmChanges, causedBy, isOfReplica, type RaisedAlarm, withoutCause } from "./alarm.ts";

/** What is known at one moment. */
export interface AlarmObservation {
  /** RFC 3339, by the store's clock. */
  readonly at: string;
  /** What the rules report. A rule is also silent if it cannot see, or leaves its subject to another rule. */
  readonly found: readonly Alarm[];
  /** Whether there is evidence that the cause of an open alarm is gone. Asked only if no rule reports it. */
  readonly isOver: (alarm: RaisedAlarm) => boolean;
  /** Whether a new alarm must wait, because more about its cause is about to be known. */
  readonly mustWait?: ((alarm: Alarm) => boolean) | undefined;
}

/**
 * Opens, updates and ends alarms. `open` is the whole state, so a restart or a takeover continues from the stored list.
 * Another alarm can keep an alarm from opening, but never ends one. Pure.
 */
export function nextAlarms(open: readonly RaisedAlarm[], observation: AlarmObservation): AlarmChanges {
  const { at, isOver, mustWait } = observation;
  const before = new Map(open.map((alarm) => [alarm.id, alarm]));
  const found = new Map(observation.found.map(({ actions: _actions, ...alarm }) => [alarm.id, alarm]));
  const { ended = [], unconfirmed = [] } = Object.groupBy(
    open.filter(({ id }) => !found.has(id)),
    (alarm) => (isOver(alarm) ? "ended" : "unconfirmed"),
  );
  const isExplained = explainedBy([...found.values(), ...unconfirmed]);
  const reported = [...found.values()].flatMap((alarm): RaisedAlarm | [] => {
    const raised = before.get(alarm.id);
    if (raised) return updated(raised, alarm);
    if (isExplained(alarm) || mustWait?.(alarm)) return [];
    return { ...alarm, since: alarm.since !== undefined && alarm.since < at ? alarm.since : at };
  });
  const successors = reported.filter(isOverdue);
  return {
    lasting: [...reported, ...unconfirmed.map((alarm) => superseded(alarm, successors))],
    began: reported.filter(({ id }) => !before.has(id)),
    ended,
  };
}

/** Whether it says that streams are not being backed up. These alarms supersede each other. Pure. */
export const isOverdue = ({ kind }: Pick<Alarm, "kind">): boolean =>
  kind === "no-backup" || kind === "stream-not-backed-up" || kind === "no-shard" || kind === "no-access";

/** An alarm with `streams` stands for what the backups see of them. A damaged replica also explains an unhealthy group. */
function explainedBy(alarms: readonly Alarm[]): (alarm: Alarm) => boolean {
  const explained = new Set(alarms.flatMap(({ streams = [] }) => streams));
  const damaged = new Set(alarms.filter(isOfReplica).flatMap(({ streams = [] }) => streams));
  return ({ kind, code, subject = "", account, stream }) => {
    if (code === "stream-group") return damaged.has(subject);
    const isSymptom = kind === "history" || kind === "consumer" || kind === "stream-not-backed-up";
    return isSymptom && explained.has(`${account}/${stream}`);
  };
}

function updated(raised: RaisedAlarm, alarm: Alarm): RaisedAlarm {
  const { text, hint, cause, code, audit, incident, unreachableAccount } = alarm;
  if (raised.kind === "cluster") return { ...raised, ...alarm, since: raised.since };
  if (raised.kind === "history") {
    // A deleted stream may be recreated, the advice depends on the other losses, and an audit event may be stored late.
    const { incident: _earlier, unreachableAccount: _was, ...rest } = raised;
    return {
      ...rest,
      text,
      hint,
      ...(unreachableAccount && { unreachableAccount }),
      ...(code && { code }),
      ...(audit && { audit }),
      ...(incident && { incident }),
    };
  }
  // Their counts grow, and a new finding may follow a release before the alarm has ended.
  const isGrowing = ["expired-backlog", "removed-messages", "skipped-messages"].includes(raised.kind);
  if (isGrowing) return { ...raised, text, hint, since: alarm.since ?? raised.since };
  // A repair changes what is left to do, and a timeout may turn out to be an expired certificate.
  const hasNewWords = raised.kind === "damaged" || (cause !== undefined && cause !== raised.cause);
  return hasNewWords ? { ...raised, text, hint, ...(cause && { cause }) } : raised;
}

/** The cause that the alarm named may have passed, so it takes that of the alarm which now covers its streams. */
function superseded(alarm: RaisedAlarm, successors: readonly RaisedAlarm[]): RaisedAlarm {
  if (!isOverdue(alarm) || alarm.cause === undefined) return alarm;
  const overlaps = (field: "account" | "stream", other: Alarm): boolean =>
    alarm[field] === null || other[field] === null || alarm[field] === other[field];
  const successor = successors.find((other) => other.cause && overlaps("account", other) && overlaps("stream", other));
  const { cause = "no backup has succeeded yet", hint = catchUpHint } = successor ?? {};
  return { ...alarm, ...causedBy(withoutCause(alarm), { text: cause, hint }) };
}

const catchUpHint = "Resolve the other alarms, if any. This alarm clears after the next successful backup.";
