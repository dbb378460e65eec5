import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { History } from "../../source/merge/history.ts";
import { mergeHistories } from "../../source/merge/merge-histories.ts";
import { consumersLostInV1 } from "../plan/consumer-positions.ts";
import { firstMaxBytes, type PreparedRestore, prepareRestore, withPlainTarget } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { closedConfig } from "./closed-config.ts";
import type { Sending, TakenStream } from "./swap-order.ts";

export interface RollbackOptions {
  readonly keepOrder?: boolean | undefined;
  readonly choosesPlainForm?: (isLossy: boolean) => boolean;
}

/** The plain form republishes a memory stream, and has no position for some in-memory consumers. Pure. */
export const isPlainFormLossy = (
  config: StreamConfig,
  consumers: readonly ConsumerFacts[],
  { version }: Pick<RestoreTarget, "version">,
): boolean => config.storage === "memory" || consumersLostInV1(consumers, config, version).length > 0;

/**
 * Plans the restore of the streams that a swap has deleted, as one stream with the configuration of the first. The
 * result is verified. `choosesPlainForm` is told whether that form would lose more than speed. Throws RESTORE_REFUSED, and what the safety backups throw.
 */
export async function prepareRollback(
  { taken, mayClose }: Sending,
  planned: RestoreTarget,
  { keepOrder, choosesPlainForm }: RollbackOptions = {},
): Promise<PreparedRestore> {
  const [first, ...later] = taken as readonly [TakenStream, ...TakenStream[]];
  const histories = later.length > 0 ? await Array.fromAsync(taken, ({ saved }) => saved.history()) : undefined;
  const source = histories ? (await mergeHistories(histories as [History], { keepOrder })).source : first.saved.source;
  const originalConfig = withoutAside(first.info.config);
  const backup = await source.describe();
  const target = choosesPlainForm?.(isPlainFormLossy(originalConfig, backup.facts.consumers, planned))
    ? withPlainTarget(planned)
    : planned;
  const config = mayClose ? closedConfig(originalConfig, target.version, target.account) : originalConfig;
  const described = prepareRestore(source, backup, target, { ifExists: "merge", config });
  const prepared = await verifyRestore(described, {});
  // The stream is gone, so an estimate must not stop its return. Expired messages would be gone in any case.
  const refusals = prepared.plan.refusals.filter(({ code }) => code !== "max-age" && !code.startsWith("account-"));
  const plan = { ...prepared.plan, refusals, action: refusals.length > 0 ? "refuse" : "merge" } as const;
  return { ...prepared, plan, firstMaxBytes: firstMaxBytes(plan, prepared.facts, target, true) };
}
