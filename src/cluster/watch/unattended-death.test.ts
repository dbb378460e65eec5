import { describe, it } from "node:test";
import { checkUnattended, seenLast, type UnattendedRow } from "../../../test/support/check-unasked.ts";
import { backup, before, remembered, unanswered } from "../../../test/support/sketch-situation.ts";

const rows: readonly UnattendedRow[] = [
  {
    story: "UN-03: not without a spare server for the stream",
    situation: { servers: ["n1", "n2", "!n3"] },
    against: ["nothing-ready", "person", "step-not-safe", "no-spare"],
  },
  {
    story: "UN-03: not if the meta group would have only two members left",
    situation: {
      servers: ["n1", "n2", "!n3"],
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"], seenLast)],
      backups: [backup("ONE")],
    },
    against: ["no-spare"],
  },
  {
    story: "UN-03: not if no spare server fits the placement",
    situation: { server: { n4: { tags: ["!jetstream"] } } },
    against: ["nothing-ready", "person", "step-not-safe"],
  },
  {
    story: "UN-04: not for a server that the watch never saw alive",
    contacts: { answeredAt: null },
    against: ["not-seen-dying"],
  },
  {
    story: "UN-04: not for a server whose silence was broken, or not watched all the time",
    contacts: { silentSince: before(599_000) },
    against: ["not-silent-enough"],
  },
  {
    story: "UN-04: not for a server that answered in the last probe",
    contacts: { silentSince: null },
    against: ["not-silent-enough"],
  },
  {
    story: "UN-04: not for a server that the cluster does not call offline",
    situation: { offline: [] },
    against: ["nothing-ready"],
  },
  {
    story: "UN-04: not for a server that is not silent for long enough",
    situation: { silentMs: 200_000 },
    contacts: { silentSince: before(200_000) },
    against: ["nothing-ready"],
  },
  {
    story: "UN-04: not for a server that is gone only because a person says so",
    situation: { words: { gone: ["n3"] } },
    against: ["not-seen-dying"],
  },
  {
    story: "UN-05: not for a server with a sign of life",
    signs: { n3: "10.0.0.3:4222 accepts connections" },
    against: ["runs"],
  },
  {
    story: "UN-05: a sign of life of another server does not matter",
    signs: { n4: "10.0.0.4:4222 accepts connections" },
    against: [],
  },
];

describe("what may be done unasked about a dead server", () => {
  for (const row of rows) it(row.story, () => checkUnattended(row));
});
