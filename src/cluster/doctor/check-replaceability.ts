import { candidates } from "../plan/candidates.ts";
import { defaultThresholds, noWords } from "../plan/plan-request.ts";
import { serversOfKind, type View, viewOf } from "../plan/view.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { emptyLedger } from "../state/ledger.ts";
import type { Finding } from "./finding.ts";

/** How many streams of a server are named. */
const named = 3;

/**
 * Checks for each server whether others could take its replicas if it were lost. If not, these streams would have fewer
 * replicas until a server is added. Empty if a server is missing already: then that comes first. Pure.
 */
export function irreplaceable(clusterState: ClusterState, now: string): readonly Finding[] {
  const earlier = clusterState.earlier ?? clusterState.later;
  const request = { ledger: emptyLedger, backups: [], words: noWords, thresholds: defaultThresholds, now };
  const view = viewOf({ ...request, clusterState: { ...clusterState, earlier } });
  if (serversOfKind(view, "silent", "gone", "starting", "disabled", "contradicted").length > 0) return [];
  const evidence = serversOfKind(view, "alive").flatMap(({ name }) => {
    const left = without(view, name);
    const stuck = view.streams.filter(({ group }) => {
      return group !== null && group.length > 1 && group.includes(name);
    });
    const needs = stuck.flatMap((stream) => {
      const retained = (stream.group ?? []).filter((one) => one !== name);
      const { names, need } = candidates(left, stream, retained);
      return names.length > 0 ? [] : [{ key: stream.key.replace("/", " > "), need }];
    });
    if (needs.length === 0) return [];
    const some = needs
      .slice(0, named)
      .map(({ key }) => key)
      .join(", ");
    const rest = needs.length > named ? ` and ${needs.length - named} more` : "";
    return [`${name}: ${some}${rest}; needed then: ${wanted(needs[0]?.need)}`];
  });
  if (evidence.length === 0) return [];
  return [
    {
      id: "D5",
      severity: "info",
      title: "If one of these servers is lost, no other server can take its replicas of these streams.",
      evidence,
      cure: "Keep a spare server, or make sure that you can add one quickly.",
    },
  ];
}

const wanted = (need: string | undefined): string =>
  need === undefined || need === "any server of the cluster" ? "one more server" : `one more server ${need}`;

function without(view: View, server: string): View {
  return { ...view, servers: new Map([...view.servers].filter(([, { name }]) => name !== server)) };
}
