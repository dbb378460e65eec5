import { describe, it } from "node:test";
import { checkPlan, type PlanRow } from "../../../test/support/check-plan.ts";
import { sketchServer } from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  before,
  remembered,
  replicated,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedJetStream } from "../state/cluster-state.ts";

/** n3 is behind, answers, and tells of no replica. */
const forgotten = () => {
  const stream = replicated("ORDERS", ["+n1", "+n2", "~n3"], "n1");
  const replicas = Array.isArray(stream.replicas) ? stream.replicas.filter(({ server }) => server !== "n3") : [];
  return { ...stream, replicas };
};
const behind = (ms: number) => remembered("ORDERS", three, { behindSince: before(ms) });
const unled = (ms: number) => remembered("ONE", ["n3"], { leaderlessSince: before(ms) });

const rows: readonly PlanRow[] = [
  {
    story: "CP-106: if a server has forgotten its streams, a person removes its state of the meta group",
    situation: {
      servers: three,
      streams: [forgotten(), unanswered("ONE"), whole("C")],
      memory: [behind(30_000), unled(30_000), remembered("C", three)],
      backups: [backup("ONE")],
    },
    outlook: "blocked",
    steps: ["ask:memory:n3 blocked"],
  },
  {
    story: "CP-106: a replica that was just placed there is waited for",
    situation: {
      servers: three,
      streams: [forgotten(), unanswered("ONE")],
      memory: [behind(10_000), unled(10_000)],
    },
    outlook: "wait",
    steps: ["wait:leader:APP/ONE waiting", "wait:catch-up:APP/ORDERS waiting"],
  },
  {
    story: "CP-106: a server has not forgotten a stream if one probe shows its replica",
    situation: {
      servers: three,
      streams: [forgotten()],
      memory: [behind(30_000)],
      earlier: (probe) => ({
        ...probe,
        accounts: [
          { name: "APP", inventory: "complete", streams: [replicated("ORDERS", ["+n1", "+n2", "~n3"], "n1")] },
        ],
      }),
    },
    outlook: "wait",
    steps: ["wait:catch-up:APP/ORDERS waiting"],
  },
  {
    story: "CP-106: a server that does not list its streams may still have them",
    situation: {
      servers: three,
      streams: [forgotten()],
      memory: [behind(30_000)],
      server: {
        n3: { jetstream: { ...(sketchServer("n3").jetstream as ObservedJetStream), streams: { unseen: "no-answer" } } },
      },
    },
    outlook: "wait",
    steps: ["wait:catch-up:APP/ORDERS waiting"],
  },
  {
    story: "CP-106: a silent server does not count as one that has forgotten its streams",
    situation: {
      servers: ["n1", "n2", "!n3"],
      streams: [replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1")],
      memory: [behind(30_000)],
    },
    outlook: "wait",
    steps: ["wait:server:n3 waiting"],
  },
];

describe("the plan for servers that have forgotten their streams", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));
});
