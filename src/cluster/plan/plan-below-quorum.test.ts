import { describe, it } from "node:test";
import { checkSteps, type StepsRow } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  mirrorOf,
  n3Gone,
  remembered,
  rememberingServer,
  replicated,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";

/** n1 has all of it, n2 came back with an emptied disk, n3 is gone. */
const beside = (version: string): StepsRow["situation"] => {
  const holds = (server: string, lastSeq: number) => {
    const state = { messages: lastSeq, bytes: lastSeq, firstSeq: Math.min(1, lastSeq), lastSeq, deleted: 0 };
    return { server, state, lost: 0, leader: null };
  };
  const replicas = [holds("n1", 500), holds("n2", 0)];
  return {
    version,
    servers: ["n1", "n2", "!n3", "n4"],
    ...n3Gone,
    streams: [replicated("ORDERS", ["+n1", "+n2", "-n3"], null, { replicas, allowDirect: true })],
    memory: [remembered("ORDERS", ["n1", "n2", "n3"], { leaderlessSince: before(5_000) })],
  };
};

/** The same without a message: both replicas look alike. */
const hollow = (version: string): StepsRow["situation"] => ({
  ...beside(version),
  streams: [replicated("ORDERS", ["+n1", "+n2", "-n3"], null, { lastSeq: 0 })],
  memory: [remembered("ORDERS", ["n1", "n2", "n3"], { lastSeq: 0, leaderlessSince: before(60_000) })],
});

