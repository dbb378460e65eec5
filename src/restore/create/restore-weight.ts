import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { limitsFor } from "../plan/account-limits.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { smallRoomBytes } from "../plan/required-space.ts";
import { originNames } from "../plan/schedule.ts";
import { competesForStreams } from "../swap/name-keeper.ts";

/** The scheduler runs restores concurrently until their weights add up to this. */
export const totalRestoreWeight = 8;
/** A large stream keeps two cores busy, and needs about 50 MiB of memory during its transfer. */
const largeWeight = 4;
const largeBytes = 8 * 1024 * 1024;

/** The scheduling weight of a restore. `parallel` is the concurrency that the user has chosen, if any. Pure. */
export function restoreWeight(prepared: PreparedRestore, parallel: number | undefined): number {
  const { plan, facts } = prepared;
  if (plan.action === "skip" || plan.action === "refuse") return 1;
  if (mustRunAlone(prepared)) return Number.POSITIVE_INFINITY;
  return parallel === undefined && facts.decodedBytes > largeBytes ? largeWeight : 1;
}

function mustRunAlone(prepared: PreparedRestore): boolean {
  const { plan, target } = prepared;
  // Under a tight quota, the streams fit only in the planned order.
  if (target.tight) return true;
  // These routes create and delete streams without taking the server turn.
  if (plan.route === "by-message" || plan.route === "through-mirror") return true;
  // A rollback needs the space and the subjects that the old stream had.
  return plan.action === "replace" && !isSelfContained(prepared);
}

/** Whether a replacement is small, and neither needs nor frees a resource that another restore could take. */
function isSelfContained({ plan: { config }, facts, live: { existing, copies }, target }: PreparedRestore): boolean {
  if (!existing || copies.length > 0) return false;
  if (Math.max(facts.decodedBytes, existing.state.bytes) >= smallRoomBytes) return false;
  if (competesForStreams(target, config)) return false;
  const { max_storage, max_consumers } = limitsFor(target.account, config);
  const isUnlimited = max_storage < 0 && max_consumers <= 0;
  const hasSameSubjects = String(config.subjects) === String(existing.config.subjects);
  return isUnlimited && hasSameSubjects && isPlainFileStream(config) && isPlainFileStream(existing.config);
}

const isPlainFileStream = (config: StreamConfig): boolean =>
  originNames(config).length === 0 &&
  limitOf(config.max_bytes) === Number.POSITIVE_INFINITY &&
  config.storage !== "memory";
