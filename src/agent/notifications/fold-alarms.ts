import {
  type Alarm,
  type AlarmChanges,
  causedBy,
  isTailRestore,
  type RaisedAlarm,
} from "../../maintenance/overview/alarm.ts";
import { incidentText } from "../../maintenance/overview/incident-text.ts";
import { countText, shortNameList } from "../../text/text.ts";

type Group = readonly [RaisedAlarm, ...RaisedAlarm[]];

/** Purges and deletions are backed up one by one as they happen, so the streams of one accident are found moments apart. */
const gatherMs = { quiet: 4_000, max: 30_000 };
/** The names of this many streams fit well into the default `max_payload` of NATS. */
const maxListedStreams = 500;

export interface Gathering {
  /** The ids of the alarms that are not sent yet. */
  readonly waiting: ReadonlySet<string>;
  /** Set if they wait for backups of all accounts that begin at this time or later; RFC 3339. */
  readonly backupFrom?: string | undefined;
}

interface GatheringInput {
  /** RFC 3339, like the other times. */
  readonly at: string;
  /** When the last backup of each account began. */
  readonly triedAt: readonly (string | undefined)[];
  /** The keys of all streams that exist. */
  readonly streams: readonly string[];
}

/**
 * Decides which new alarms wait for the rest of their accident, so that all are in one notification. An audit event causes
 * a backup of its own stream only, and an emptied bucket causes none. So once the events have stopped, the alarms also wait
 * for a backup of the other streams. Pure.
 */
export function planGathering(fresh: readonly Alarm[], { at, triedAt, streams }: GatheringInput): Gathering {
  const gathered = fresh.filter((alarm) => isOfAccident(alarm) && alarm.since !== undefined);
  const foundAt = ({ since = "" }: Alarm): number => Date.parse(since);
  const ages = gathered.map((alarm) => Math.abs(Date.parse(at) - foundAt(alarm)));
  if (ages.some((ms) => ms >= gatherMs.max)) return { waiting: new Set() };
  const waiting = new Set(gathered.map(({ id }) => id));
  const lastEventMs = gathered.reduce((last, alarm) => (alarm.audit ? Math.max(last, foundAt(alarm)) : last), 0);
  const lost = new Set(gathered.map(streamKey));
  if (lastEventMs > 0 && streams.some((key) => !lost.has(key))) {
    const backupFrom = new Date(lastEventMs + gatherMs.quiet).toISOString();
    if (triedAt.some((time = "") => time < backupFrom)) return { waiting, backupFrom };
  }
  return { waiting: ages.some((ms) => ms < gatherMs.quiet) ? waiting : new Set() };
}

const streamKey = ({ account, stream }: Alarm): string => `${account}/${stream}`;

/** It is about an account that has replaced another. */
const isOfSuccessor = ({ kind, subject }: Alarm): boolean => kind === "no-backup" && subject !== undefined;

const isOfAccident = (alarm: Alarm): boolean =>
  alarm.kind === "consumer" ||
  isOfSuccessor(alarm) ||
  ["vanished", "created-anew", "went-back", "messages-lost"].includes(alarm.code ?? "");

/**
 * Notes which new alarms have one cause: the losses of an incident, the skipping consumers and rollbacks that a power cut
 * leaves, both names of a renamed account, and accounts that became unreadable in the same backup.
 * What follows later is news of its own. Pure.
 */
export function markTogether({ lasting, began, ended }: AlarmChanges): AlarmChanges {
  const rollback = began.find(({ code }) => code === "went-back");
  const causeOf = (alarm: RaisedAlarm): string => {
    const { id, incident, kind, account, subject, since, hint } = alarm;
    const loss = isOfSuccessor(alarm) && began.find((other) => other.unreachableAccount && other.account === subject);
    if (loss) return causeOf(loss);
    if (kind === "consumer") return rollback ? causeOf(rollback) : kind;
    if (kind === "set-aside") return hint;
    return incident ?? (kind === "no-access" && account !== null ? `${since} ${hint}` : id);
  };
  const marks = new Map(
    [...Map.groupBy(began, causeOf).values()].flatMap((group) => {
      const [first, second] = group;
      if (!first || !second) return [];
      const id = `${first.id} and others ${first.since}`;
      const mark =
        first.kind === "no-access"
          ? { together: id }
          : { toldAs: { id, kind: first.kind, ...sharedAccount(first, group), ...accidentWords(group) } };
      return group.map((one) => [one.id, mark] as const);
    }),
  );
  const marked = (alarm: RaisedAlarm): RaisedAlarm => ({ ...alarm, ...marks.get(alarm.id) });
  return { lasting: lasting.map(marked), began: began.map(marked), ended };
}

