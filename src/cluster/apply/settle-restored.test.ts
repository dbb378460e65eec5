import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  before,
  now,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
} from "../../../test/support/sketch-situation.ts";
import { findStream } from "../state/ledger.ts";
import { settleRestored } from "./remember-probe.ts";

/** A restore of ONE was interrupted a minute ago. The backup ends at 500. */
function settle(
  lastSeq: number,
  messages = lastSeq,
): { readonly settled: readonly string[]; readonly restoring: unknown } {
  const stream = replicated("ONE", ["+n2"], "n2", { created: now, lastSeq });
  const state = "messages" in stream.state ? { ...stream.state, messages } : stream.state;
  const situation: Situation = {
    servers: ["n1", "n2", "n3"],
    streams: [{ ...stream, state }],
    memory: [remembered("ONE", ["n3"], { deletedAt: before(70_000), restoringAt: before(60_000) })],
  };
  const { ledger, clusterState } = sketchRequest(situation);
  const { ledger: changed, settled } = settleRestored(ledger, clusterState.later, [backup("ONE")]);
  return { settled, restoring: findStream(changed, "APP", "ONE")?.restoringAt ?? null };
}

describe("an interrupted restore of a stream that has received messages since", () => {
  it("counts as done if the stream has every message of the backup, and newer ones", () => {
    assert.deepEqual(settle(520), { settled: ["APP/ONE"], restoring: null });
  });

  it("does not count as done if the stream has nothing newer, or lacks messages of the backup", () => {
    for (const [lastSeq, messages] of [
      [500, 500],
      [300, 300],
      [520, 519],
    ] as const) {
      assert.deepEqual(settle(lastSeq, messages), { settled: [], restoring: before(60_000) }, `${lastSeq}`);
    }
  });
});
