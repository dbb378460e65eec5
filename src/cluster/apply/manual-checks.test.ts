import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  three,
} from "../../../test/support/sketch-situation.ts";
import { viewOf } from "../plan/view.ts";
import { manualChecks } from "./recovery-outcome.ts";

const late = { name: "late", durable: true, replicas: 1, servers: ["n3"], delivered: 5, ackFloor: 5 };
const emptied = (name: string): ReturnType<typeof replicated> => replicated(name, ["+n3"], "n3", { lastSeq: 0 });
const situation: Situation = {
  servers: three,
  streams: [emptied("ONE"), emptied("TWO")],
  memory: [remembered("ONE", ["n3"], { consumers: [late] }), remembered("TWO", ["n3"], { consumers: [late] })],
  backups: [backup("ONE", 500, { consumers: [] }), backup("TWO", 500, { consumers: [] })],
};

describe("what a person has to check after a step", () => {
  it("CP-105: after a restore, the stream's consumers that the backup lacks, with the sequence where they continue", () => {
    const asked = manualChecks(
      stepOf(situation, "restore:APP/ONE"),
      planOf(situation),
      viewOf(sketchRequest(situation)),
    );
    assert.deepEqual(
      asked.map(({ step }) => step),
      ["ask:consumer:APP/ONE > late"],
    );
    assert.match(asked[0]?.text ?? "", /late \(ack floor: 5\) is not in the backup/);
    assert.match(asked[0]?.hint ?? "", /opt_start_seq 6/);
  });

  it("the messages that an origin has removed while its mirror was down", () => {
    const checks = (firstSeq: number, leader: string | null): readonly string[] => {
      const state = { messages: 100, bytes: 100, firstSeq, lastSeq: firstSeq + 99, deleted: 0 };
      const copy = replicated("COPY", ["+n1", "-n2", "-n3"], leader, { lastSeq: 500 });
      const config = { ...copy.config, mirror: { name: "ORIGIN", external: null } } as typeof copy.config;
      const streams = [replicated("ORIGIN", ["+n1"], "n1", { state }), { ...copy, config }];
      const view = viewOf(sketchRequest({ servers: three, streams }));
      return manualChecks(stepOf(situation, "delete-stub:APP/ONE"), planOf(situation), view).map(({ text }) => text);
    };
    assert.match(checks(601, null).join(), /APP\/COPY .* sequences 501 to 600/);
    assert.deepEqual([checks(501, null), checks(601, "n1")], [[], []]);
  });

  it("nothing after other steps", () => {
    assert.deepEqual(
      manualChecks(stepOf(situation, "delete-stub:APP/ONE"), planOf(situation), viewOf(sketchRequest(situation))),
      [],
    );
  });
});
