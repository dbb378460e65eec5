import { isMqttStream, MqttStream } from "../../jetstream/mqtt-streams.ts";
import type { RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import { joinFindings } from "../plan/fault.ts";
import { checkSessions } from "./check-sessions.ts";
import { isMqttInUse } from "./mqtt-in-use.ts";
import { restartFault, restartNote } from "./mqtt-texts.ts";

/** The same work. The result of the last MQTT stream that it restores says what keeps MQTT from working. */
export function withMqttCheck({ context, session }: RestoreJob, isClustered: boolean, work: Work): Work {
  const begin = async (): Promise<readonly StreamTask[]> => {
    const tasks = await work.begin();
    const own = tasks.filter(({ plan }) => isMqttStream(plan.stream) && !["skip", "refuse"].includes(plan.action));
    const replaces = own.some(({ plan }) => plan.action === "replace");
    const has = (name: string): boolean => own.some(({ plan }) => plan.stream === name);
    // Streams that are replaced one by one do not fit together until the last one is done.
    const isComparable = !replaces || (has(MqttStream.sessions) && has(MqttStream.messages));
    let left = own.length;
    const run = async (task: StreamTask): Promise<StreamRestoreResult | undefined> => {
      const result = await task.run();
      if (--left > 0 || result?.status !== "restored") return result;
      // A replacement deletes the consumer that would show whether a server has the old state.
      const isStale = replaces || (await isMqttInUse(session.api));
      const { done } = result;
      const restart = isStale ? { faults: [restartFault(isClustered)] } : { notes: [restartNote] };
      const found = joinFindings([done.outcome, restart, isComparable ? await checkSessions(context, session) : {}]);
      return { ...result, done: { ...done, outcome: { ...done.outcome, ...found } } };
    };
    return tasks.map((task) => (own.includes(task) ? { ...task, run: () => run(task) } : task));
  };
  return { asked: work.asked, capacity: work.capacity, begin, end: () => work.end() };
}
