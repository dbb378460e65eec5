import { type AlarmChanges, causedBy, isTailRestore, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { incidentText } from "../../maintenance/overview/incident-text.ts";
import { countText, shortNameList } from "../../text/text.ts";

type Group = readonly [RaisedAlarm, ...RaisedAlarm[]];

/**
 * Notes which new alarms have one cause: the losses of an incident, and accounts that became unreadable in the same
 * backup, as with a wrong directory of keys. What follows later is news of its own. Pure.
 */
export function markTogether({ lasting, began, ended }: AlarmChanges): AlarmChanges {
  const causeOf = ({ id, incident, kind, account, since, hint }: RaisedAlarm): string =>
    incident ?? (kind === "no-access" && account !== null ? `${since} ${hint}` : id);
  const marks = new Map(
    [...Map.groupBy(began, causeOf).values()].flatMap((group) => {
      const [first, second] = group;
      if (!first || !second) return [];
      const id = `${first.id} and others ${first.since}`;
      const mark = first.incident ? { toldAs: { id, text: incidentText(group) } } : { together: id };
      return group.map((one) => [one.id, mark] as const);
    }),
  );
  const marked = (alarm: RaisedAlarm): RaisedAlarm => ({ ...alarm, ...marks.get(alarm.id) });
  return { lasting: lasting.map(marked), began: began.map(marked), ended };
}

/** Replaces the alarms of accounts that were marked together by one. Pure. */
export const foldChanges = (changes: AlarmChanges): AlarmChanges =>
  fold(changes, ({ together }) => together, ofAccounts);

/** The same for the losses of an incident. Pure. */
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

type Words = Pick<RaisedAlarm, "text" | "cause" | "hint" | "incident" | "code">;

function ofIncident(group: Group): Words {
  const [{ toldAs, text, hint, incident }] = group;
  // The code determines the severity.
  const isWarning = group.every(isTailRestore);
  return { text: toldAs?.text ?? text, hint, incident, ...(isWarning && { code: "tail" }) };
}

function ofAccounts(group: Group): Words {
  const [{ hint, cause = "" }] = group;
  const names = group.map(({ account, accountName }) => accountName ?? account ?? "").sort();
  const wrong = `cannot access or back up ${countText(names.length, "account")} (${shortNameList(names)})`;
  const text = group.every((one) => one.cause === cause) ? cause : `${cause} (see the web UI for other causes)`;
  return causedBy(wrong, { text, hint });
}
