import { describe, it } from "node:test";
import { checkPlan, type PlanRow } from "../../../test/support/check-plan.ts";
import { sketchPeer } from "../../../test/support/sketch-cluster.ts";
import {
  before,
  n3Gone,
  remembered,
  shortOfN3,
  three,
  whole,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedConsumer } from "../state/cluster-state.ts";

const consumer = (peers: readonly string[]): ObservedConsumer => ({
  name: "work",
  durable: true,
  replicas: peers.length,
  storage: "file",
  ackPolicy: "explicit",
  leader: null,
  peers: peers.map((name) => sketchPeer(`+${name}`)),
  delivered: { unseen: "not-told" },
  ackFloor: { unseen: "not-told" },
  ackPending: { unseen: "not-told" },
});

const setBack: ObservedConsumer = { ...consumer(three), leader: "n1", delivered: 0, ackFloor: 0, ackPending: 0 };
const acknowledged = remembered("ORDERS", three, {
  consumers: [{ name: "work", durable: true, replicas: 1, servers: ["n3"], delivered: 30, ackFloor: 30 }],
});

/** Its replica on n2 lacks what the leader has, for so long. */
const lagging = (ms: number): PlanRow["situation"] => {
  const peers = [sketchPeer("+n1"), sketchPeer("~n2"), sketchPeer("+n3")];
  const work = { name: "work", durable: true, replicas: 3, servers: three, delivered: 30, ackFloor: 30 };
  return {
    servers: three,
    streams: [{ ...whole(), consumers: [{ ...consumer(three), leader: "n1", peers, delivered: 30, ackFloor: 30 }] }],
    memory: [remembered("ORDERS", three, { consumers: [{ ...work, behindSince: before(ms) }] })],
  };
};

const notFound: ObservedConsumer = { ...consumer([]), leader: { unseen: "refused" }, isNotFound: true };

const rows: readonly PlanRow[] = [
  {
    story: "CP-67: a consumer that is listed but not found requires operator action",
    situation: { servers: three, streams: [{ ...whole(), consumers: [notFound] }] },
    outlook: "blocked",
    steps: ["ask:consumer:APP/ORDERS > work blocked"],
  },
  {
    story: "CP-67: a consumer that only the later probe does not find may just have been created",
    situation: {
      servers: three,
      streams: [{ ...whole(), consumers: [notFound] }],
      earlier: (probe) => ({ ...probe, accounts: [{ name: "APP", inventory: "complete", streams: [whole()] }] }),
    },
    outlook: "whole",
    steps: [],
  },
  {
    story: "CP-67: a replica of a consumer that is behind is waited for",
    situation: lagging(30_000),
    outlook: "wait",
    steps: ["wait:catch-up:APP/ORDERS > work waiting"],
  },
  {
    story: "CP-67: after ten minutes that replica is left to a person",
    situation: lagging(700_000),
    outlook: "blocked",
    steps: ["ask:behind:APP/ORDERS > work blocked"],
  },
  {
    story: "CP-67: a consumer without a leader must elect one",
    situation: { servers: three, streams: [{ ...whole(), consumers: [consumer(["n1", "n2", "n3"])] }] },
    outlook: "act",
    steps: ["step-down:APP/ORDERS > work ready"],
  },
  {
    story: "CP-67: if a step-down did not help, a person looks",
    situation: {
      servers: three,
      streams: [{ ...whole(), consumers: [consumer(["n1", "n2", "n3"])] }],
      memory: [
        remembered("ORDERS", three, {
          consumers: [
            {
              name: "work",
              durable: true,
              replicas: 3,
              servers: three,
              delivered: 30,
              ackFloor: 30,
              stepDownAt: before(50_000),
            },
          ],
        }),
      ],
    },
    outlook: "blocked",
    steps: ["ask:consumer:APP/ORDERS > work blocked"],
  },
  {
    story: "CP-67: a consumer that was reset is left to a person, with the sequence to go on at",
    situation: { servers: three, streams: [{ ...whole(), consumers: [setBack] }], memory: [acknowledged] },
    outlook: "blocked",
    steps: ["ask:consumer:APP/ORDERS > work blocked"],
  },
  {
    story: "CP-04: if only one probe shows a loss, Relight looks again, and calls nothing whole until then",
    situation: {
      servers: three,
      streams: [{ ...whole(), consumers: [setBack] }],
      memory: [acknowledged],
      earlier: (probe) => ({
        ...probe,
        accounts: [
          { name: "APP", inventory: "complete", streams: [{ ...whole(), consumers: [{ ...setBack, leader: null }] }] },
        ],
      }),
    },
    outlook: "wait",
    steps: ["wait:sign:APP/ORDERS > work waiting"],
  },
  {
    story: "CP-67: a consumer whose peers were removed is left to a person, with the sequence to go on at",
    situation: { servers: three, streams: [{ ...whole(), consumers: [consumer(["n9"])] }] },
    outlook: "blocked",
    steps: ["ask:consumer:APP/ORDERS > work blocked"],
  },
  {
    story: "CP-67: a consumer whose peers may come back is waited for with their server",
    situation: {
      servers: ["n1", "n2", "!n3", "n4"],
      streams: [{ ...whole(), peers: shortOfN3().peers, consumers: [consumer(["n3"])] }],
    },
    outlook: "wait",
    steps: ["wait:server:n3 waiting"],
  },
  {
    story: "CP-67: a consumer loses its dead peers when their server is removed, and is judged after that",
    situation: {
      servers: withSpare,
      ...n3Gone,
      streams: [{ ...whole(), peers: shortOfN3().peers, consumers: [consumer(["n3"])] }],
    },
    outlook: "act",
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later"],
  },
];

describe("the plan for consumers that deliver nothing, or too much", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));
});
