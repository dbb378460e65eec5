import { originOf } from "../../jetstream/restore-leftovers.ts";
import { finishHint, unfinishedText } from "../../jetstream/unfinished-restore.ts";
import { nameForCommand } from "../diagnose/name-for-command.ts";
import { allStreams } from "../state/cluster-state.ts";
import { type Check, finding, streamLabel } from "./finding.ts";

/** D19: streams that a killed restore has left blocked, half-made, or as its temporary ones. */
export const checkLeftovers: Check = {
  id: "D19",
  title: "interrupted restores",
  needs: [],
  examine: ({ later }) => {
    const streams = allStreams(later).filter(
      ({ answer, unfinished }) => answer.kind !== "not-found" && unfinished?.run !== "running",
    );
    // Each has a command of its own.
    const blocked = streams.flatMap((stream) =>
      stream.unfinished?.kind === "blocked"
        ? finding("D19", stream.unfinished.run === "killed" ? "critical" : "warning", {
            title: "A stream is still blocked by a restore.",
            evidence: [`${streamLabel(stream)}: ${unfinishedText(stream.unfinished)}`],
            hint: finishHint(nameForCommand(stream, later)),
          })
        : [],
    );
    const evidence = streams.flatMap((stream) => {
      if (stream.unfinished?.kind === "half-made") return `${streamLabel(stream)}: partially restored`;
      const origin = originOf(stream.name);
      return origin ? `${streamLabel(stream)}: temporary stream for ${origin.stream}` : [];
    });
    const others = finding("D19", "warning", {
      title:
        "Found streams from an unfinished restore. Unless the restore is still running, the target stream is " +
        "incomplete.",
      evidence,
      hint: "If no restore is running, delete each listed stream (nats stream rm NAME --force) and rerun the restore.",
    });
    return [...blocked, ...others];
  },
};
