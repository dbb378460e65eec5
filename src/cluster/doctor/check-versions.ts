import { isKnown } from "../state/known.ts";
import { versionHazards } from "../state/version-hazards.ts";
import type { Check } from "./finding.ts";

/** D13: known faults of the server versions that can lose data. Only advice, because they are rare. */
export const checkVersions: Check = {
  id: "D13",
  title: "known faults of the server versions",
  needs: ["system-account"],
  examine: ({ later }) => {
    const seen = later.servers.flatMap(({ name, version }) => (isKnown(version) ? [{ name, version }] : []));
    return versionHazards(seen.map(({ version }) => version)).map(({ text, cure }) => ({
      id: "D13",
      severity: "info",
      title: `${text}.`,
      evidence: seen.map(({ name, version }) => `${name}: ${version}`),
      cure,
    }));
  },
};
