import { shellCommand } from "../../shell-command.ts";
import { isKnown } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { ask } from "./simple-steps.ts";
import type { View } from "./view.ts";

/** Consumers that a restored stream had, and still lacks. The stream is not whole without them. */
export function planPendingConsumers(view: View): readonly PlanStep[] {
  return [...view.memory.values()].flatMap(({ account, name: stream, owedConsumers = [] }) => {
    const key = streamKey(account, stream);
    const health = view.streamsByKey.get(key);
    const there = health?.seen?.consumers;
    if (health?.leader == null || there === undefined || !isKnown(there)) return [];
    return owedConsumers
      .filter(({ name }) => !there.some((one) => one.name === name))
      .map(({ name, ackFloor }) =>
        ask(
          `consumer:${key} > ${name}`,
          `consumer ${key} > ${name} had acknowledged up to ${ackFloor ?? "?"}, but the restored stream lacks it`,
          `Create it again${ackFloor ? ` with opt_start_seq ${ackFloor + 1}` : ""}. If nobody needs it, pass ${shellCommand`--accept ${key}`}.`,
          { target: { account, stream, consumer: name } },
        ),
      );
  });
}
