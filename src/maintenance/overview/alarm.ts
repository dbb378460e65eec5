import { catalogue, type RelightError } from "../../errors.ts";
import type { Action, Hint } from "../../hints/hint.ts";
import type { AuditEvidence, LossKind } from "../../repository/snapshots/loss-record.ts";

export type AlarmKind =
  /** An account was not backed up in time: the backup failed, or there was none. */
  | "no-backup"
  /** The same for one stream, while others of its account are backed up. */
  | "stream-not-backed-up"
  /** A followed stream is behind and has not moved, but is still within its `rpo`. No receiver gets it. */
  | "not-followed"
  /** A shard of agents does not run, or has not backed up its streams in time. */
  | "no-shard"
  /** With all accounts: an account cannot be read, or a server or a domain cannot be seen. */
  | "no-access"
  /** The system account sees streams in accounts that the agent does not back up. */
  | "not-covered"
  /** A person has to say which site some servers are. */
  | "site"
  /** Stored by releases before 2.0.0, which wrote to an unencrypted repository despite RELIGHT_PASSWORD. */
  | "unencrypted"
  /** Snapshots that `site move` has set aside may have messages that the site lacks. */
  | "set-aside"
  | "slow-restore"
  | "damaged"
  /** Backups need objects that the store has moved to an archive tier. */
  | "archived"
  /** The store refuses to give out objects. They may well be whole. */
  | "unreadable"
  /** A lifecycle rule of the bucket deletes the objects of the repository, or of a copy, by their age. */
  | "expiring"
  /** The locks that keep backups from being deleted are not renewed. */
  | "no-locks"
  /** Backups of a stream differed from the server, and the stream was stored again. */
  | "differed"
  | "no-verification"
  /** Old backups are not being deleted, so the repository grows. */
  | "no-retention"
  /** The last drill of a stream did not bring everything back. */
  | "failed-drill"
  /** Streams were not restored by a drill for long. */
  | "no-drill"
  /** A further repository has no new copies for long, or the last run failed. */
  | "no-copy"
  /**
   * A server, a stream's group or the whole cluster has been in trouble for a while. Only the agent that watches it
   * knows. Or a replica is damaged.
   */
  | "cluster"
  /** A consumer is or was ahead of its stream, and so skips messages. */
  | "consumer"
  /** A limit has removed backed-up messages before a consumer received them. */
  | "expired-backlog"
  /** Messages have left a stream before a consumer received them: too few for a loss, or because a limit was lowered. */
  | "removed-messages"
  /** A consumer has passed messages without receiving them, as after its recreation or a change of its filter. */
  | "skipped-messages"
  /** A stream vanished, was created anew, or lost messages that it had. */
  | "history";

/** Tells alarms of one kind apart. */
export type AlarmCode =
  | LossKind
  /** A loss of an unknown kind: a restore has opened it, or an older release has found it. */
  | "loss"
  /** A restore has left out the stream's history. */
  | "tail"
  /** An undo or merge was killed. */
  | "unfinished"
  /** A killed restore has left the stream blocked. */
  | "blocked"
  /** The server failed to load the stream. */
  | "not-loaded"
  | "damaged-replica"
  /** A followed stream is behind, or its follower does not run. Its RPO is still met. */
  | "not-followed"
  | "no-follower"
  /** The cluster has lost messages with a server's disk. */
  | "lost-disk"
  /** One stream's Raft group is in trouble. */
  | "stream-group";

export interface Alarm {
  /** The same as long as it lasts. Do not parse it: see `code`. */
  readonly id: string;
  readonly kind: AlarmKind;
  /** Not set if `kind` says it all. */
  readonly code?: AlarmCode | undefined;
  /** The shard of a `no-shard` alarm, such as "2/4", the consumer of an `expired-backlog` or `skipped-messages` alarm, the replaced account of a `no-backup` alarm, or the "ACCOUNT/STREAM" of a `stream-group` alarm. */
  readonly subject?: string | undefined;
  /** Of a loss: when a backup or a restore detected it; RFC 3339. */
  readonly detectedAt?: string | undefined;
  /** Of a loss: the request that caused it, if its audit event was recorded. */
  readonly audit?: AuditEvidence | undefined;
  /** Of a loss: the stream has vanished with its account, so an undo cannot restore it. */
  readonly unreachableAccount?: true | undefined;
  readonly account: string | null;
  /** Its name for people, if `account` is a key. */
  readonly accountName?: string | undefined;
  readonly stream: string | null;
  /** Of the cluster's alarms: the keys of the streams whose trouble it explains. They get no alarms of their own. The first notification of an incident lists its streams here too. */
  readonly streams?: readonly string[] | undefined;
  /** Of a late shard or site: the keys of some late streams, whose backups will show that it has recovered. Not sent. */
  readonly witnesses?: readonly string[] | undefined;
  /** What is wrong. Only the text of the kinds `cluster`, `damaged` and `history` changes while the alarm lasts. */
  readonly text: string;
  /** Why, if that is known. `text` ends with it. */
  readonly cause?: string;
  /** What to do. */
  readonly hint: string;
  /** The commands of the hint that have a role. They are derived on each reading, and neither stored nor sent. */
  readonly actions?: readonly Action[] | undefined;
  /** The same for all losses with one cause. `--lost` takes it. */
  readonly incident?: string | undefined;
  /** When it began, if the facts tell that; RFC 3339. */
  readonly since?: string | undefined;
  /** It ends then; null: when its reason is gone. */
  readonly until: string | null;
}

