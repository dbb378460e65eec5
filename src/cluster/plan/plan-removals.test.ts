import { describe, it } from "node:test";
import { checkSteps, type StepsRow } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  n3Gone,
  remembered,
  replicated,
  shortOfN3,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";

const rows: readonly StepsRow[] = [
  {
    story: "CP-20: R3, one node gone, with a spare server: the node is removed, and the stream becomes whole",
    situation: { servers: withSpare, ...n3Gone, streams: [shortOfN3()] },
    steps: ["peer-remove:n3 ready safe", "wait:healed:n3 later safe"],
  },
  {
    story: "a server that was known only by its id leaves no question when it has been removed",
    situation: { servers: ["n1", "n2", "n3"], words: { gone: ["n9"] }, streams: [] },
    steps: [],
  },
  {
    story: "CP-01: a server that was silent for long and is flagged offline is gone, even without --gone",
    situation: { servers: withSpare, offline: ["n3"], silentMs: 700_000, streams: [shortOfN3()] },
    steps: ["peer-remove:n3 ready safe", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-01: a server that answered in the earlier probe is not gone, even with --gone",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3()],
      earlier: (probe) => ({ ...probe, servers: probe.servers.map((server) => ({ ...server, answers: true })) }),
    },
    steps: ["wait:server:n3 waiting safe"],
  },
  {
    story: "CP-19: a meta leader without a quorum removes nothing",
    situation: { servers: ["n1", "!n2", "!n3"], words: { gone: ["n2", "n3"] }, staleLeader: true },
    steps: [
      "peer-remove:n2 blocked",
      "wait:healed:n2 later safe",
      "peer-remove:n3 blocked",
      "wait:healed:n3 later safe",
    ],
  },
  {
    story: "CP-02: a server that is not silent for long is waited for",
    situation: { servers: withSpare, offline: ["n3"], silentMs: 200_000, streams: [shortOfN3()] },
    steps: ["wait:server:n3 waiting safe"],
  },
  {
    story: "CP-02: a server that is silent for long but not flagged offline is waited for",
    situation: { servers: withSpare, silentMs: 700_000, streams: [shortOfN3()] },
    steps: ["wait:server:n3 waiting safe"],
  },
  {
    story: "CP-21: without a spare server one is added first, and nothing is removed unasked",
    situation: { servers: ["n1", "n2", "!n3"], ...n3Gone, streams: [shortOfN3()] },
    steps: ["add-node:in cluster C ready", "peer-remove:n3 later", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-22: without a spare server the stream runs on two replicas, but only if the operator accepts that",
    situation: {
      servers: ["n1", "n2", "!n3"],
      offline: ["n3"],
      words: { gone: ["n3"], withoutSpare: true },
      streams: [shortOfN3()],
    },
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-23: an R1 stream without a backup blocks the removal",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3(), unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
    },
    steps: ["peer-remove:n3 blocked", "wait:healed:n3 later safe", "ask:lost:APP/ONE blocked"],
  },
  {
    story: "CP-23: an R1 stream whose backup does not reach far enough blocks the removal",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE", 499)],
    },
    steps: [
      "peer-remove:n3 blocked",
      "wait:healed:n3 later safe",
      "delete-stub:APP/ONE blocked",
      "restore:APP/ONE blocked",
    ],
  },
  {
    story: "CP-24: an R1 stream with a backup is restored after the removal",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3(), unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
    },
    steps: [
      "peer-remove:n3 ready safe",
      "wait:healed:n3 later safe",
      "delete-stub:APP/ONE later safe",
      "restore:APP/ONE later safe",
    ],
  },
  {
    story: "CP-24: an old backup that covers the stream is enough, but not unasked",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE", 500, { takenAt: before(100_000_000) })],
    },
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe", "delete-stub:APP/ONE later", "restore:APP/ONE later"],
  },
  {
    story: "CP-23: a backup that is not proven does not count",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE", 500, { proven: false })],
    },
    steps: ["peer-remove:n3 blocked", "wait:healed:n3 later safe", "ask:lost:APP/ONE blocked"],
  },
  {
    story: "CP-25: a released R1 stream does not block the removal",
    situation: {
      servers: withSpare,
      offline: ["n3"],
      words: { gone: ["n3"], released: ["APP/ONE"] },
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
    },
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-26: a stream that Relight never saw comes back as of its backup, but never unasked",
    situation: { servers: withSpare, ...n3Gone, streams: [unanswered("ONE")], backups: [backup("ONE")] },
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe", "delete-stub:APP/ONE later", "restore:APP/ONE later"],
  },
  {
    story: "CP-26: without a backup a stream blocks the removal, wherever it was",
    situation: { servers: withSpare, ...n3Gone, streams: [unanswered("ONE")] },
    steps: ["peer-remove:n3 blocked", "wait:healed:n3 later safe", "ask:lost:APP/ONE blocked"],
  },
  {
    story:
      "CP-26: a stream that is not where it was last seen blocks the removal, because it may be on the dead server",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3(), unanswered("MOVED")],
      memory: [remembered("MOVED", ["n1"])],
    },
    steps: ["peer-remove:n3 blocked", "wait:healed:n3 later safe", "ask:lost:APP/MOVED blocked"],
  },
  {
    story: "CP-26: a stream that has moved since it was last seen comes back as of its backup, but never unasked",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3(), unanswered("MOVED")],
      memory: [remembered("MOVED", ["n1"])],
      backups: [backup("MOVED")],
    },
    steps: [
      "peer-remove:n3 ready",
      "wait:healed:n3 later safe",
      "delete-stub:APP/MOVED later",
      "restore:APP/MOVED later",
    ],
  },
  {
    story: "CP-26: if its last server does not list its streams, Relight waits for the stream there",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3(), unanswered("SLOW")],
      memory: [remembered("SLOW", ["n1"])],
      later: (probe) => ({
        ...probe,
        servers: probe.servers.map((server) =>
          server.name === "n1" && "enabled" in server.jetstream
            ? { ...server, jetstream: { ...server.jetstream, streams: { unseen: "no-answer" } } }
            : server,
        ),
      }),
    },
    steps: ["wait:leader:APP/SLOW waiting safe", "peer-remove:n3 ready safe", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-26: an R1 stream of an account that only the ledger knows blocks the removal",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3()],
      memory: [remembered("ONE", ["n3"], { account: "OTHER" })],
    },
    steps: ["peer-remove:n3 blocked", "wait:healed:n3 later safe", "ask:lost:OTHER/ONE blocked"],
  },
  {
    story: "CP-27: R5, two servers gone: removed one after the other, and whole in between",
    situation: {
      servers: ["n1", "n2", "n3", "!n4", "!n5", "n6", "n7"],
      offline: ["n4", "n5"],
      words: { gone: ["n4", "n5"] },
      streams: [replicated("FIVE", ["+n1", "+n2", "+n3", "xn4", "xn5"], "n1")],
    },
    steps: ["peer-remove:n4 ready", "wait:healed:n4 later safe", "peer-remove:n5 later", "wait:healed:n5 later safe"],
  },
  {
    story: "CP-28: starting servers and changes under way are waited for first",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [shortOfN3()],
      server: { n2: { health: { ok: false, errors: ["JetStream is not current with the meta leader"] } } },
      meta: { pending: 1 },
    },
    steps: [
      "wait:starting:n2 waiting safe",
      "wait:meta-change waiting safe",
      "peer-remove:n3 later safe",
      "wait:healed:n3 later safe",
    ],
  },
  {
    story: "CP-29: a ghost of the meta group that was silent for long is removed by its id",
    situation: {
      servers: ["n1", "n2", "n3"],
      later: (probe) =>
        "size" in probe.meta && Array.isArray(probe.meta.peers)
          ? {
              ...probe,
              meta: {
                ...probe.meta,
                size: 4,
                peers: [
                  ...probe.meta.peers,
                  {
                    name: null,
                    peer: "C7B8kAbl",
                    standing: { current: false, offline: true, activeMs: 900_000, lag: 0 },
                  },
                ],
              },
            }
          : probe,
    },
    steps: ["peer-remove:C7B8kAbl ready safe", "wait:healed:C7B8kAbl later safe"],
  },
];

describe("the plan where servers are gone", () => {
  for (const row of rows) it(row.story, () => checkSteps(row));
});
