import { createHash } from "node:crypto";
import { RelightError } from "../../../errors.ts";
import { shellCommand } from "../../../hints/shell-command.ts";
import { streamsToRelease } from "../../../maintenance/overview/lost-streams.ts";
import { planReleases, type ReleasePlan, releaseStreams } from "../../../maintenance/release/release-stream.ts";
import type { LossStatus } from "../../../repository/losses/loss-status.ts";
import { readLossStatus } from "../../../repository/losses/read-loss-status.ts";
import type { Repository } from "../../../repository/repository.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { lossText } from "../../../repository/snapshots/loss-record.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import type { ReleasedLoss, ReleaseOrder, ReleasePlanDocument, ReleaseRequest } from "../api.ts";
import type { JobOrder } from "./jobs.ts";
import type { Servers } from "./servers.ts";

/** Lists everything that accepting the loss would give up. Throws what `streamsToRelease` throws. */
export async function planLossRelease(repository: Repository, request: ReleaseRequest): Promise<ReleasePlanDocument> {
  return (await readRelease(repository, request)).document;
}

/** The job of "Accept the loss". Throws NO_STREAMS, PLAN_OUTDATED, and USAGE for a wrong confirmation. */
export async function releaseJob(
  repository: Repository,
  { tool, repositoryOptions: typed }: Servers,
  order: ReleaseOrder,
): Promise<Omit<JobOrder, "user">> {
  const { incident } = order;
  const { keys, plans, document, describe } = await readRelease(repository, order);
  const requireConfirmed = (current: readonly ReleasePlan[]): void => {
    if (digestOf(current.flatMap(describe)) === order.plan) return;
    throw new RelightError("PLAN_OUTDATED", "the open losses have changed since they were listed", {
      hint: "Nothing was released. Review the current losses, then confirm again.",
    });
  };
  requireConfirmed(plans);
  if (order.confirm !== document.confirm) throw new RelightError("USAGE", `type "${document.confirm}" to confirm`);
  return {
    kind: "release",
    what: `Accept data loss in ${shortNameList(keys)}`,
    command: shellCommand`relight release ${incident ? [] : keys} --lost ${incident} ${{ typed }}`,
    steps: [],
    work: async () => {
      // Race: a backup may record another loss before the release reads the repository again.
      await releaseStreams(repository, keys, { tool, check: requireConfirmed });
      return "Data loss accepted. Retention can now delete the backups from before the loss.";
    },
  };
}

async function readRelease(repository: Repository, { incident, account, stream = "" }: ReleaseRequest) {
  const keys = await streamsToRelease(repository, incident ?? true, incident ? [] : [`${account}/${stream}`]);
  const plans = await planReleases(repository, keys);
  const statusOf = await readLossStatus(
    repository,
    plans.map(({ entry }) => entry),
  );
  const describe = (plan: ReleasePlan): readonly ReleasedLoss[] => describeLosses(plan, statusOf(plan.entry));
  const losses = plans.flatMap(describe);
  const confirm = incident || keys.length > 1 ? countText(keys.length, "stream") : stream;
  const document: ReleasePlanDocument = { losses, confirm, plan: digestOf(losses) };
  return { keys, plans, document, describe };
}

/** It leaves out the counts that ordinary traffic changes, because the digest covers every word. */
function describeLosses(
  { entry, isGone, kept, consumers = [], backlogs = [], removed, isUncompared }: ReleasePlan,
  status: LossStatus,
): readonly ReleasedLoss[] {
  const stream = keyOf(entry);
  const others = [
    ...consumers.map((name) => `consumer "${name}" lost its position`),
    ...backlogs.map(({ consumer }) => `a limit removed messages before consumer "${consumer}" received them`),
    ...(removed ? [`${countText(removed, "message")} removed without an alarm`] : []),
    ...(isUncompared ? ["an unreadable backup prevented a check for data loss"] : []),
  ];
  return [
    ...kept.map(({ takenAt, messages, reason }, index) => {
      // A run gives an unchanged backup a later time, and the loss is recorded under that one.
      const newer = kept[index - 1]?.takenAt;
      const isOfBackup = ({ backupAt }: { readonly backupAt: string }): boolean =>
        backupAt >= takenAt && (!newer || backupAt < newer);
      const record = entry.losses?.findLast(isOfBackup);
      const isOpen = (isGone && index === 0) || status.losses.some(isOfBackup);
      return {
        stream,
        text: record ? lossText(record) : reason,
        backup: { at: record?.backupAt ?? takenAt, messages },
        ...(!isOpen && { isClosed: true }),
      };
    }),
    ...others.map((text) => ({ stream, text })),
  ];
}

const digestOf = (losses: readonly ReleasedLoss[]): string =>
  createHash("sha256").update(JSON.stringify(losses)).digest("hex");
