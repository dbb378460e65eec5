import { shortNameList } from "../../text.ts";
import { removedHint } from "../diagnose/removed-and-back.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { ask } from "./simple-steps.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * Servers that somebody removed while they were running, with the streams that they have replicas of. Up to 2.14 such a
 * server turns JetStream off. On 2.15 it goes on serving, and keeps the streams that it leads until it is stopped.
 */
export function runningRemoved(view: View): ReadonlyMap<string, readonly StreamHealth[]> {
  const running = serversOfKind(view, "alive", "disabled");
  const found = new Map<string, readonly StreamHealth[]>();
  // If no server counts as a member, no leader has listed the members.
  if (!running.some(({ member }) => member)) return found;
  for (const { name, member, removedAt } of running) {
    if (member || removedAt !== null) continue;
    const streams = view.streams.filter(({ group, replicas }) => {
      return group?.includes(name) || replicas.some(({ server }) => server === name);
    });
    if (streams.length > 0) found.set(name, streams);
  }
  return found;
}

/** `outside`: see {@link runningRemoved}. */
export function planRunningRemoved(
  view: View,
  outside: ReadonlyMap<string, readonly StreamHealth[]>,
): readonly PlanStep[] {
  return [...outside].map(([server, streams]) => {
    const keys = streams.map(({ key }) => key);
    const shown = shortNameList(keys);
    const why = `${server} is not a member of the meta group any more, but it still runs and has replicas of ${shown}`;
    const target = { server, peer: view.servers.get(server)?.peer ?? null };
    return ask(`removed:${server}`, why, `It was removed. ${removedHint}`, { target });
  });
}
