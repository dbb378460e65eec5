import { isKnown } from "../state/known.ts";
import { type Check, finding } from "./finding.ts";

/**
 * From this number of replicated groups on, failures take long: each group elects a leader, and is copied to a new
 * server.
 */
const many = 1_000;

/** D20: servers whose failure causes very many elections and copies. */
export const checkLoad: Check = {
  id: "D20",
  title: "replicated streams and consumers on one server",
  needs: ["system-account"],
  examine: ({ later }) =>
    finding("D20", "info", {
      title:
        "These servers have very many replicated streams and consumers: when one fails, elections and copying take long.",
      evidence: later.servers.flatMap(({ name, jetstream }) =>
        isKnown(jetstream) && jetstream.haAssets > many ? [`${name}: ${jetstream.haAssets}`] : [],
      ),
      cure: "Spread them over more servers, or give consumers that do not need more one replica. Use a long --gone-after.",
    }),
};
