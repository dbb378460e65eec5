import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchStream } from "../../../test/support/sketch-cluster.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import type { Known, UnknownReason } from "../state/known.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import { silentConsumers } from "./diagnose-stream.ts";

const unknown = (reason: UnknownReason): Known<string | null> => ({ unseen: reason });
const led = (leader: Known<string | null>): ObservedStream =>
  sketchStream("S", { peers: ["+n1"], leader: "n1" }, { consumers: [{ ...consumer, leader }] });

describe("silentConsumers", () => {
  it("names consumers without a leader, and those that do not answer", () => {
    assert.deepEqual(silentConsumers(led(null)), [consumer.name]);
    assert.deepEqual(silentConsumers(led(unknown("no-answer"))), [consumer.name]);
    assert.deepEqual(silentConsumers(led(unknown("refused")), led(unknown("no-answer"))), [consumer.name]);
  });

  it("does not name consumers that could not be asked, or whose leader is not known", () => {
    assert.deepEqual(silentConsumers(led("n1")), []);
    for (const reason of ["forbidden", "not-told", "no-account-credential"] as const) {
      assert.deepEqual(silentConsumers(led(unknown(reason))), [], reason);
    }
  });

  it("does not name a consumer that answered late only once", () => {
    assert.deepEqual(silentConsumers(led(unknown("no-answer")), led("n1")), []);
  });
});
