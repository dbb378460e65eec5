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

/** Deletions are backed up one by one as they happen, so the streams of one accident are found moments apart. */
const gatherMs = { quiet: 4_000, max: 30_000 };

/** Returns whether a new alarm waits for further streams of its accident, so that all are in one notification. Pure. */
export function gatheringFinder(
  open: readonly Alarm[],
  found: readonly Alarm[],
  at: string,
): (alarm: Alarm) => boolean {
  const ids = new Set(open.map(({ id }) => id));
  const ageOf = ({ since = "" }: Alarm): number => Math.abs(Date.parse(at) - Date.parse(since));
  const ages = found.filter((alarm) => isOfAccident(alarm) && !ids.has(alarm.id)).map(ageOf);
  const isRecent = ages.some((ms) => ms < gatherMs.quiet);
  return (alarm) => isRecent && isOfAccident(alarm) && ageOf(alarm) < gatherMs.max;
}

/** It is about an account that has replaced another. */
const isOfSuccessor = ({ kind, subject }: Alarm): boolean => kind === "no-backup" && subject !== undefined;

const isOfAccident = (alarm: Alarm): boolean =>
  alarm.kind === "consumer" ||
  isOfSuccessor(alarm) ||
  ["vanished", "created-anew", "went-back"].includes(alarm.code ?? "");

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
        first.kind === "no-access" ? { together: id } : { toldAs: { id, kind: first.kind, ...accidentWords(group) } };
      return group.map((one) => [one.id, mark] as const);
    }),
  );
  const marked = (alarm: RaisedAlarm): RaisedAlarm => ({ ...alarm, ...marks.get(alarm.id) });
  return { lasting: lasting.map(marked), began: began.map(marked), ended };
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

/** The same for the streams of an accident. Pure. */
export const foldIncidents = (changes: AlarmChanges): AlarmChanges =>
  fold(changes, ({ toldAs }) => toldAs?.id, ofIncident);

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

type Words = Pick<RaisedAlarm, "text" | "cause" | "hint" | "incident" | "code"> & Partial<Pick<RaisedAlarm, "kind">>;

function ofIncident(group: Group): Words {
  const [first] = group;
  // Alertmanager identifies an alert by its kind too, so that must not depend on which alarms remain.
  const { kind = first.kind, text = first.text, hint = first.hint } = first.toldAs ?? {};
  // The code determines the severity.
  const isWarning = group.every(isTailRestore);
  return { kind, text, hint, incident: first.incident, ...(isWarning && { code: "tail" }) };
}

function ofAccounts(group: Group): Words {
  const [{ hint, cause = "" }] = group;
  const names = group.map(({ account, accountName }) => accountName ?? account ?? "").sort();
  const wrong = `cannot access or back up ${countText(names.length, "account")} (${shortNameList(names)})`;
  const text = group.every((one) => one.cause === cause) ? cause : `${cause} (see the web UI for other causes)`;
  return causedBy(wrong, { text, hint });
}
