import { checkArchive, scanArchive } from "../../archive/read/scan-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { unarchivedConsumers } from "../../archive/unarchived-consumers.ts";
import { AcknowledgedCounter } from "../../formats/archive/acknowledged-counter.ts";
import type { RestorePlan } from "./restore-plan.ts";

/**
 * How many messages the restored stream drops because its consumers have acknowledged them.
 * This depends on which consumers are restored, so a manifest cannot say it.
 */
export async function countAcknowledged(
  stored: StoredStream,
  { config, expected }: Pick<RestorePlan, "config" | "expected">,
  signal?: AbortSignal,
): Promise<number> {
  const { retention } = config;
  if (retention !== "interest" && retention !== "workqueue") return 0;
  if (expected.consumers.length === 0 || expected.messages === 0) return 0;
  const { report } = await checkArchive(stored, signal);
  const all = [...report.consumers, ...unarchivedConsumers(stored.manifest)];
  const consumers = all.filter(({ name }) => expected.consumers.includes(name));
  const counter = new AcknowledgedCounter(consumers, retention);
  await scanArchive(stored, { report, signal, messages: (batch) => counter.messages(batch) });
  return counter.count;
}
