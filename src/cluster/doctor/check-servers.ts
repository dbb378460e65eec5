import { Flag } from "../../hints/flag.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { versionHazards } from "../state/version-hazards.ts";
import { type Check, finding } from "./finding.ts";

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
    const hint = "Find the clients that send so many requests, for example because they create consumers in a loop.";
    return finding("D15", "warning", { title: "JetStream API requests pile up.", evidence: waiting, hint });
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
    return finding("D16", "warning", {
      title: "The clocks of the servers differ.",
      evidence: skews.map(({ name, clockSkewMs }) => `${name}: ${(clockSkewMs / 1000).toFixed(1)} s`),
      hint: "Synchronise the clocks of all servers.",
    });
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
    return [
      ...finding("D17", "critical", {
        title: "These servers do not answer.",
        evidence: silent,
        hint: "Start them again with their disks. Remove a server only when it will never come back.",
      }),
      ...finding("D17", "warning", {
        title: "These servers answer only some requests.",
        evidence: mute,
        hint: "Check whether they are overloaded.",
      }),
    ];
  },
};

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
      hint: `Spread them over more servers, or give consumers that do not need more one replica. Use a long ${Flag.goneAfter}.`,
    }),
};

/** D18: monitoring ports that others can reach. They have no access control. */
export const checkMonitoring: Check = {
  id: "D18",
  title: "monitoring ports that are open to all",
  needs: ["monitoring"],
  examine: (_, { monitoring = [] }) => {
    const open = monitoring.filter(({ host }) => !/^(?:127\.|localhost$|::1$|\[::1\]$)/.test(host));
    return finding("D18", "info", {
      title: "Other machines can reach the monitoring port of these servers, which has no access control.",
      evidence: open.map(({ server, host, port }) => `${server}: ${host}:${port}`),
      hint: "It shows accounts, streams and clients. Limit who can reach it, or listen on 127.0.0.1.",
    });
  },
};

/** D13: known faults of the server versions that can lose data. Only advice, because they are rare. */
export const checkVersions: Check = {
  id: "D13",
  title: "known faults of the server versions",
  needs: ["system-account"],
  examine: ({ later }) => {
    const seen = later.servers.flatMap(({ name, version }) => (isKnown(version) ? [{ name, version }] : []));
    return versionHazards(seen.map(({ version }) => version)).map(({ text, hint }) => ({
      id: "D13",
      severity: "info",
      title: `${text}.`,
      evidence: seen.map(({ name, version }) => `${name}: ${version}`),
      hint,
    }));
  },
};
