import { type Regression, regressions } from "../state/regressions.ts";
import { type Check, finding } from "./finding.ts";

/**
 * D10: streams and consumers that went back. This is the only sign of an R1 stream that was created again empty and
 * looks healthy.
 */
export const checkRegressions: Check = {
  id: "D10",
  title: "streams and consumers that went back",
  needs: ["ledger", "two-looks"],
  examine: (clusterState, { ledger }) => {
    if (ledger === undefined) return [];
    const certain = regressions(ledger, clusterState).filter((one) => one.certain);
    const texts = (...kinds: readonly Regression["kind"][]): string[] =>
      certain.filter(({ kind }) => kinds.includes(kind)).map(({ text }) => text);
    return [
      ...finding("D10", "critical", {
        title: "These streams lost messages, and were not created again.",
        evidence: texts("emptied", "went-back"),
        cure: "See what can be recovered: relight cluster plan --backups <dir>. Until then, do not let anybody write to them.",
      }),
      ...finding("D10", "warning", {
        title: "These streams were created again, or are gone: a person did it, or every copy was lost.",
        evidence: texts("recreated", "vanished"),
        cure:
          "Ask who did it. If nobody did: relight cluster plan --backups <dir> --restore ACCOUNT/STREAM. If it is right as it is: " +
          "relight cluster plan --accept ACCOUNT/STREAM.",
      }),
      ...finding("D10", "warning", {
        title: "These consumers went back, and deliver acknowledged messages again.",
        evidence: texts("consumer-reset"),
        cure: "Make sure that their clients can handle duplicates, or create the consumers again with a start sequence.",
      }),
    ];
  },
};
