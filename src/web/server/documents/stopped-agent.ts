import { shellCommand } from "../../../hints/shell-command.ts";
import { type AlarmKind, withoutCause } from "../../../maintenance/overview/alarm.ts";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { type HeldLease, lastsMs } from "../../../repository/leases/lease-objects.ts";
import { timeText } from "../../../text/text.ts";
import type { AlarmRow } from "../api.ts";

const ofBackups: readonly AlarmKind[] = ["no-backup", "no-access", "stream-not-backed-up"];
const ofJobs: readonly AlarmKind[] = [...ofBackups, "no-copy", "no-drill", "no-verification", "no-retention"];

export const startAgentHint = `Start the agent's service or pod, or run: ${shellCommand`relight agent`}`;

/**
 * The sentence for an agent that has stopped, and the alarms without the errors that it had before. Undefined if it
 * runs, or if commands have taken over its backups. Pure.
 */
export function stoppedAgent(
  lease: HeldLease | undefined,
  { streams, unexpected, newest }: RepositoryFacts,
  alarms: readonly AlarmRow[],
): { readonly notice: string; readonly alarms: readonly AlarmRow[] } | undefined {
  if (lease === undefined || lease.isRunning || newest.targets === undefined) return undefined;
  const { seenAt } = lease;
  // A killed agent may have worked for a moment after it last renewed its lease.
  const isLater = (time: string): boolean => Date.parse(time) > Date.parse(seenAt) + lastsMs;
  const isBackedUpSince = streams.some(({ takenAt }) => isLater(takenAt));
  if (isBackedUpSince && !alarms.some(({ kind }) => ofBackups.includes(kind))) return undefined;
  const notice = `The agent is not running. It was last seen at ${timeText(seenAt)}.`;
  // The errors of later commands are still news.
  if (isBackedUpSince || unexpected.some(({ at }) => isLater(at))) return { notice, alarms };
  const cause = "the agent is not running";
  const blamed = (alarm: AlarmRow): AlarmRow =>
    ofJobs.includes(alarm.kind) && alarm.code === undefined
      ? { ...alarm, text: `${withoutCause(alarm)}. Cause: ${cause}`, cause, cure: startAgentHint }
      : alarm;
  return { notice, alarms: alarms.map(blamed) };
}
