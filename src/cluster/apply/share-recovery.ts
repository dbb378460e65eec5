import { asRelightError } from "../../errors.ts";
import { readLedgerFile } from "../ledger/ledger-file.ts";
import { SharedRecovery } from "../ledger/shared-recovery.ts";
import type { LeftOver, RecoveryOptions, RecoveryRequest } from "./recovery-request.ts";

/**
 * Takes over the pending work in the request's repository. Undefined without one. Throws the repository's errors.
 */
export async function openSharedRecovery(
  { repository, system, ledger }: Pick<RecoveryRequest, "repository" | "system" | "ledger">,
  newBackups: string,
  { onEvent }: RecoveryOptions,
): Promise<SharedRecovery | undefined> {
  const onWarning = (text: string): void => onEvent?.({ kind: "warning", text });
  const cluster = system.info?.cluster;
  if (repository && cluster) return await SharedRecovery.open({ repository, cluster, ledger, newBackups, onWarning });
  if ((await readLedgerFile(ledger))?.shared?.pending.length) {
    onWarning("this recovery was started with -r. Pass -r again so that other hosts can see its progress.");
  }
  return undefined;
}

/** Writes the end of a run to the repository. Returns the problems that could mislead a run on another host. */
export async function endSharedRecovery(shared: SharedRecovery | undefined): Promise<readonly LeftOver[]> {
  const left: LeftOver[] = (shared?.damaged ?? []).map((name) => ({
    step: null,
    text: `cannot read ${name} in the repository; it may list unfinished steps of an earlier recovery`,
    hint:
      "Rerun the command on the host that started the earlier recovery, or check the streams manually. Then delete " +
      "the unreadable object.",
  }));
  await shared?.share({ hasEnded: true }).catch((thrown: unknown) => {
    const { message, hint } = asRelightError(thrown);
    left.push({ step: null, text: `failed to save the recovery progress to the repository: ${message}`, hint });
  });
  return left;
}
