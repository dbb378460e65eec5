import { connectedAs, connectedAsText } from "../../jetstream/connected-as.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import type { Notify } from "./notice.ts";

/**
 * Without the system account, wrong credentials look like a cluster without streams. When none are seen, this says
 * which accounts were looked at, and returns true.
 */
export async function tellNoStreams(
  { system, session, others }: ClusterSession,
  clusterState: ClusterState,
  notify: Notify,
): Promise<boolean> {
  if (system || clusterState.later.accounts.some(({ streams }) => streams.length > 0)) return false;
  const sessions = [...(session ? [session] : []), ...others];
  for (const one of sessions) {
    const text = `no streams were seen: ${connectedAsText(await connectedAs(one.api))}`;
    const hint = one === sessions.at(-1) ? "Check the credentials, the context and --js-domain." : undefined;
    notify({ text, hint });
  }
  return true;
}
