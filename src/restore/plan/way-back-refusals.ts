import { restoreLeftover } from "../../jetstream/restore-leftovers.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { Refusal, RestorePlan, RestoreTarget } from "./restore-plan.ts";
import { targetStreams } from "./target-streams.ts";

/** Why a stream must not be replaced, from the plan that would put it back. Pure. */
export function wayBackRefusals(back: RestorePlan, target: RestoreTarget): readonly Refusal[] {
  const { stream, config, format, route } = back;
  // Nobody wants back what a killed restore left.
  if (restoreLeftover(config) || target.halfMade?.some(({ name }) => name === stream)) return [];
  // A server does not compare a v1 archive with what the account stores, so a full account is no obstacle.
  const isV1 = route === "as-v1" || (route === "as-is" && format === "v1");
  const refusals = back.refusals
    .filter(({ code }) => !(isV1 && code === "account-storage"))
    .map(({ code, text }) => noWayBack(text, code.startsWith("account-") ? "Raise the account's limits." : undefined));
  const replicas = targetStreams(target).byName.get(stream)?.cluster?.replicas ?? [];
  const offline = replicas.filter((replica) => replica.offline).map(({ name }) => name);
  if (offline.length === 0 || versionRules(target.version).placesOnOfflineServers) return refusals;
  const text = `nats-server ${target.version.text} creates a stream only on servers that are online, and these are not: ${offline.join(", ")}`;
  return [...refusals, noWayBack(text, "Start them, or move the stream to other servers.")];
}

/** `cure`: what would make the way back possible. */
export const noWayBack = (reason: string, cure?: string): Refusal => ({
  code: "no-way-back",
  text: `the existing stream could not be put back if the restore failed: ${reason}`,
  cure: `${cure ? `${cure} Or restore` : "Restore"} under another name with --as, or back the stream up and delete it yourself.`,
});
