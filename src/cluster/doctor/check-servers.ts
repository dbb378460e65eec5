import { Flag } from "../../hints/flag.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { versionHazards } from "../state/version-hazards.ts";
import { type Check, finding } from "./finding.ts";

/** If clocks differ by more than this, message times and ages contradict each other. */
const skewMs = 1_000;

/** D15: JetStream API requests that pile up. */
export const checkBacklog: Check = {
  id: "D15",
  title: "JetStream API backlog",
  needs: ["system-account"],
  examine: ({ later }) => {
    const waiting = later.servers.flatMap(({ name, jetstream }) => {
      const pending = isKnown(jetstream) ? knownOr(jetstream.pendingApi, 0) : 0;
      return pending > 100 ? [`${name}: ${pending} pending requests`] : [];
    });
    if (isKnown(later.meta) && knownOr(later.meta.pending, 0) > 100) {
      waiting.push(`meta leader: ${knownOr(later.meta.pending, 0)} pending proposals`);
    }
    const hint = "Identify the clients that send the requests. One possible cause is creating consumers in a loop.";
    return finding("D15", "warning", { title: "JetStream API requests are queuing up.", evidence: waiting, hint });
  },
};

/** D16: servers whose clocks differ. */
export const checkClocks: Check = {
  id: "D16",
  title: "clock skew",
  needs: ["system-account"],
  examine: ({ later }) => {
    const skews = later.servers.flatMap(({ name, clockSkewMs }) =>
      isKnown(clockSkewMs) ? [{ name, clockSkewMs }] : [],
    );
    const all = skews.map(({ clockSkewMs }) => clockSkewMs);
    // If all differ by the same time, the clock of this computer is wrong.
    if (all.length === 0 || Math.max(...all) - Math.min(...all) < skewMs) return [];
    return finding("D16", "warning", {
      title: "Server clocks are out of sync.",
      evidence: skews.map(({ name, clockSkewMs }) => `${name}: ${(clockSkewMs / 1000).toFixed(1)} s`),
      hint: "Synchronise the clocks of all servers.",
    });
  },
};

/** D17: servers that do not answer. */
export const checkAnswers: Check = {
  id: "D17",
  title: "server reachability",
  needs: ["system-account"],
  examine: ({ later }) => {
    const silent = later.servers.filter(({ answers }) => answers === false).map(({ name }) => name);
    const mute = later.servers
      .filter(({ answers, health }) => answers === true && !isKnown(health))
      .map(({ name }) => `${name}: reachable, but did not report its health`);
    return [
      ...finding("D17", "critical", {
        title: "Some servers are unreachable.",
        evidence: silent,
        hint: "Restart the servers with their existing data. Remove a server only if it is permanently lost.",
      }),
      ...finding("D17", "warning", {
        title: "Some servers are responding to only some requests.",
        evidence: mute,
        hint: "Check whether the servers are overloaded.",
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
  title: "HA assets per server",
  needs: ["system-account"],
  examine: ({ later }) =>
    finding("D20", "info", {
      title: "Some servers host a large number of replicated streams and consumers, which slows down failover.",
      evidence: later.servers.flatMap(({ name, jetstream }) =>
        isKnown(jetstream) && jetstream.haAssets > many ? [`${name}: ${jetstream.haAssets}`] : [],
      ),
      hint: `Add servers, or use one replica for consumers that do not need more. Set a high ${Flag.goneAfter} value.`,
    }),
};

/** D18: monitoring ports that others can reach. They have no access control. */
export const checkMonitoring: Check = {
  id: "D18",
  title: "exposed monitoring ports",
  needs: ["monitoring"],
  examine: (_, { monitoring = [] }) => {
    const open = monitoring.filter(({ host }) => !/^(?:127\.|localhost$|::1$|\[::1\]$)/.test(host));
    return finding("D18", "info", {
      title: "The unauthenticated monitoring port is reachable from other hosts.",
      evidence: open.map(({ server, host, port }) => `${server}: ${host}:${port}`),
      hint: "The monitoring port exposes accounts, streams and clients. Restrict access or bind it to 127.0.0.1.",
    });
  },
};

/** D13: known faults of the server versions that can lose data. Only advice, because they are rare. */
export const checkVersions: Check = {
  id: "D13",
  title: "known nats-server bugs",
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
