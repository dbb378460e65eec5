import type { StoredStream } from "../../archive/read-backup.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { unlimitedAccount } from "./account-limits.ts";
import { planRestore } from "./plan-restore.ts";
import type { Refusal } from "./restore-plan.ts";

/** Refusals that only depend on the backup and the server version, and so never go away. */
const permanentCodes: ReadonlySet<string> = new Set([
  "source-fields",
  "memory-mirror",
  "memory-headers",
  "memory-interest",
  "memory-gaps",
  "memory-storage",
  "sequences-restart",
  "config",
  "max-age",
]);

/**
 * Why a backup can never be restored to a cluster of this version, according to its manifest; undefined if there is no
 * such reason. `nowMs`: the time at which messages may have expired. Pure.
 */
export function neverRestorable(
  { config, manifest }: Pick<StoredStream, "config" | "manifest">,
  version: ServerVersion,
  nowMs: number,
): Refusal | undefined {
  const facts = manifest?.content;
  if (config === undefined || facts === undefined) return undefined;
  const maxAgeMs = Number(config.max_age ?? 0) / 1e6;
  const last = facts.lastTime === null ? Number.NaN : Date.parse(facts.lastTime);
  const expired = maxAgeMs > 0 && last + maxAgeMs < nowMs ? facts.messages : 0;
  const target = { version, clustered: true, account: unlimitedAccount, streams: [], missing: [], maxPayload: 2 ** 30 };
  const { refusals } = planRestore({ config, facts, expired }, target, { ifExists: "fail" });
  return refusals.find(({ code }) => permanentCodes.has(code));
}