/** Receivers may route by it. */
function sharedAccount(
  { account, accountName }: Alarm,
  group: readonly Alarm[],
): Pick<Alarm, "account" | "accountName"> {
  if (group.some((other) => other.account !== account)) return { account: null };
  return { account, ...(accountName !== undefined && { accountName }) };
}

function accidentWords(group: readonly RaisedAlarm[]): Omit<NonNullable<RaisedAlarm["toldAs"]>, "id"> {
  const { consumer: skipping = [], "no-backup": successors = [] } = Object.groupBy(group, ({ kind }) => kind);
  const losses = group.filter(({ kind }) => kind !== "consumer" && kind !== "no-backup");
  if (losses.length === group.length) return { text: incidentText(losses) };
  const texts = [losses, skipping].flatMap((part) => (part.length > 1 ? incidentText(part) : (part[0]?.text ?? [])));
  const [successor] = successors;
  if (successor) return { text: [...texts, successor.text].join("; "), hint: `${successor.hint} ${losses[0]?.hint}` };
  // No command resets the consumers of several streams.
  const others = "`relight status` lists the command for each other stream.";
  return { text: texts.join("; "), hint: `${group[0]?.hint} ${others}` };
}

/** Replaces the alarms of accounts that were marked together by one. Pure. */
export const foldChanges = (changes: AlarmChanges): AlarmChanges =>
  fold(changes, ({ together }) => together, ofAccounts);

/**
 * The same for the streams of an accident. `listedStreams`: earlier releases sent this receiver an alarm for each stream.
 * Those that are still open have to end under their own ids. Pure.
 */
export function foldIncidents(changes: AlarmChanges, { listedStreams = false } = {}): AlarmChanges {
  const idOf = ({ toldAs }: RaisedAlarm): string | undefined =>
    listedStreams && toldAs?.account === undefined ? undefined : toldAs?.id;
  const folded = fold(changes, idOf, ofIncident);
  const members = Map.groupBy(changes.began, idOf);
  const began = folded.began.map((alarm) => {
    const keys = members.get(alarm.id)?.flatMap((member) => (member.stream === null ? [] : streamKey(member)));
    return keys ? { ...alarm, streams: [...new Set(keys)].sort().slice(0, maxListedStreams) } : alarm;
  });
  return { ...folded, began };
}

/** The one alarm ends when the last of those ends that it stands for. */
function fold(
  { lasting, began, ended }: AlarmChanges,
  idOf: (alarm: RaisedAlarm) => string | undefined,
  wordsOf: (group: Group) => Words,
): AlarmChanges {
  const folded = (alarms: readonly RaisedAlarm[]): readonly RaisedAlarm[] =>
    [...Map.groupBy(alarms, (one) => idOf(one) ?? one.id)].map(([id, group]) => {
      const [first, ...others] = group as [RaisedAlarm];
      const { kind, since, until } = first;
      return id === first.id
        ? first
        : { id, kind, account: null, stream: null, since, until, ...wordsOf([first, ...others]) };
    });
  const open = new Set(lasting.flatMap((one) => idOf(one) ?? []));
  return {
    lasting: folded(lasting),
    began: folded(began),
    ended: folded(ended.filter((one) => !open.has(idOf(one) ?? ""))),
  };
}

type Words = Pick<RaisedAlarm, "text" | "cause" | "hint" | "incident" | "code"> &
  Partial<Pick<RaisedAlarm, "kind" | "account" | "accountName">>;

function ofIncident(group: Group): Words {
  const [first] = group;
  // Alertmanager identifies an alert by its kind too, so that must not depend on which alarms remain.
  const { kind = first.kind, text = first.text, hint = first.hint, account = null, accountName } = first.toldAs ?? {};
  // The code determines the severity.
  const isWarning = group.every(isTailRestore);
  return {
    kind,
    account,
    ...(accountName !== undefined && { accountName }),
    text,
    hint,
    incident: first.incident,
    ...(isWarning && { code: "tail" }),
  };
}

function ofAccounts(group: Group): Words {
  const [{ hint, cause = "" }] = group;
  const names = group.map(({ account, accountName }) => accountName ?? account ?? "").sort();
  const wrong = `cannot access or back up ${countText(names.length, "account")} (${shortNameList(names)})`;
  const text = group.every((one) => one.cause === cause) ? cause : `${cause} (see the web UI for other causes)`;
  return causedBy(wrong, { text, hint });
}
