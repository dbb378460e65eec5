import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { held } from "../../jetstream/held-consumer.ts";
import { planLifetimes } from "./plan-lifetimes.ts";

const lastTime = "2026-01-01T00:00:00Z";
const now = Date.parse("2026-01-02T00:00:00Z");

function warnings(config: Readonly<Record<string, unknown>>, stream: object = {}): string {
  const consumers = [{ name: "c", config }];
  return planLifetimes({ consumers, lastTime }, { name: "S", ...stream }, { lift: false, now }).warnings.join();
}

describe("warnings about the lifetime of restored consumers", () => {
  it("name those that the server deletes while they are idle", () => {
    assert.match(
      warnings({ durable_name: "c", inactive_threshold: 3e11 }),
      /consumer "c" will be deleted .* within 5 min.* Its position would be lost/,
    );
    assert.match(warnings({}), /ephemeral consumer "c" will be deleted unless a client subscribes within 5 s/);
    assert.equal(warnings({ durable_name: "c" }), "");
  });

  it("give the threshold that a consumer gets from its stream", () => {
    assert.match(warnings({ durable_name: "c" }, { consumer_limits: { inactive_threshold: 3e9 } }), /within 3 s/);
  });

  it("give the threshold that a held consumer has if no worker returns", () => {
    assert.match(warnings(held({ durable_name: "c", inactive_threshold: 300e9 }, 600e9)), /within 5 min/);
    assert.match(warnings(held({ durable_name: "c", inactive_threshold: 20e9 }, 600e9)), /within 10 min/);
    assert.match(warnings(held({ inactive_threshold: 20e9 }, 600e9)), /within 10 min/);
  });

  it("report pauses that continue or have ended since the backup, but not older ones", () => {
    const paused = (until: string): string => warnings({ durable_name: "c", pause_until: until });
    assert.match(paused("2026-01-03T00:00:00Z"), /will remain paused until 2026-01-03/);
    assert.match(
      paused("2026-01-01T12:00:00Z"),
      /was paused until 2026-01-01 12:00:00 UTC and will resume delivery immediately/,
    );
    assert.equal(paused("2025-12-31T00:00:00Z"), "");
  });
});
