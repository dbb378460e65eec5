import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import { limitsFor } from "./account-limits.ts";
import { unpackedBytes } from "./choose-route.ts";
import type { RestorePlan, RestoreTarget } from "./restore-plan.ts";

/**
 * Whether a stream that takes the place of a deleted one gets its `max_bytes` only after its messages. A server needs
 * room for `max_bytes` and the archive together, and in a cluster no request shows whether it has that. Pure.
 */
export const setsMaxBytesLast = ({ config, route }: RestorePlan, facts: ArchiveFacts, target: RestoreTarget): boolean =>
  target.clustered &&
  (config.max_bytes ?? -1) > 0 &&
  config.sealed !== true &&
  unpackedBytes(route, facts, target.version) > 0 &&
  !limitsFor(target.account, config).max_bytes_required;
