import { hintWith } from "../../hints/hint.ts";
import { setAsideRemedy } from "../../repository/losses/loss-remedy.ts";
import { coverage } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { timeText } from "../../text/text.ts";
import type { DraftAlarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";

/** A warning for each stream with set-aside messages, until they are merged or released. Pure. */
export function setAsideAlarms({ setAside = [], newest }: RepositoryFacts): readonly DraftAlarm[] {
  const isCovered = newest.targets ? coverage(newest.targets.content) : () => true;
  const groups = Map.groupBy(setAside.filter(isCovered), ({ snapshot, account }) => `${snapshot} ${account}`);
  return [...groups.values()].flatMap((backups) =>
    backups.map((backup): DraftAlarm => {
      const { account, stream, snapshot, takenAt, since, sites } = backup;
      const { recover, accept } = setAsideRemedy(backup, backups);
      const cause = `a site move set aside snapshot ${snapshot}`;
      const origin = sites ? `were backed up in site ${sites.from}` : "other servers stored";
      return {
        id: `set-aside ${keyOf(backup)} ${snapshot}`,
        kind: "set-aside",
        account,
        stream,
        since,
        until: null,
        text: `${keyOf(backup)} may lack acknowledged messages that ${origin} until ${timeText(takenAt)}. Cause: ${cause}`,
        cause,
        hint: hintWith`Merge the messages into the site with \`${recover}\`. If the site does not need them, clear the alarm with \`${accept}\`.`,
      };
    }),
  );
}