/** An alarm whose commands still lack the flags that lead to the repository and the servers. */
export type DraftAlarm = Omit<Alarm, "hint"> & { readonly hint: Hint | string };

/** Whether it is about a damaged replica. Unlike the cluster's other alarms, it follows from a report. Pure. */
export const isOfReplica = ({ code }: Pick<Alarm, "code">): boolean => code === "damaged-replica";

/** The operator chose to restore only the tail, and the rest is still in a backup. That is a warning. Pure. */
export const isTailRestore = ({ code }: Pick<Alarm, "code">): boolean => code === "tail";

/** Joins a stream's name and a finding. Stored findings may start with "it", which the name replaces. Pure. */
export const streamAlarmText = (key: string, finding: string): string =>
  finding.startsWith("it ") ? `${key} ${finding.slice("it ".length)}` : `${key}: ${finding}`;

/** Whether only the agent can tell if the alarm still holds. Other readers take its last word. Pure. */
export const isSeenByAgent = (alarm: Pick<Alarm, "code" | "kind">): boolean =>
  (alarm.kind === "cluster" && !isOfReplica(alarm)) || alarm.kind === "unencrypted";

/** Why some work failed, and what to do about it. */
export interface Failure {
  readonly text: string;
  readonly hint: string;
}

export const failureOf = ({ message, hint }: RelightError): Failure => ({ text: message, hint });

type Words = Pick<Alarm, "text" | "cause" | "hint">;

/** The words of an alarm whose cause is known. */
export function causedBy(wrong: string, { text, hint }: Failure): Words {
  // An unexpected error has its stack below, which the log shows.
  const [cause = ""] = text.split(/\n +at /);
  // The default timeout hint is about retrying a command, which does not apply to an alarm.
  const alarmHint = hint === catalogue.TIMEOUT.hint ? "Check that the NATS servers are healthy and reachable." : hint;
  return { text: `${wrong}. Cause: ${cause}`, cause, hint: alarmHint };
}

export const withoutCause = ({ text, cause }: Pick<Alarm, "text" | "cause">): string =>
  cause === undefined ? text : text.replace(`. Cause: ${cause}`, "");

/** Tells the end of an alarm. Its cause is left out, which would read like new trouble. */
export const overText = (alarm: Pick<Alarm, "text" | "cause">): string => `Resolved: ${withoutCause(alarm)}`;

/** The words of an alarm about work that is overdue. `work`: set in the agent that does the work. */
export function describeOverdueWork(
  wrong: string,
  failure: Failure | undefined,
  work: { readonly last?: Failure | undefined } | undefined,
): Words {
  if (failure) return causedBy(wrong, failure);
  if (!work) return { text: wrong, hint: "Make sure the agent is running, and check its logs." };
  // The failure that has made the work late may have passed a moment ago.
  if (work.last) return causedBy(wrong, { ...work.last, text: `unknown. Last error: ${work.last.text}` });
  return causedBy(wrong, {
    text: "the agent was down, could not access the repository, or was delayed by a slow task or a restore",
    hint: "The agent is catching up. Check the agent's logs if this alarm persists.",
  });
}

/** When work that was last done at `last` became overdue. */
export function overdueSince(last: string | undefined, withinMs: number | null | undefined): string | undefined {
  const time = new Date(Date.parse(last ?? "") + (withinMs ?? Number.NaN));
  return Number.isNaN(time.getTime()) ? undefined : time.toISOString();
}

export interface RaisedAlarm extends Omit<Alarm, "actions"> {
  /** When it began, or else when it was first seen. */
  readonly since: string;
  /** The id of the one alarm that receivers get for this one and others with its cause. */
  readonly together?: string | undefined;
  /**
   * The one alarm that receivers get for the streams of one accident. `account` is missing if a release up to 1.4.0 has
   * raised it. That sent an alarm for each stream to `webhook` and `subject`.
   */
  readonly toldAs?:
    | (Pick<Alarm, "id" | "text" | "accountName"> & Partial<Pick<Alarm, "hint" | "kind" | "account">>)
    | undefined;
}

export interface AlarmChanges {
  readonly lasting: readonly RaisedAlarm[];
  readonly began: readonly RaisedAlarm[];
  readonly ended: readonly RaisedAlarm[];
}

/** One message to a receiver of alarms. */
export type AlarmNews = Omit<AlarmChanges, "lasting">;

/** Messages that have not arrived, oldest first. The key is the receiver's place in the configuration: "webhook 0". */
export type UnsentAlarms = Readonly<Record<string, readonly AlarmNews[]>>;

/** Which installation an alarm is from. */
export interface AlarmOrigin {
  /** The same for all agents of a repository. */
  readonly installation: string;
  readonly host: string;
  /** The address of the page. */
  readonly page: string;
}
