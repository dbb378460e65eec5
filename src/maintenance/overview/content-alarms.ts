import { dayMs } from "../../duration.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import type { Alarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

/** A difference is repaired at once, so its alarm has no reason that could go away. */
const differedMs = dayMs;

/** Alarms about backups that did not have what their streams had. Pure. */
export function contentAlarms(facts: RepositoryFacts, { streams, at: now }: RepositoryOverview): readonly Alarm[] {
  const covered = new Map(streams.map((one) => [keyOf(one), one]));
  const raised = facts.newest.alarms?.content.lasting.filter(({ kind }) => kind === "differed") ?? [];
  const alarms = new Map<string, Alarm>(raised.map((alarm) => [alarm.id, alarm]));
  for (const { account, stream, code, text, at } of facts.unexpected) {
    const key = keyOf({ account, stream });
    const safeUntil = covered.get(key)?.safeUntil;
    if (safeUntil === undefined) continue;
    const about = { account, stream, text: `${key}: ${text}` };
    if (code === "differed") {
      const id = `differed ${key} ${at}`;
      const hint = "The latest backup is right. See which older snapshots are not: relight snapshots";
      alarms.set(id, {
        ...about,
        id,
        kind: code,
        cure: hint,
        until: new Date(Date.parse(at) + differedMs).toISOString(),
      });
    }
    if (code === "incomplete" && at >= safeUntil) {
      const id = `incomplete ${key}`;
      const hint = "Run the agent closer to the stream's leader, or give it a faster link.";
      alarms.set(id, { ...about, id, kind: "stream-not-backed-up", cure: hint, until: null });
    }
  }
  return [...alarms.values()].filter(({ until }) => until === null || until > now);
}
