import type { ClusterStatus } from "../cluster/diagnose/cluster-status.ts";
import { type WatchedThing, watchedThings } from "../cluster/watch/watched-things.ts";
import { countText, shortNameList } from "../text/text.ts";

/** What can have an alarm. A `disk` has the name of its server. */
export interface AlarmedThing extends Pick<WatchedThing, "name" | "light" | "reason"> {
  readonly subject: WatchedThing["subject"] | "disk";
}

/**
 * A server that returns with an empty disk looks healthy, and only its streams show the loss. This puts one `disk` in
 * the place of those streams, so that one accident raises one alarm. Pure.
 */
export function thingsWithDisks(status: ClusterStatus): readonly AlarmedThing[] {
  const lost = status.streams.flatMap(({ account, stream, emptied, replicas, leader }) =>
    emptied && replicas === 1 && leader !== null ? [{ server: leader, key: `${account}/${stream}` }] : [],
  );
  const disks = [...Map.groupBy(lost, ({ server }) => server)].map(([name, streams]): AlarmedThing => {
    const what = `${countText(streams.length, "stream")} without another replica`;
    const names = shortNameList(streams.map(({ key }) => key));
    const reason = `it has lost the messages of ${what}, as when it returns with an empty disk: ${names}`;
    return { subject: "disk", name, light: "red", reason };
  });
  // A blocked stream has an alarm of its own.
  const blocked = status.streams.filter(({ state }) => state === "blocked");
  const keys = new Set([
    ...lost.map(({ key }) => key),
    ...blocked.map(({ account, stream }) => `${account}/${stream}`),
  ]);
  return [...disks, ...watchedThings(status).filter(({ subject, name }) => subject !== "stream" || !keys.has(name))];
}
