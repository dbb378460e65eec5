import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import { mayStraddle215 } from "../../jetstream/version-rules.ts";
import { formatConsumerNames } from "./consumer-names.ts";
import { withRemarkCodes } from "./remarks.ts";
import type { RestorePlan, RestoreTarget } from "./restore-plan.ts";
import { isSentAsV1 } from "./sent-format.ts";

interface TimerInput {
  readonly consumers: readonly ConsumerFacts[];
  /** See `BackupDescription.lostTimers`. */
  readonly lostTimers: readonly string[] | undefined;
  readonly target: Pick<RestoreTarget, "clustered" | "version">;
}

type PlannedRoute = Pick<RestorePlan, "route" | "format">;

/** Whether the server gets a consumer's pending messages, and not only its ack floor. Pure. */
export function restoresTimers(
  { route, format }: PlannedRoute,
  config: ConsumerFacts["config"],
  { clustered, version }: TimerInput["target"],
): boolean {
  if (route === "by-message" || route === "through-mirror") return false;
  // It depends on which server leads the stream and the meta group at the time, which no plan can know.
  if (clustered && mayStraddle215(version)) return false;
  return isSentAsV1({ route, format }) ? config.mem_storage !== true : !clustered;
}

/** The restored consumers that have pending messages, and will not keep their timers. Pure. */
export function consumersLosingTimers(plan: RestorePlan, { consumers, lostTimers, target }: TimerInput): string[] {
  if (plan.action === "skip" || plan.action === "refuse") return [];
  const restored = new Set(plan.expected.consumers);
  const lost = new Set(lostTimers);
  const isLostInTransfer = ({ state, config }: ConsumerFacts): boolean =>
    (state?.pending ?? 0) > 0 && !restoresTimers(plan, config, target);
  return consumers
    .filter((consumer) => restored.has(consumer.name) && (lost.has(consumer.name) || isLostInTransfer(consumer)))
    .map(({ name }) => name);
}

const namesText = (names: readonly string[]): string => formatConsumerNames(names.map((name) => ({ name })));

export const earlyDeliveryText = (names: readonly string[]): string =>
  `delayed messages (NAK delay or backoff) of ${namesText(names)} may be delivered early, with their delivery counts reset`;

/** Adds one warning for all these consumers. Pure. */
export function withEarlyDeliveryWarning(plan: RestorePlan, names: readonly string[]): RestorePlan {
  if (names.length === 0) return plan;
  const text = earlyDeliveryText(names);
  const remark = { code: "early-delivery", text, detail: namesText(names) } as const;
  return withRemarkCodes({ ...plan, warnings: [...plan.warnings, text] }, [remark]);
}
