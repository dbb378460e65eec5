import { loadFailureHint } from "../../hints/load-failure-hint.ts";
import { splitIdentity } from "../../jetstream/accounts/site.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Alarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import type { RepositoryOverview } from "./overview.ts";

export const isLoadAlarm = ({ code }: Pick<Alarm, "code">): boolean => code === "not-loaded";

/** An alarm for each stream that failed to load. It does not wait for the RPO, because the stream is down. Pure. */
export function loadAlarms(facts: RepositoryFacts, { streams }: RepositoryOverview): readonly Alarm[] {
  const covered = new Map(streams.map((stream) => [keyOf(stream), stream]));
  const alarms = new Map<string, Alarm>();
  for (const { account, stream, isNotLoaded, at } of facts.unexpected) {
    const key = keyOf({ account, stream });
    const safeUntil = covered.get(key)?.safeUntil;
    if (!isNotLoaded || safeUntil === undefined || safeUntil > at) continue;
    const text = `${key} failed to load; its files are still on the server's disk`;
    const hint = loadFailureHint([{ account: splitIdentity(account).account, stream }]);
    alarms.set(key, {
      id: `failed-to-load ${key}`,
      kind: "stream-not-backed-up",
      code: "not-loaded",
      account,
      stream,
      text,
      hint,
      until: null,
    });
  }
  return [...alarms.values()];
}
