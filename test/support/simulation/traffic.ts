import { setTimeout as sleep } from "node:timers/promises";
import { keepsEveryMessage } from "./history.ts";
import type { Installation } from "./installation.ts";

/**
 * Repeats `turn` until the command has ended. A race can last only one round trip, so it starts without pauses. It backs off
 * during a slow command, which keeps the streams small enough to read after every step.
 */
export async function during<Result>(command: Promise<Result>, turn: () => Promise<unknown>): Promise<Result> {
  let isRunning = true;
  const ended = Promise.allSettled([command]).then(() => {
    isRunning = false;
  });
  try {
    for (let turns = 0; isRunning; turns++) {
      await turn();
      if (turns > 100) await sleep(turns / 25);
    }
  } finally {
    await ended;
  }
  return await command;
}

/** Publishes to the streams that lack messages, while a command repairs them. */
export function whilePublishing<Result>({ ledgers, parts }: Installation, command: Promise<Result>): Promise<Result> {
  const damaged = [...ledgers.values()].filter(
    (ledger) =>
      keepsEveryMessage(ledger.spec) &&
      ["limits", "workqueue"].includes(ledger.spec.kind) &&
      ledger.missing("lost").length > 0,
  );
  return during(command, async () => {
    for (const ledger of damaged) ledger.publishedDuringCommand(await parts.application.tryPublish(ledger.spec));
  });
}
