import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { observeTarget } from "../plan/observe-target.ts";
import { type PreparedRestore, prepareRestore, refusal, setsMaxBytesLast } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import type { WaitBudget } from "../plan/replicas-behind.ts";

/** Carries out a restore: `executeRestore`, passed in to avoid an import cycle. */
export type RestoreAgain = (
  session: Session,
  prepared: PreparedRestore,
  options: {
    readonly tool: string;
    readonly pending: undefined;
    readonly restored: ReadonlyMap<string, number>;
    readonly wait: WaitBudget;
  },
) => Promise<unknown>;

export interface PutBackOptions {
  readonly tool: string;
  /** Restored origins, with their last sequences: the stream continues to copy there. */
  readonly origins: ReadonlyMap<string, number>;
  readonly restore: RestoreAgain;
}

/** Restores a safety backup. There is no signal, because a cancelled command must still put the stream back. */
export async function putBackStream(
  session: Session,
  source: BackupSource,
  { tool, origins, restore }: PutBackOptions,
): Promise<void> {
  const target = await observeTarget(session);
  const prepared = await verifyRestore(
    prepareRestore(source, await source.describe(), target, { ifExists: "fail" }),
    {},
  );
  // The stream is gone, so an estimate must not stop its return. Expired messages would be gone in any case.
  const refusals = prepared.plan.refusals.filter(({ code }) => code !== "max-age" && !code.startsWith("account-"));
  const plan = { ...prepared.plan, refusals, action: "create" as const };
  if (refusals.length > 0) throw refusal({ ...prepared, plan });
  const options = { tool, pending: undefined, restored: origins, wait: { leftMs: 0 } };
  await restore(
    session,
    { ...prepared, plan, isMaxBytesLast: setsMaxBytesLast(plan, prepared.facts, target) },
    options,
  );
}
