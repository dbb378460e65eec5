import { describe, it } from "node:test";
import { checkUnattended, type UnattendedRow, withLostR1 } from "../../../test/support/check-unasked.ts";
import { backup, remembered, replicated } from "../../../test/support/sketch-situation.ts";

const rows: readonly UnattendedRow[] = [
  { story: "UN-01: a dead server of a replicated stream is replaced if there is a spare", against: [] },
  {
    story: "UN-01: a server whose R1 stream has a fresh, complete backup is replaced, and the stream restored",
    situation: { ...withLostR1(), backups: [backup("ONE")] },
    against: [],
  },
  {
    story: "UN-09: not for streams that were lost in another way",
    situation: {
      servers: ["n1", "n2", "n3", "n4"],
      offline: [],
      streams: [replicated("ONE", ["+n1"], "n1", { lastSeq: 0 })],
      memory: [remembered("ONE", ["n1"])],
      backups: [backup("ONE")],
    },
    against: ["no-replacement"],
  },
  {
    story: "UN-09: not for a server without any streams",
    situation: { streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1")] },
    against: ["no-replacement"],
  },
  {
    story: "UN-10: a replacement that was begun is finished: the R1 stream is restored",
    situation: {
      servers: ["n1", "n2", "n4"],
      offline: [],
      streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1"), replicated("ONE", ["+n4"], "n4", { lastSeq: 0 })],
      memory: [remembered("ORDERS", ["n1", "n2", "n4"]), remembered("ONE", ["n4"])],
      backups: [backup("ONE")],
    },
    begun: ["peer-remove:n3", "delete-stub:APP/ONE", "restore:APP/ONE"],
    against: [],
  },
  {
    story: "UN-10: a replacement is not finished if something else has gone wrong since",
    situation: {
      servers: ["n1", "n2", "!n4", "n5"],
      streams: [replicated("ORDERS", ["+n1", "+n2", "-n4"], "n1"), replicated("ONE", ["+n5"], "n5", { lastSeq: 0 })],
      memory: [remembered("ORDERS", ["n1", "n2", "n4"]), remembered("ONE", ["n5"])],
      backups: [backup("ONE")],
      silentMs: 25_000,
    },
    begun: ["peer-remove:n3", "delete-stub:APP/ONE", "restore:APP/ONE"],
    against: ["other-server", "stream-trouble"],
  },
];

describe("what may be done unasked", () => {
  for (const row of rows) it(row.story, () => checkUnattended(row));
});
