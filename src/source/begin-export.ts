import { currentOperation } from "../repository/history/operation.ts";
import type { Repository } from "../repository/repository.ts";
import { timeText } from "../text/text.ts";
import type { StreamState } from "./choose-state.ts";

/** Starts the entry in the audit log, if the running operation is an export. Commands that browse share the code. */
export async function beginExport(
  repository: Repository,
  states: readonly StreamState[],
  summary: string,
): Promise<void> {
  const operation = currentOperation();
  if (operation?.kind !== "export") return;
  operation.repository = repository;
  const streams = states.map(({ entry: { account, stream, takenAt } }) => ({
    account,
    stream,
    text: `backup from ${timeText(takenAt)}`,
  }));
  operation.begin({ summary, streams });
  // A closed pipe ends the process at once, so the entry must be stored before any message leaves.
  await operation.whenBegun();
}
