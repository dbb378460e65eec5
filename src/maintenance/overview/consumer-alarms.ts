import { hintWith } from "../../hints/hint.ts";
import { lossRemedy } from "../../repository/losses/loss-remedy.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { DraftAlarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

/**
 * An alarm for each stream whose last backup found a consumer that skips messages. `losses`: the alarms of losses, whose
 * undo puts the consumer back too. Pure.
 */
export function consumerAlarms(
  { unexpected, restores, streams: entries }: RepositoryFacts,
  { streams }: RepositoryOverview,
  losses: readonly DraftAlarm[],
): readonly DraftAlarm[] {
  const covered = new Set(streams.filter(({ isPresent }) => isPresent).map(keyOf));
  const lost = new Set(losses.map(({ account, stream }) => `${account}/${stream}`));
  const found = new Map(unexpected.filter(({ code }) => code === "consumer-ahead").map((one) => [keyOf(one), one]));
  return [...found].flatMap(([key, { account, stream, text, at }]): DraftAlarm | [] => {
    const isSeenSince = entries.some((one) => keyOf(one) === key && !one.isSafety && one.takenAt > at);
    const isPutBack = restores.some(
      (one) => keyOf(one) === key && one.at > at && (one.movedConsumers || one.action === "replace"),
    );
    if (!covered.has(key) || lost.has(key) || isSeenSince || isPutBack) return [];
    const { recover, accept } = lossRemedy([{ account, stream }]);
    return {
      id: `consumer-ahead ${key}`,
      kind: "consumer",
      account,
      stream,
      text: `${key}: ${text}`,
      hint: hintWith`Reset the consumer with \`${recover}\`. If the consumer is no longer ahead of the stream and you do not need the skipped messages, clear the alarm with \`${accept}\`.`,
      since: at,
      until: null,
    };
  });
}
