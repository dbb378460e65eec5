import { Flag } from "../../hints/flag.ts";
import { shortNameList } from "../../text/text.ts";
import { durationWords } from "../../time/duration.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { serversOfKind, viewOf } from "../plan/view.ts";

/**
 * Names the servers that a recovery may remove although the operator has not declared them lost. That includes servers
 * still in their grace period, because the recovery waits for it to end. Null if there are none. Pure.
 */
export function removalWarning(request: PlanRequest): string | null {
  const view = viewOf(request);
  const unreachable = [...serversOfKind(view, "gone"), ...serversOfKind(view, "silent")];
  const names = unreachable.filter(({ member, byWord }) => member && !byWord).map(({ name }) => name);
  if (names.length === 0) return null;
  return (
    `even without ${Flag.gone}, \`cluster apply\` may remove ${shortNameList(names)} from the cluster after ` +
    `${durationWords(request.thresholds.goneAfterMs)} of downtime, if other servers can take over the replicas.`
  );
}