const rows: readonly StepsRow[] = [
  {
    story: "CP-30: R3, two servers gone, 2.15: after their removal the survivor elects a leader",
    situation: {
      servers: ["n1", "!n2", "!n3", "n4", "n5"],
      offline: ["n2", "n3"],
      words: { gone: ["n2", "n3"] },
      streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null, { allowDirect: true })],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
    },
    steps: [
      "salvage:APP/ORDERS ready safe",
      "peer-remove:n2 later",
      "wait:healed:n2 later safe",
      "peer-remove:n3 later",
      "wait:healed:n3 later safe",
    ],
  },
  {
    story: "CP-37: a change that the first removal began does not hold up the second removal",
    situation: {
      servers: ["n1", "!n3", "n4", "n5"],
      offline: ["n3"],
      words: { gone: ["n2", "n3"] },
      streams: [
        replicated("ORDERS", ["+n1", "-n3"], null, {
          wanted: 3,
          desired: { peers: ["n1"], type: "quorum", description: "waiting for quorum" },
        }),
      ],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
      backups: [backup("ORDERS")],
      ledger: rememberingServer("n2", 90_000, 9_000, { cluster: null }),
    },
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-37: nor does the stub of a released stream, which elects no leader",
    situation: {
      servers: ["n1", "!n3", "n4"],
      offline: ["n3"],
      words: { gone: ["n3"] },
      streams: [
        replicated("ONE", ["+n1"], null, { lastSeq: 0, desired: { peers: ["n1"], type: "", description: "" } }),
      ],
    },
    steps: ["wait:move:APP/ONE waiting safe", "peer-remove:n3 ready safe", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-37: this also holds if the first server was removed by hand",
    situation: {
      servers: ["n1", "!n3", "n4", "n5"],
      offline: ["n3"],
      words: { gone: ["n3"] },
      streams: [
        replicated("ORDERS", ["+n1", "-n3"], null, {
          wanted: 3,
          desired: {
            peers: ["n1", "n3", "n4"],
            type: "membership",
            description: "waiting for membership change to commit",
          },
        }),
      ],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
    },
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-31: R3, two servers gone, 2.10: scaled down to the survivor before any removal, and up again at the end",
    situation: {
      version: "2.10.27",
      servers: ["n1", "!n2", "!n3", "n4", "n5"],
      offline: ["n2", "n3"],
      words: { gone: ["n2", "n3"] },
      streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null, { allowDirect: true })],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
    },
    steps: [
      "salvage:APP/ORDERS ready safe",
      "scale-down:APP/ORDERS later",
      "peer-remove:n2 later",
      "wait:healed:n2 later safe",
      "peer-remove:n3 later",
      "wait:healed:n3 later safe",
      "scale-up:APP/ORDERS later",
    ],
  },
  {
    story: "CP-32: R3, two servers gone, 2.10: not scaled down before they are flagged offline",
    situation: {
      version: "2.10.27",
      servers: ["n1", "!n2", "!n3", "n4", "n5"],
      words: { gone: ["n2", "n3"] },
      streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null)],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
    },
    steps: [
      "wait:offline:APP/ORDERS waiting safe",
      "scale-down:APP/ORDERS later",
      "peer-remove:n2 later",
      "wait:healed:n2 later safe",
      "peer-remove:n3 later",
      "wait:healed:n3 later safe",
      "scale-up:APP/ORDERS later",
    ],
  },
  {
    story: "CP-33: 2.12 to 2.14 also scale down first",
    situation: {
      version: "2.14.6",
      servers: ["n1", "!n2", "n3", "n4"],
      offline: ["n2"],
      words: { gone: ["n2"] },
      streams: [replicated("TWO", ["+n1", "-n2"], null)],
      memory: [remembered("TWO", ["n1", "n2"])],
    },
    steps: ["scale-down:APP/TWO ready", "peer-remove:n2 later", "wait:healed:n2 later safe", "scale-up:APP/TWO later"],
  },
  {
    story: "CP-38: 2.12 to 2.14: an emptied replica leaves the group first, or it could replace the one with the data",
    situation: beside("2.14.6"),
    steps: [
      "peer-remove:APP/ORDERS>n2 ready",
      "scale-down:APP/ORDERS later",
      "peer-remove:n3 later",
      "wait:healed:n3 later safe",
      "scale-up:APP/ORDERS later",
    ],
  },
  {
    story: "CP-38: 2.15: an emptied replica has no vote once the dead server is removed",
    situation: beside("2.15.1"),
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-38: if the stream has no messages, an emptied replica shows because no leader is elected",
    situation: hollow("2.14.6"),
    steps: [
      "scale-down:APP/ORDERS ready",
      "peer-remove:n3 later",
      "wait:healed:n3 later safe",
      "scale-up:APP/ORDERS later",
    ],
  },
  {
    story: "CP-38: this also holds on 2.15",
    situation: hollow("2.15.1"),
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-38: up to 2.11 an emptied replica votes, so the election is waited for",
    situation: beside("2.10.27"),
    steps: ["wait:leader:APP/ORDERS waiting safe", "peer-remove:n3 later", "wait:healed:n3 later safe"],
  },
  {
    story: "CP-34: a stream does not go on from a survivor that has less than the ledger knows",
    situation: {
      version: "2.10.27",
      servers: ["n1", "!n2", "n3", "n4"],
      offline: ["n2"],
      words: { gone: ["n2"] },
      streams: [replicated("TWO", ["+n1", "-n2"], null, { lastSeq: 400 })],
      memory: [remembered("TWO", ["n1", "n2"])],
    },
    steps: [
      "scale-down:APP/TWO blocked",
      "peer-remove:n2 blocked",
      "wait:healed:n2 later safe",
      "scale-up:APP/TWO later",
    ],
  },
  {
    story: "CP-35: no peer is removed from a stream below its quorum while another may come back",
    situation: {
      servers: ["n1", "!n2", "!n3", "n4", "n5"],
      offline: ["n2"],
      words: { gone: ["n2"] },
      streams: [replicated("ORDERS", ["+n1", "-n2", "-n3"], null)],
      memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
    },
    steps: ["wait:server:n3 waiting safe", "peer-remove:n2 blocked", "wait:healed:n2 later safe"],
  },
  {
    story: "CP-36: a mirror of a stream that will be lost is backed up before the removal, and checked afterwards",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [mirrorOf("ONE", replicated("COPY", ["+n1"], "n1", { allowDirect: true })), unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE")],
    },
    steps: [
      "back-up-first:APP/COPY ready safe",
      "peer-remove:n3 later safe",
      "wait:healed:n3 later safe",
      "delete-stub:APP/ONE later safe",
      "restore:APP/ONE later safe",
      "ask:flow:APP/COPY blocked",
    ],
  },
];

describe("the plan for streams below their quorum", () => {
  for (const row of rows) it(row.story, () => checkSteps(row));
});
