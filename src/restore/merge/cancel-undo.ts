import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { checkSendersSince } from "../job/around/check-sender.ts";
import type { RestoreLog } from "../job/restore-log.ts";
import type { SwapJournal } from "../journal/swap-journal.ts";
import { type Findings, joinFindings } from "../plan/fault.ts";
import { swapGapText } from "../plan/loss-report.ts";
import { killedSwapGaps } from "../plan/plain-publishes.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import { openStream } from "../swap/block-publishers.ts";
import { withdrawSwap } from "../swap/withdraw-swap.ts";

export interface CancelledUndo extends Findings {
  /** False if no swap of the stream had begun. */
  readonly wasBegun: boolean;
}

interface CancelOptions {
  readonly openJournal: () => Promise<SwapJournal>;
  /** Its notice takes the place of the killed swap's, which would keep backups from the stream. */
  readonly log: Pick<RestoreLog, "announce">;
  readonly dryRun: boolean;
}

/**
 * Takes back what a killed swap has done before it saved the stream: the hold of its consumers, and the block of its
 * publishers. Throws LOCKED, RESTORE_REFUSED if the swap has got further, and what the API throws.
 */
export async function cancelUndo(
  context: EventContext<StreamRestoreEvent>,
  session: Session,
  stream: string,
  { openJournal, log, dryRun }: CancelOptions,
): Promise<CancelledUndo> {
  const { api } = session;
  using lock = new StreamLock(context, api);
  await lock.take([stream]);
  const journal = await openJournal();
  const unfinished = await journal.unfinished(stream);
  const info = await api.findStream(stream);
  const { stage } = holderOf(info);
  const mayHaveDeleted = unfinished !== undefined && (unfinished.saved.length > 0 || !info);
  // Without a journal entry, nothing shows that a blocked stream is the one from before the swap.
  const mayBeReplacement = stage === "restored" || (stage !== undefined && !unfinished);
  if (mayHaveDeleted || mayBeReplacement) {
    throw new RelightError("RESTORE_REFUSED", `the rebuild of "${stream}" can no longer be cancelled`, {
      hint: hintWith`To finish the rebuild, rerun the interrupted command or run: ${suggested`relight undo ${stream}`}`,
    });
  }
  if (!dryRun) await log.announce([stream]);
  const { consumers } = info ? await api.consumers(stream) : { consumers: [] };
  const wasBegun = unfinished !== undefined || consumers.some(({ config }) => isMarked(config));
  if (!info || !wasBegun || dryRun) return { wasBegun, faults: [], notes: [] };
  if (stage) await openStream(session, withoutAside(info.config));
  const findings = await withdrawSwap(context, api, journal, withoutAside(info.config), { endsKeeping: true });
  await journal.close();
  const opened = { ...info, config: withoutAside(info.config) };
  const missed = stage && unfinished ? await checkSendersSince(context, api, opened, Date.parse(unfinished.since)) : {};
  const gaps = killedSwapGaps(opened.config, stage && unfinished?.since, clockOf(context).now());
  return { wasBegun, ...joinFindings([findings, missed, { notes: gaps.map(swapGapText) }]) };
}
