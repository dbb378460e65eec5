import type { Probe } from "../state/cluster-state.ts";
import { isKnown } from "../state/known.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { ask } from "./simple-steps.ts";
import type { View } from "./view.ts";

/** The name of a standalone server, which has no meta group; null: this is a cluster, or too little is seen to say. */
export function standaloneServer({ request: { clusterState } }: View): string | null {
  const of = (probe: Probe | null): string | null => {
    const [only] = probe?.servers ?? [];
    const alone = probe?.servers.length === 1 && only?.answers === true && !isKnown(probe.meta);
    return alone && isKnown(only.jetstream) && only.jetstream.enabled ? only.name : null;
  };
  const name = of(clusterState.later);
  return name === of(clusterState.earlier) ? name : null;
}

/** A standalone server has no replicas to recover from. A person has to restore what it lost. */
export function planStandalone(view: View, server: string): readonly PlanStep[] {
  return view.regressions
    .filter(({ certain }) => certain)
    .map(({ account, stream, consumer, text }) =>
      ask(
        `alone:${account}/${stream}${consumer === null ? "" : `/${consumer}`}`,
        text,
        `${server} is a standalone server. Bring its disk back, or restore the stream from a backup (relight stream restore).`,
        { target: { account, stream } },
      ),
    );
}
