import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { failedToLoad } from "../../jetstream/accounts/load-failures.ts";
import type { Session } from "../../jetstream/session.ts";
import { type ConsumerAccident, consumerAccidents } from "../../repository/losses/consumer-accident.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { shortNameList, timeText } from "../../text/text.ts";
import type { ConsumerUndo } from "../plan/choices.ts";
import { accidentText, locateFiles } from "./accident.ts";
import { Accidents } from "./find-accidents.ts";
import { consumerAt, withAllGaps, withFollowedPosition } from "./former-positions.ts";

export interface ChosenConsumer {
  readonly undo: ConsumerUndo;
  /** Undefined with a time, and for a killed undo. */
  readonly accident?: ConsumerAccident | undefined;
}

/**
 * Finds the position to which an undo puts a consumer: the one at a time, or else the one that it has lost. `last`: the
 * stream's last backup. Throws CONSUMER_NOT_FOUND, RESTORE_REFUSED, and the errors of repository and API.
 */
export async function chooseConsumer(
  repository: Repository,
  session: Session,
  last: StreamEntry,
  { name, at }: { readonly name: string; readonly at: Date | undefined },
): Promise<ChosenConsumer> {
  const { loss, former: all } = await (await Accidents.open(repository, session)).ofConsumers(last);
  // The note of the killed undo has the position.
  if (loss?.kind === "unfinished") return { undo: { name, former: [] } };
  const stream = session.api.account === undefined ? last.stream : keyOf(last);
  const former = all.filter((one) => one.name === name);
  if (loss?.kind === "failed-to-load") throw failedToLoad(locateFiles(loss));
  if (loss && (loss.kind === "deleted" || (!at && former.length === 0))) {
    throw new RelightError("RESTORE_REFUSED", accidentText(loss), {
      context: { stream: last.stream },
      hint: hintWith`Restore the stream together with its consumers: ${suggested`relight undo ${stream}`}`,
    });
  }
  const found = await consumerAt(repository, last, name, at ?? new Date(last.takenAt));
  if (at && found) {
    const lostSince = former.findLast(({ backup = "" }) => backup >= (found.seen.backup ?? ""));
    // A consumer that was deleted later may have received every message up to then.
    const foundAt = lostSince?.foundAt ?? at.toISOString();
    const then = { ...found.seen, cause: "went-back", foundAt, next: lostSince?.next } as const;
    return { undo: { name, former: [await withAllGaps(repository, last, then)], at: at.toISOString() } };
  }
  if (!at && former.length > 0) {
    const exact = await Array.fromAsync(former, async (one) =>
      withAllGaps(repository, last, await withFollowedPosition(repository, last, one)),
    );
    return { undo: { name, former: exact }, accident: consumerAccidents(last, exact)[0] };
  }
  if (found) return { undo: { name, former: [] } };
  const { consumers } = await repository.readRecord(last.record);
  const names = [...new Set([...all, ...consumers.filter(({ config }) => config.durable_name)].map((one) => one.name))];
  throw notInBackup(last.stream, name, at, names);
}

function notInBackup(stream: string, name: string, at: Date | undefined, names: readonly string[]): RelightError {
  const backup = at
    ? `any backup of "${stream}" before ${timeText(at.toISOString())}`
    : `the latest backup of "${stream}"`;
  const known = names.length > 0 && !names.includes(name) ? `Available consumers: ${shortNameList(names)}. ` : "";
  const time = at
    ? "Specify a time after a backup that contains the consumer."
    : `If the consumer was deleted earlier, pass ${Flag.at} with a time before the deletion.`;
  return new RelightError("CONSUMER_NOT_FOUND", `durable consumer "${name}" not found in ${backup}`, {
    context: { stream },
    hint: known + time,
  });
}
