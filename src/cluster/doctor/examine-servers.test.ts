import { describe } from "node:test";
import { type DoctorCase, itFinds } from "../../../test/support/doctor-cases.ts";
import { sketchPeer, sketchProbe } from "../../../test/support/sketch-cluster.ts";
import {
  ghost,
  good,
  healthy,
  jetstreamOf,
  remembered,
  three,
  withMeta,
  withServers,
} from "../../../test/support/sketch-health.ts";

const cases: readonly DoctorCase[] = [
  { title: "lazy sync", later: healthy, id: "D3", severity: "info", evidence: /^n1: syncs every 120 s$/ },
  {
    title: "no meta leader",
    later: withMeta({ leader: null, whyNoLeader: "nobody knows one" }),
    id: "D6",
    severity: "critical",
    evidence: /^nobody knows one$/,
  },
  {
    title: "a ghost, and an even size",
    later: withMeta({ size: 4, quorumNeeded: 3, peers: [...three.map((name) => sketchPeer(`+${name}`)), ghost] }),
    id: "D6",
    severity: "warning",
    evidence: /^peer ID 44jzkV9D$/,
  },
  {
    title: "an even number of members",
    later: withMeta({ size: 4, quorumNeeded: 3 }),
    id: "D6",
    severity: "warning",
    evidence: /^4 members, quorum 3$/,
  },
  {
    title: "a server that came back after its removal",
    later: withMeta({ peers: [sketchPeer("+n1"), sketchPeer("+n2")] }),
    id: "D6",
    severity: "critical",
    evidence: /^n3$/,
  },
  {
    title: "a quorum that a rescue has lowered",
    later: withMeta({ rescue: true, quorumNeeded: 1 }),
    id: "D6",
    severity: "critical",
    evidence: /^temporary quorum: 1 of 3 members$/,
  },
  {
    title: "JetStream that is off",
    later: withServers({ jetstream: { ...jetstreamOf(healthy), enabled: false } }),
    id: "D12",
    severity: "critical",
    evidence: /^n1$/,
  },
  {
    title: "a full disk",
    later: withServers({ jetstream: { ...jetstreamOf(healthy), freeStorage: 1e7 } }),
    id: "D12",
    severity: "warning",
    evidence: /^n1: 1\.0% of the storage limit is free$/,
  },
  {
    title: "an unwell server",
    later: withServers({ health: { ok: false, errors: ["stream is not current"] } }),
    id: "D12",
    severity: "warning",
    evidence: /^n1: stream is not current$/,
  },
  {
    title: "an old server, which lets anybody remove servers",
    later: withServers({ version: "2.10.26" }),
    id: "D13",
    severity: "info",
    evidence: /^n1: 2\.10\.26$/,
  },
  {
    title: "proposals that wait",
    later: withMeta({ pending: 5_000 }),
    id: "D15",
    severity: "warning",
    evidence: /^meta leader: 5000 pending proposals$/,
  },
  {
    title: "requests that wait",
    later: withServers({ jetstream: { ...jetstreamOf(healthy), pendingApi: 5_000 } }),
    id: "D15",
    severity: "warning",
    evidence: /^n1: 5000 pending requests$/,
  },
  {
    title: "a clock that is wrong",
    later: withServers({ clockSkewMs: 4_000 }),
    id: "D16",
    severity: "warning",
    evidence: /^n1: 4\.0 s$/,
  },
  {
    title: "a silent server",
    later: sketchProbe(["n1", "n2", "!n3"], [good]),
    id: "D17",
    severity: "critical",
    evidence: /^n3$/,
  },
  {
    title: "a server that answers in part",
    later: withServers({ health: { unseen: "no-answer" } }),
    id: "D17",
    severity: "warning",
    evidence: /^n1: reachable, but did not report its health$/,
  },
  {
    title: "a server that was removed and is a member again",
    later: healthy,
    background: { ledger: remembered({ removedAt: "2025-12-31T00:00:00Z" }) },
    id: "D14",
    severity: "info",
    evidence: /^n3 was removed at 2025-12-31 00:00:00 UTC and rejoined/,
  },
  {
    title: "a removed server that is back without being a member",
    later: withMeta({ peers: [sketchPeer("+n1"), sketchPeer("+n2")] }),
    background: { ledger: remembered({ removedAt: "2025-12-31T00:00:00Z" }) },
    id: "D14",
    severity: "critical",
    evidence: /^n3 was removed at 2025-12-31 00:00:00 UTC and is running again outside the meta group/,
  },
  {
    title: "a server with very many groups",
    later: withServers({ jetstream: { ...jetstreamOf(healthy), haAssets: 1_001 } }),
    id: "D20",
    severity: "info",
    evidence: /^n1: 1001$/,
  },
  {
    title: "a monitoring port that other machines can reach, but not one on 127.0.0.1",
    later: healthy,
    background: {
      monitoring: [
        { server: "n1", host: "0.0.0.0", port: 8222 },
        { server: "n2", host: "127.0.0.1", port: 8222 },
      ],
    },
    id: "D18",
    severity: "info",
    evidence: /^n1: 0\.0\.0\.0:8222$/,
  },
];

describe("examine, of servers and the meta group", () => itFinds(cases));
