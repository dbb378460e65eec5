import { describe, it } from "node:test";
import {
  checkUnattended,
  seenLast,
  silentMs,
  type UnattendedRow,
  withLostR1,
} from "../../../test/support/check-unasked.ts";
import {
  backup,
  before,
  mirrorOf,
  remembered,
  replicated,
  shortOfN3,
  unanswered,
} from "../../../test/support/sketch-situation.ts";

const rows: readonly UnattendedRow[] = [
  {
    story: "UN-02: not with an R1 stream without a backup",
    situation: withLostR1(),
    against: ["nothing-ready", "person"],
  },
  {
    story: "UN-02: not with a backup that lacks messages that were seen",
    situation: { ...withLostR1(), backups: [backup("ONE", 499)] },
    against: ["nothing-ready", "person"],
  },
  {
    story: "UN-02: not with a complete backup that is older than a day",
    situation: { ...withLostR1(), backups: [backup("ONE", 500, { takenAt: before(90_000_000) })] },
    against: ["step-not-safe"],
  },
  {
    story: "UN-02: not with a backup that is not proven",
    situation: { ...withLostR1(), backups: [backup("ONE", 500, { proven: false })] },
    against: ["nothing-ready", "person"],
  },
  {
    story: "UN-02: not if the R1 stream was not seen within half a minute of the death",
    situation: { ...withLostR1({ countersAt: before(silentMs + 31_000) }), backups: [backup("ONE")] },
    against: ["baseline"],
  },
  {
    story: "UN-02: not if only one of two R1 streams is covered",
    situation: {
      streams: [shortOfN3(), unanswered("ONE"), unanswered("TWO")],
      memory: [remembered("ONE", ["n3"], seenLast), remembered("TWO", ["n3"], seenLast)],
      backups: [backup("ONE")],
    },
    against: ["nothing-ready", "person"],
  },
  {
    story: "UN-02: not if another stream copies from the R1 stream, because a person must check that afterwards",
    situation: {
      ...withLostR1(),
      streams: [shortOfN3(), unanswered("ONE"), mirrorOf("ONE", replicated("COPY", ["+n1", "+n2", "+n4"], "n1"))],
      backups: [backup("ONE"), backup("COPY")],
    },
    against: ["person"],
  },
  {
    story: "UN-07: not if the R1 stream copies from another, because its workers must be stopped first",
    situation: { ...withLostR1({ origins: ["ORDERS"] }), backups: [backup("ONE")] },
    against: ["step-not-safe"],
  },
  {
    story: "UN-02: not if nobody knows where a stream was",
    situation: { streams: [shortOfN3(), unanswered("RIDDLE")], backups: [backup("RIDDLE")] },
    against: ["step-not-safe", "stream-trouble"],
  },
  {
    story: "UN-02: not if the R1 stream belongs to another account than the credential",
    situation: {
      ...withLostR1(),
      backups: [backup("ONE")],
      later: (probe) => ({ ...probe, sight: { ...probe.sight, account: "OTHER" } }),
    },
    against: ["account"],
  },
  {
    story: "UN-01: also if the R1 stream belongs to a further account that the watch has opened",
    situation: {
      ...withLostR1(),
      backups: [backup("ONE")],
      later: (probe) => ({ ...probe, sight: { ...probe.sight, account: "OTHER", others: [probe.sight.account] } }),
    },
    against: [],
  },
];

describe("what may be done unasked if an R1 stream is lost with the server", () => {
  for (const row of rows) it(row.story, () => checkUnattended(row));
});
