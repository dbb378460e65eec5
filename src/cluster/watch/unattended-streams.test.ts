import { describe, it } from "node:test";
import { checkUnattended, seenLast, type UnattendedRow } from "../../../test/support/check-unasked.ts";
import { before, remembered, replicated, shortOfN3 } from "../../../test/support/sketch-situation.ts";
import type { ObservedConsumer } from "../state/cluster-state.ts";

const consumer = (changes: Partial<ObservedConsumer>): ObservedConsumer => ({
  name: "work",
  durable: true,
  replicas: 3,
  storage: "file",
  ackPolicy: "explicit",
  leader: "n1",
  peers: [],
  delivered: 0,
  ackFloor: 0,
  ackPending: 0,
  ...changes,
});

const rows: readonly UnattendedRow[] = [
  {
    story: "UN-07: not if a stream on the server is below its quorum",
    situation: { streams: [replicated("ORDERS", ["+n1", "xn3"], null)] },
    against: ["step-not-safe", "stream-trouble"],
  },
  {
    story: "UN-07: not if the plan begins safely but has an unsafe step later",
    situation: {
      streams: [shortOfN3(), replicated("STUCK", ["+n1", "+n2", "+n4"], null)],
      memory: [
        remembered("ORDERS", ["n1", "n2", "n3"]),
        remembered("STUCK", ["n1", "n2", "n4"], { leaderlessSince: before(60_000) }),
      ],
    },
    against: ["step-not-safe", "stream-trouble"],
  },
  {
    story: "UN-07: not while a replica of any other stream is behind",
    situation: { streams: [shortOfN3(), replicated("BUSY", ["+n1", "~n2", "+n4"], "n1")] },
    against: ["stream-trouble"],
  },
  {
    story: "UN-07: not while another replica of the stream is behind",
    situation: { streams: [replicated("ORDERS", ["+n1", "~n2", "xn3"], "n1")] },
    against: ["nothing-ready"],
  },
  {
    story: "UN-07: not if only this server has a consumer, even if others have its stream",
    situation: {
      streams: [
        replicated("ORDERS", ["+n1", "+n2", "xn3"], "n1", {
          consumers: [
            consumer({ replicas: 1, leader: { unseen: "no-answer" }, peers: { unseen: "no-answer" }, ackFloor: 5 }),
          ],
        }),
      ],
      memory: [
        remembered("ORDERS", ["n1", "n2", "n3"], {
          ...seenLast,
          consumers: [{ name: "work", durable: true, replicas: 1, servers: ["n3"], delivered: 5, ackFloor: 5 }],
        }),
      ],
    },
    against: ["stream-trouble"],
  },
  {
    story: "UN-07: up to 2.14 not if a consumer has fewer replicas than its stream, because a removal may reset it",
    situation: {
      version: "2.14.2",
      streams: [
        replicated("ORDERS", ["+n1", "+n2", "xn3"], "n1", { consumers: [consumer({ replicas: 1, leader: "n1" })] }),
      ],
    },
    against: ["stream-trouble"],
  },
  {
    story: "UN-07: not if a stream has less than before",
    situation: {
      streams: [shortOfN3(), replicated("OLD", ["+n1", "+n2", "+n4"], "n1", { lastSeq: 100 })],
      memory: [remembered("OLD", ["n1", "n2", "n4"])],
    },
    against: ["person", "signs-of-loss"],
  },
];

describe("what may be done unasked while streams have other troubles", () => {
  for (const row of rows) it(row.story, () => checkUnattended(row));
});
