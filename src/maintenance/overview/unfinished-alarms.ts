import { hintWith } from "../../hints/hint.ts";
import { finishAdvice } from "../../jetstream/unfinished-restore.ts";
import { lossRemedy } from "../../repository/losses/loss-remedy.ts";
import { noticeValidMs } from "../../repository/restores/restores-under-way.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { timeText } from "../../text/text.ts";
import type { Alarm, DraftAlarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";

type Named = Readonly<Record<"account" | "stream", string>>;

export const isUnfinished = ({ code }: Pick<Alarm, "code">): boolean => code === "unfinished" || code === "blocked";

/** An alarm for each stream that a killed restore has left blocked or missing. Pure. */
export function unfinishedAlarms(facts: RepositoryFacts): readonly DraftAlarm[] {
  const notes = new Map([...facts.abandoned, ...facts.merging].map((note) => [keyOf(note), note]));
  const told = new Map(toldAlarms(facts).map((alarm) => [keyOf(alarm), alarm]));
  const streams = new Map([...seenLeft(facts), ...notedLeft(facts)].map((one) => [keyOf(one), one]));
  return [...streams].map(([key, { account, stream }]): DraftAlarm => {
    const since = notes.get(key)?.since;
    const { recover } = lossRemedy([{ account, stream }]);
    const about = { kind: "history", account, stream, until: null } as const;
    // The id stays while the alarm lasts, also if the note is found later.
    const id = told.get(key)?.id ?? `unfinished ${key} ${since ?? "blocked"}`;
    if (since === undefined) {
      return {
        ...about,
        id,
        code: "blocked",
        text: `${key} is blocked by an unfinished restore`,
        hint: hintWith`${finishAdvice}: ${recover}`,
      };
    }
    return {
      ...about,
      id,
      code: "unfinished",
      since,
      text: `${key} may be blocked or missing, because an undo or merge that started at ${timeText(since)} did not finish`,
      hint: hintWith`Resume the operation with \`${recover}\`.`,
    };
  });
}

const toldAlarms = ({ newest }: RepositoryFacts): readonly (Alarm & Named)[] =>
  (newest.alarms?.content.lasting ?? [])
    .filter(isUnfinished)
    .map((alarm) => ({ ...alarm, account: alarm.account ?? "", stream: alarm.stream ?? "" }));

/** What the servers have shown to somebody: to this agent now, else to the last agent or to the last backup. */
function seenLeft(facts: RepositoryFacts): readonly Named[] {
  const { seen, blocked, restores, streams, newest } = facts;
  const toldAt = newest.alarms?.at ?? "";
  const isRestored = (one: Named, since: string): boolean =>
    restores.some((restore) => keyOf(restore) === keyOf(one) && restore.at > since);
  const isOpenSince = (one: Named, since: string): boolean =>
    streams.some((entry) => keyOf(entry) === keyOf(one) && entry.takenAt > since) &&
    !blocked.some((other) => keyOf(other) === keyOf(one));
  const earlier = [
    ...toldAlarms(facts).filter((one) => !isRestored(one, one.since ?? toldAt) && !isOpenSince(one, toldAt)),
    // An agent that has reported since then has looked itself.
    ...blocked.filter((one) => !isRestored(one, one.at) && (seen !== undefined || toldAt < one.at)),
  ];
  return [...(seen?.left ?? []), ...earlier.filter(({ account }) => !seen?.accounts.has(account))];
}

/** Merges that no process works on, unless a backup has since seen their streams take messages. */
function notedLeft({ abandoned, blocked, streams }: RepositoryFacts): readonly Named[] {
  return abandoned.filter((note) => {
    const last = streams.find((one) => keyOf(one) === keyOf(note));
    const isSeenSince = last && wasPresent(last) && Date.parse(last.takenAt) > Date.parse(note.since) + noticeValidMs;
    return !isSeenSince || blocked.some((one) => keyOf(one) === keyOf(note));
  });
}
