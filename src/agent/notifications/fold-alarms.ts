import { type AlarmChanges, causedBy, type RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { countText, shortNameList } from "../../text/text.ts";

/**
 * Notes which new alarms have one cause: accounts that became unreadable in the same backup, as with a wrong directory
 * of keys. An account that fails later is news of its own. Pure.
 */
export function markTogether({ lasting, began, ended }: AlarmChanges): AlarmChanges {
  const unread = began.filter(({ kind, account }) => kind === "no-access" && account !== null);
  const groups = [...Map.groupBy(unread, ({ since, hint }) => `${since} ${hint}`).values()];
  const ids = new Map(
    groups
      .filter((group) => group.length > 1)
      .flatMap((group) => group.map(({ id, since }) => [id, `${group[0]?.id} and others ${since}`] as const)),
  );
  const marked = (alarm: RaisedAlarm): RaisedAlarm =>
    ids.has(alarm.id) ? { ...alarm, together: ids.get(alarm.id) } : alarm;
  return { lasting: lasting.map(marked), began: began.map(marked), ended };
}

/** Replaces alarms that were marked together by one. That alarm ends when the last of them ends. Pure. */
export function foldChanges({ lasting, began, ended }: AlarmChanges): AlarmChanges {
  const open = new Set(lasting.flatMap(({ together }) => together ?? []));
  return {
    lasting: folded(lasting),
    began: folded(began),
    ended: folded(ended.filter(({ together = "" }) => !open.has(together))),
  };
}

const folded = (alarms: readonly RaisedAlarm[]): readonly RaisedAlarm[] =>
  [...Map.groupBy(alarms, ({ id, together = id }) => together)].map(([id, group]) => {
    const [first] = group as [RaisedAlarm];
    if (first.together === undefined) return first;
    const { kind, since, until, hint, cause = "" } = first;
    const names = group.map(({ account, accountName }) => accountName ?? account ?? "").sort();
    const wrong = `${countText(names.length, "account")} (${shortNameList(names)}) cannot be read, so their streams are not backed up`;
    const text = group.every((one) => one.cause === cause) ? cause : `${cause}, and others that the page shows`;
    return { id, kind, account: null, stream: null, since, until, ...causedBy(wrong, { text, hint }) };
  });
