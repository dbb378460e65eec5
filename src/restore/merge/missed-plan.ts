import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { countText, groupDigits, nameList } from "../../text/text.ts";
import type { MissedMessages } from "../plan/choices.ts";
import { formatConsumerNames } from "../plan/consumer-names.ts";
import type { MergePlan, Refusal, RestorePlan } from "../plan/restore-plan.ts";

/** Adapts the plan of a merge that restores only what one consumer has missed. All of it must fit. Pure. */
export function planForMissed(plan: RestorePlan, { consumer, proven }: MissedMessages): RestorePlan {
  const { merge } = plan;
  if (!merge) return plan;
  const refusal = limitRefusal(plan, merge);
  if (refusal) return { ...plan, action: "refuse", refusals: [refusal, ...plan.refusals] };
  if (merge.way !== "append") return plan;

  // The counters prove that `proven` of them are no duplicates, unless an earlier run has restored some.
  const consumers = merge.consumers.map((one) =>
    one.name === consumer && merge.leftOut.length === 0 && one.gets >= proven
      ? { ...one, twice: Math.min(one.twice, one.gets - proven + (one.liveRepeats ?? 0)) }
      : one,
  );
  const others = consumers.filter(({ name, gets }) => name !== consumer && gets > 0);
  const repeat = `${formatConsumerNames(others)} will also receive the restored messages, even if already processed. To avoid that, add ${Flag.noAppend}`;
  return {
    ...plan,
    warnings: [...(others.length > 0 ? [repeat] : []), ...plan.warnings],
    merge: { ...merge, consumers },
  };
}

function limitRefusal(
  { stream, config }: RestorePlan,
  { removedAgain, returning, staying }: MergePlan,
): Refusal | undefined {
  const withoutRoom = removedAgain.filter(({ limit }) => limit !== "ttl");
  if (withoutRoom.length === 0) return undefined;
  const count = withoutRoom.reduce((sum, { messages }) => sum + messages, 0);
  const limits = [...new Set(withoutRoom.map(({ limit }) => limit))];
  const total = staying + returning.messages + count;
  const raised = limits.map((limit) => (limit === "max_msgs" ? `max_msgs to at least ${groupDigits(total)}` : limit));
  const typed = limits.map((limit) => {
    const doubled = 2 * (limit === "max_msgs" ? total : Number(config[limit]));
    return `--${limit.replaceAll("_", "-")}=${limit === "max_age" ? `${Math.ceil(doubled / 1e9)}s` : doubled}`;
  });
  const edit = shellCommand`nats stream edit ${stream} ${{ typed }}`;
  const lift = limits.includes("max_age") ? ` To remove max_age instead, add ${Flag.liftMaxAge}.` : "";
  return {
    code: "limits",
    text: `${nameList(limits)} must be raised first: the stream has no room for ${countText(count, "missed message")}`,
    hint: `Raise ${nameList(raised)}, and leave room for new messages: \`${edit}\`. Then retry.${lift}`,
  };
}
