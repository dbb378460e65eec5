import { usualLossMs } from "../../repository/losses/unreachable-accounts.ts";
import { type StreamTarget, type Targets, targetFinder } from "../../repository/reports/targets.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

/** Like `targetFinder`, but the agent's strict RPO does not apply to accounts that somebody else backs up. Pure. */
export function effectiveTargetFinder(
  targets: Targets,
): (stream: Pick<StreamEntry, "account" | "stream">) => StreamTarget {
  const accounts = new Set(targets.accounts.map(({ name }) => name));
  const targetOf = targetFinder(targets);
  return (stream) => {
    const promised = targetOf(stream);
    // An account that was never reached has no name, so it may be this one.
    const isOfAgent = accounts.has(stream.account) || accounts.has(null);
    return isOfAgent ? promised : { ...promised, loseAtMostMs: Math.max(promised.loseAtMostMs, usualLossMs) };
  };
}
