import { isMqttStream, MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import { joinFindings } from "../plan/fault.ts";
import { checkSessions } from "./check-sessions.ts";
import { isMqttInUse } from "./mqtt-in-use.ts";
import { restartFault, restartNote } from "./mqtt-texts.ts";

/**
 * Wraps the tasks of MQTT streams, so that the last one to finish checks MQTT as a whole. Its result says whether the
 * servers need a restart, and whether sessions and consumers match.
 */
export function withMqttCheck({ context, session }: RestoreJob, isClustered: boolean, work: Work): Work {
  const begin = async (): Promise<readonly StreamTask[]> => {
    const tasks = await work.begin();
    const mqttTasks = tasks.filter(
      ({ plan }) => isMqttStream(plan.stream) && !["skip", "refuse"].includes(plan.action),
    );
    const replaces = mqttTasks.some(({ plan }) => plan.action === "replace");
    const restores = (name: string): boolean => mqttTasks.some(({ plan }) => plan.stream === name);
    // After a replacement, sessions and consumers can only match if both of their streams were restored.
    const isComparable = !replaces || (restores(MqttStream.sessions) && restores(MqttStream.messages));
    let remaining = mqttTasks.length;
    const run = async (task: StreamTask): Promise<StreamRestoreResult | undefined> => {
      const result = await task.run();
      remaining--;
      if (remaining > 0 || result?.status !== "restored") return result;
      // A replacement deletes the consumer that would show whether a server has the old state.
      const isStale = replaces || (await isMqttInUse(session.api));
      const { done } = result;
      const restart = isStale ? { faults: [restartFault(isClustered)] } : { notes: [restartNote] };
      const findings = joinFindings([done.outcome, restart, isComparable ? await checkSessions(context, session) : {}]);
      return { ...result, done: { ...done, outcome: { ...done.outcome, ...findings } } };
    };
    return tasks.map((task) => (mqttTasks.includes(task) ? { ...task, run: () => run(task) } : task));
  };
  return { asked: work.asked, capacity: work.capacity, begin, end: () => work.end() };
}
