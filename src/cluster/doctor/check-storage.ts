import { isKnown } from "../state/known.ts";
import { type Check, finding } from "./finding.ts";

/** Below this free part of its limit a server is short of storage. */
const little = 0.1;

/** D12: servers whose JetStream is off, short of storage, or unhealthy by their own report. */
export const checkStorage: Check = {
  id: "D12",
  title: "storage and health of JetStream on every server",
  needs: ["system-account"],
  examine: ({ later }) => {
    const { servers, meta } = later;
    const members = isKnown(meta) && isKnown(meta.peers) ? meta.peers.map(({ name }) => name) : [];
    const off = servers.filter(
      ({ name, jetstream }) => isKnown(jetstream) && !jetstream.enabled && members.includes(name),
    );
    const full = servers.flatMap(({ name, jetstream }) => {
      if (!isKnown(jetstream) || !jetstream.enabled || jetstream.maxStorage <= 0) return [];
      const part = jetstream.freeStorage / jetstream.maxStorage;
      return part < little ? [`${name}: ${(part * 100).toFixed(1)} % of its limit is free`] : [];
    });
    const unwell = servers.flatMap(({ name, health }) =>
      isKnown(health) && !health.ok ? health.errors.map((error) => `${name}: ${error}`) : [],
    );
    return [
      ...finding("D12", "critical", {
        title: "JetStream is off on members of the meta group.",
        evidence: off.map(({ name }) => name),
        hint: "The server's log says why: no storage left, a failed write, or a removal. Fix that, then restart the server.",
      }),
      ...finding("D12", "warning", {
        title: "Servers report that they are not healthy.",
        evidence: unwell,
        hint: "Read their logs.",
      }),
      ...finding("D12", "warning", {
        title: "Servers have little storage left: replicas of a lost server may not fit there.",
        evidence: full,
        hint: "Add storage and raise max_file_store, or delete what is not needed.",
      }),
    ];
  },
};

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
    return finding("D3", "info", {
      title: later.sight.standalone
        ? "A power cut loses messages that were acknowledged since the last sync."
        : "A power cut that takes all replicas of a stream at once loses messages that were acknowledged.",
      evidence: lazy,
      hint: later.sight.standalone
        ? "If you cannot accept that, set sync_interval: always."
        : "Spread the replicas over places that do not fail together. If that is not enough, set sync_interval: always.",
    });
  },
};
