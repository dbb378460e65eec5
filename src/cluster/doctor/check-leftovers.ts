import { originOf } from "../../jetstream/restore-leftovers.ts";
import { finishHint, unfinishedText } from "../../jetstream/unfinished-restore.ts";
import { nameForCommand } from "../diagnose/name-for-command.ts";
import { allStreams } from "../state/cluster-state.ts";
import { type Check, finding, streamLabel } from "./finding.ts";

/** D19: streams that a killed restore has left blocked, half-made, or as its temporary ones. */
export const checkLeftovers: Check = {
  id: "D19",
  title: "streams that a killed restore left",
  needs: [],
  examine: ({ later }) => {
    const streams = allStreams(later).filter(
      ({ answer, unfinished }) => answer.kind !== "not-found" && unfinished?.run !== "running",
    );
    // Each has a command of its own.
    const blocked = streams.flatMap((stream) =>
      stream.unfinished?.kind === "blocked"
        ? finding("D19", stream.unfinished.run === "killed" ? "critical" : "warning", {
            title: "A restore has left a stream blocked.",
            evidence: [`${streamLabel(stream)}: ${unfinishedText(stream.unfinished)}`],
            hint: finishHint(nameForCommand(stream, later)),
          })
        : [],
    );
    const evidence = streams.flatMap((stream) => {
      if (stream.unfinished?.kind === "half-made") return `${streamLabel(stream)}, half-made`;
      const origin = originOf(stream.name);
      return origin ? `${streamLabel(stream)}, for ${origin.stream}` : [];
    });
    const others = finding("D19", "warning", {
      title:
        "Restores leave these streams behind when they are killed. Unless a restore runs now, its stream is incomplete.",
      evidence,
      hint: "When no restore runs, delete each of them (nats stream rm NAME --force), and restore its stream again.",
    });
    return [...blocked, ...others];
  },
};
