import { listLog } from "../../repository/log/log-names.ts";
import type { Repository } from "../../repository/repository.ts";
import { planRetention } from "../../repository/retention/plan-retention.ts";
import type { ForgetPolicy } from "../../repository/retention/policy.ts";
import { earlierClock, readRetentionState } from "../../repository/retention/retention-facts.ts";
import { retryIfForgotten } from "../../repository/snapshots/find-snapshot.ts";
import { dayMs } from "../../time/duration.ts";

/** Whether a policy removes something more than a day old that it would keep if `rule` were `longerMs`. */
export async function isOldDataAtStake(
  repository: Repository,
  policy: ForgetPolicy,
  { rule, longerMs }: { readonly rule: "withinMs" | "momentsMs"; readonly longerMs: number },
): Promise<boolean> {
  if (rule === "momentsMs") {
    const now = await earlierClock(repository);
    const { objects } = await listLog(repository.store);
    const minAgeMs = Math.max(dayMs, policy.momentsMs ?? 0);
    return objects.some(({ until }) => +now - until > minAgeMs && +now - until <= longerMs);
  }
  const state = await retryIfForgotten(() => readRetentionState(repository, policy));
  const longer = planRetention(state, { ...policy, withinMs: longerMs });
  return planRetention(state, policy).streams.some(({ removed }, index) => {
    const [oldestRange] = removed.intersection(longer.streams[index]?.kept ?? removed);
    const oldest = oldestRange && state.snapshots[oldestRange[0] - 1];
    return oldest !== undefined && +state.now - +oldest.time > dayMs;
  });
}
