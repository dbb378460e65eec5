import { isKnown } from "../state/known.ts";
import { type Check, finding } from "./finding.ts";

/** Below this free part of its limit a server is short of storage. */
const little = 0.1;

/** D12: servers whose JetStream is off, short of storage, or unhealthy by their own report. */
export const checkStorage: Check = {
  id: "D12",
  title: "JetStream storage and health",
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
      return part < little ? [`${name}: ${(part * 100).toFixed(1)}% of the storage limit is free`] : [];
    });
    const unwell = servers.flatMap(({ name, health }) =>
      isKnown(health) && !health.ok ? health.errors.map((error) => `${name}: ${error}`) : [],
    );
    return [
      ...finding("D12", "critical", {
        title: "JetStream is disabled on some servers that still belong to the meta group.",
        evidence: off.map(({ name }) => name),
        hint:
          "Check the server log for the cause (full disk, write error or peer removal). Fix it and restart the " +
          "server.",
      }),
      ...finding("D12", "warning", {
        title: "Some servers are failing their health checks.",
        evidence: unwell,
        hint: "Check the server logs.",
      }),
      ...finding("D12", "warning", {
        title: "Some servers are low on storage and may be unable to take over replicas from a failed server.",
        evidence: full,
        hint: "Add storage and raise max_file_store, or delete unneeded data.",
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
  title: "disk sync interval",
  needs: ["system-account"],
  examine: ({ later }) => {
    const lazy = later.servers.flatMap(({ name, jetstream }) => {
      if (!isKnown(jetstream) || !jetstream.enabled || !isKnown(jetstream.syncIntervalMs)) return [];
      const seconds = jetstream.syncIntervalMs / 1000;
      return seconds > 0 ? [`${name}: syncs every ${seconds} s`] : [];
    });
    return finding("D3", "info", {
      title: later.sight.standalone
        ? "A power failure would lose messages acknowledged since the last disk sync."
        : "A simultaneous power failure on all replicas of a stream would lose acknowledged messages.",
      evidence: lazy,
      hint: later.sight.standalone
        ? "To sync every write to disk, set sync_interval: always."
        : "Spread replicas across failure domains. For stronger durability, set sync_interval: always.",
    });
  },
};
