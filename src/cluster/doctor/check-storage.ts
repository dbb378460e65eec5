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
        cure: "The server's log says why: no storage left, a failed write, or a removal. Fix that, then restart the server.",
      }),
      ...finding("D12", "warning", {
        title: "Servers report that they are not healthy.",
        evidence: unwell,
        cure: "Read their logs.",
      }),
      ...finding("D12", "warning", {
        title: "Servers have little storage left: replicas of a lost server may not fit there.",
        evidence: full,
        cure: "Add storage and raise max_file_store, or delete what is not needed.",
      }),
    ];
  },
};
