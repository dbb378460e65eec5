import { hintWith } from "../../hints/hint.ts";
import { backlogText } from "../../repository/losses/expired-backlogs.ts";
import { backlogRemedy } from "../../repository/losses/loss-remedy.ts";
import { isAlarming, lossStatusFinder } from "../../repository/losses/loss-status.ts";
import { streamMatcher } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { DraftAlarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

/** A warning for each consumer whose backlog a limit has removed. Pure. */
export function backlogAlarms(facts: RepositoryFacts, overview: RepositoryOverview): readonly DraftAlarm[] {
  const covered = new Set(overview.streams.map(keyOf));
  const expectsPurges = streamMatcher(facts.newest.targets?.content.expectPurges ?? []);
  const statusOf = lossStatusFinder(facts.restores);
  return facts.streams
    .filter((entry) => entry.missed && covered.has(keyOf(entry)) && !expectsPurges(entry))
    .map((entry) => statusOf(entry))
    .flatMap(({ backlogs, losses }) =>
      backlogs.map((backlog): DraftAlarm => {
        const { account, stream, consumer, since } = backlog;
        const { recover, accept } = backlogRemedy(backlog);
        // A release would accept the stream's data loss too.
        const dismissal = losses.some(isAlarming) ? "" : hintWith` If they are not needed, run \`${accept}\`.`;
        return {
          id: `expired-backlog ${keyOf(backlog)} ${consumer}`,
          kind: "expired-backlog",
          subject: consumer,
          account,
          stream,
          text: `${keyOf(backlog)}: ${backlogText(backlog)}`,
          hint: hintWith`Deliver the messages with \`${recover}\`, before retention deletes their backups.${dismissal} To turn this warning off, list the stream under expect_purges.`,
          since,
          until: null,
        };
      }),
    );
}
