import { isKnown, knownOr } from "../state/known.ts";
import type { Check, Finding } from "./finding.ts";

/** If clocks differ by more than this, message times and ages contradict each other. */
const skewMs = 1_000;

/** D15: JetStream API requests that pile up. */
export const checkBacklog: Check = {
  id: "D15",
  title: "JetStream API requests that wait",
  needs: ["system-account"],
  examine: ({ later }) => {
    const waiting = later.servers.flatMap(({ name, jetstream }) => {
      const pending = isKnown(jetstream) ? knownOr(jetstream.pendingApi, 0) : 0;
      return pending > 100 ? [`${name}: ${pending} requests`] : [];
    });
    if (isKnown(later.meta) && knownOr(later.meta.pending, 0) > 100) {
      waiting.push(`meta leader: ${knownOr(later.meta.pending, 0)} proposals`);
    }
    if (waiting.length === 0) return [];
    const hint = "Find the clients that send so many requests, for example because they create consumers in a loop.";
    return [
      { id: "D15", severity: "warning", title: "JetStream API requests pile up.", evidence: waiting, cure: hint },
    ];
  },
};

/** D16: servers whose clocks differ. */
export const checkClocks: Check = {
  id: "D16",
  title: "the servers' clocks",
  needs: ["system-account"],
  examine: ({ later }) => {
    const skews = later.servers.flatMap(({ name, clockSkewMs }) =>
      isKnown(clockSkewMs) ? [{ name, clockSkewMs }] : [],
    );
    const all = skews.map(({ clockSkewMs }) => clockSkewMs);
    // If all differ by the same time, the clock of this computer is wrong.
    if (all.length === 0 || Math.max(...all) - Math.min(...all) < skewMs) return [];
    return [
      {
        id: "D16",
        severity: "warning",
        title: "The clocks of the servers differ.",
        evidence: skews.map(({ name, clockSkewMs }) => `${name}: ${(clockSkewMs / 1000).toFixed(1)} s`),
        cure: "Synchronise the clocks of all servers.",
      },
    ];
  },
};

/** D17: servers that do not answer. */
export const checkAnswers: Check = {
  id: "D17",
  title: "servers that do not answer",
  needs: ["system-account"],
  examine: ({ later }) => {
    const silent = later.servers.filter(({ answers }) => answers === false).map(({ name }) => name);
    const mute = later.servers
      .filter(({ answers, health }) => answers === true && !isKnown(health))
      .map(({ name }) => `${name}: answers, but does not report its health`);
    const findings: Finding[] = [];
    if (silent.length > 0) {
      const hint = "Start them again with their disks. Remove a server only when it will never come back.";
      findings.push({
        id: "D17",
        severity: "critical",
        title: "These servers do not answer.",
        evidence: silent,
        cure: hint,
      });
    }
    if (mute.length > 0) {
      const hint = "Check whether they are overloaded.";
      findings.push({
        id: "D17",
        severity: "warning",
        title: "These servers answer only some requests.",
        evidence: mute,
        cure: hint,
      });
    }
    return findings;
  },
};
