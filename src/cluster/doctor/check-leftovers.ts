import { originOf } from "../../jetstream/restore-leftovers.ts";
import { allStreams } from "../state/cluster-state.ts";
import { type Check, streamLabel } from "./finding.ts";

/** D19: streams that a killed restore of a stream in memory leaves behind. Nobody uses them, and they take room. */
export const checkLeftovers: Check = {
  id: "D19",
  title: "streams that a killed restore left",
  needs: [],
  examine: ({ later }) => {
    const left = allStreams(later).filter(
      ({ name, answer }) => answer.kind !== "not-found" && originOf(name) !== undefined,
    );
    if (left.length === 0) return [];
    return [
      {
        id: "D19",
        severity: "warning",
        title:
          "Restores leave these streams behind when they are killed. Unless a restore runs now, its stream is incomplete.",
        evidence: left.map((stream) => `${streamLabel(stream)}, for ${originOf(stream.name)?.stream}`),
        cure: "When no restore runs, delete each of them (nats stream rm NAME --force), and restore its stream again.",
      },
    ];
  },
};
