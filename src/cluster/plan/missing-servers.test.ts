import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  remembered,
  rememberingServer,
  type Situation,
  shortOfN3,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedStream, StreamSettings } from "../state/cluster-state.ts";
import type { PlanStep } from "./cluster-plan.ts";

const added = (situation: Situation): PlanStep | undefined =>
  planOf(situation).steps.find(({ kind }) => kind === "add-node");

function settingsOf({ config }: ObservedStream): StreamSettings {
  return "replicas" in config ? config : assert.fail("its configuration is not seen");
}

describe("whether the plan proposes fewer replicas if a server is missing", () => {
  const dead: Situation = { servers: ["n1", "n2", "!n3"], offline: ["n3"], words: { gone: ["n3"] } };
  const placement = { tags: ["fast"] };
  const one = { ...settingsOf(shortOfN3()), placement, replicas: 1 };
  /** The only copy of ONE was on n3, and no living server may have it. */
  const lost: Situation = {
    ...dead,
    streams: [{ ...unanswered("ONE"), config: one }],
    memory: [remembered("ONE", ["n3"])],
    backups: [backup("ONE", 500, { settings: one })],
    ledger: rememberingServer("n3", 25_000, null),
  };
  const tagged = { ...shortOfN3(), config: { ...settingsOf(shortOfN3()), placement } };

  it("CP-22: yes, if the stream can go on with those that it has", () => {
    const short = added({ ...dead, streams: [shortOfN3()] });
    assert.equal(short?.arguments.fewerWillDo, true);
    assert.match(short?.why ?? "", /, or accept fewer replicas\./);
    const accepted = { ...dead, words: { gone: ["n3"], withoutSpare: true } };
    assert.equal(added({ ...accepted, streams: [shortOfN3()] }), undefined);
  });

  it("CP-22: not for a stream without any replica", () => {
    assert.equal(added(lost)?.arguments.fewerWillDo, false);
    assert.match(added(lost)?.why ?? "", /To restore elsewhere instead, pass --cluster .* --drop-placement/);
    const accepted = { ...lost, words: { gone: ["n3"], withoutSpare: true } };
    assert.deepEqual(added(accepted)?.why, added(lost)?.why);
  });

  it("CP-22: only for the stream that it helps, if two need the same server", () => {
    const both = added({ ...lost, streams: [tagged, ...(lost.streams ?? [])] });
    assert.equal(both?.arguments.fewerWillDo, true);
    assert.match(both?.why ?? "", /, or accept fewer replicas for APP\/ORDERS\./);
  });
});
