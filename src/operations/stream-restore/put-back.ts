import { readBackup } from "../../backups/read-backup.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { observeTarget } from "./observe-target.ts";
import { type PreparedRestore, prepareRestore } from "./prepare-restore.ts";
import type { Patience } from "./replicas-behind.ts";
import { refusal } from "./restore-refusal.ts";

/** Carries out a restore: `executeRestore`, passed in to avoid an import cycle. */
export type RestoreAgain = (
  session: Session,
  prepared: PreparedRestore,
  options: {
    readonly tool: string;
    readonly debts: undefined;
    readonly restored: ReadonlyMap<string, number>;
    readonly patience: Patience;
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
  directory: string,
  { tool, origins, restore }: PutBackOptions,
): Promise<void> {
  const [stored] = await readBackup(directory);
  if (!stored) return;
  const attempt = async (config?: StreamConfig): Promise<void> => {
    const target = await observeTarget(session);
    const prepared = await prepareRestore(stored, target, { wishes: { ifExists: "fail", config } });
    // The stream is gone, so an estimate must not stop its return. Expired messages would be gone in any case.
    const refusals = prepared.plan.refusals.filter(({ code }) => code !== "max-age" && !code.startsWith("account-"));
    const plan = { ...prepared.plan, refusals, action: "create" as const };
    if (refusals.length > 0) throw refusal({ ...prepared, plan });
    await restore(
      session,
      { ...prepared, plan },
      { tool, debts: undefined, restored: origins, patience: { leftMs: 0 } },
    );
  };
  try {
    await attempt();
  } catch (error) {
    const { config } = stored;
    const isLimited = config !== undefined && (config.max_bytes ?? -1) > 0 && config.sealed !== true;
    if (!isLimited || !isRelightError(error, "RESTORE_FAILED")) throw error;
    // A server needs room for max_bytes and the archive together. In a cluster, no request shows whether it has that.
    await attempt({ ...config, max_bytes: -1 }).catch(() => Promise.reject(error));
    const { config: restored } = await session.api.streamInfo(config.name);
    await session.api.updateStream({ ...restored, max_bytes: config.max_bytes as number }).catch(() => {
      throw new RelightError("RESTORE_FAILED", `its messages are back, but not its max_bytes of ${config.max_bytes}`);
    });
  }
}
