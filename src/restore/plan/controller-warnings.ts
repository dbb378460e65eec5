import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { versionRules } from "../../jetstream/version-rules.ts";

/** What to do before a swap on these servers. Pure. */
export function controllerWarnings({
  topology,
  hostVersion,
}: Pick<JetStreamApi, "topology" | "hostVersion">): readonly string[] {
  if (topology !== "cluster" || !versionRules(hostVersion).hangsAfterCollision) return [];
  return [
    "pause controllers such as NACK first. Before nats-server 2.11.9, the cluster can hang if a controller creates the stream during the restore",
  ];
}
