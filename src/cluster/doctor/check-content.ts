import type { VerifiedStream } from "../verify/verified-stream.ts";
import { type Check, finding } from "./finding.ts";

/** D11: faults that show only when every replica is read. */
export const checkContent: Check = {
  id: "D11",
  title: "the content of the replicas",
  needs: ["content"],
  examine: (_, { verified = [] }) => {
    const told = (verdict: VerifiedStream["verdict"]): string[] =>
      verified
        .filter((one) => one.verdict === verdict)
        .map(({ account, stream, reason }) => `${account} > ${stream}: ${reason}`);
    return [
      ...finding("D11", "critical", {
        title: "Replicas of these streams cannot be read, or differ from the others.",
        evidence: told("damaged"),
        cure: "Read all of them, and follow the advice: relight cluster verify --deep.",
      }),
      ...finding("D11", "info", {
        title: "The content of these streams could not be verified.",
        evidence: told("unproven"),
        cure: "A backup reads and checks the leader's replica: relight stream backup.",
      }),
    ];
  },
};
