import { isKnown } from "../state/known.ts";
import type { Check } from "./finding.ts";

/**
 * D3: acknowledged messages that a power cut loses. A killed process loses none, because the operating system still
 * writes them.
 */
export const checkDurability: Check = {
  id: "D3",
  title: "how long acknowledged messages are only in memory",
  needs: ["system-account"],
  examine: ({ later }) => {
    const lazy = later.servers.flatMap(({ name, jetstream }) => {
      if (!isKnown(jetstream) || !jetstream.enabled || !isKnown(jetstream.syncIntervalMs)) return [];
      const seconds = jetstream.syncIntervalMs / 1000;
      return seconds > 0 ? [`${name}: synced every ${seconds} s`] : [];
    });
    if (lazy.length === 0) return [];
    return [
      {
        id: "D3",
        severity: "info",
        title: later.sight.standalone
          ? "A power cut loses messages that were acknowledged since the last sync."
          : "A power cut that takes all replicas of a stream at once loses messages that were acknowledged.",
        evidence: lazy,
        cure: later.sight.standalone
          ? "If you cannot accept that, set sync_interval: always."
          : "Spread the replicas over places that do not fail together. If that is not enough, set sync_interval: always.",
      },
    ];
  },
};
