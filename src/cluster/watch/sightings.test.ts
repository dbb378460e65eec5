import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchSample } from "../../../test/support/sketch-cluster.ts";
import type { Sample } from "../state/cluster-state.ts";
import { noSightings, noteSightings, type ServerSightings, type Sightings } from "./sightings.ts";

const at = (seconds: number): string => new Date(Date.UTC(2026, 0, 1) + seconds * 1000).toISOString();
const look = (seconds: number, ...servers: readonly string[]): Sample =>
  sketchSample(servers, [], { takenAt: at(seconds) });
const blind = (seconds: number): Sample => {
  const sample = look(seconds);
  return { ...sample, sight: { ...sample.sight, system: { unseen: "no-answer" } } };
};
const after = (...samples: readonly Sample[]): Sightings => samples.reduce(noteSightings, noSightings);
const n3 = (...samples: readonly Sample[]): ServerSightings | undefined => after(...samples).servers.get("n3");

describe("what a watch saw of a server", () => {
  it("WA-01: has its last answer, and since when it is silent", () => {
    assert.deepEqual(n3(look(0, "n3"), look(5, "n3")), { answeredAt: at(5), silentSince: null });
    assert.deepEqual(n3(look(0, "n3"), look(5, "!n3"), look(10, "!n3")), { answeredAt: at(0), silentSince: at(5) });
    assert.deepEqual(n3(look(0, "!n3")), { answeredAt: null, silentSince: at(0) });
  });

  it("WA-01: starts the silence again after one answer", () => {
    assert.equal(n3(look(0, "!n3"), look(5, "n3"), look(10, "!n3"))?.silentSince, at(10));
  });

  it("WA-02: starts the silence again after a look that saw no servers", () => {
    assert.equal(n3(look(0, "n3"), look(5, "!n3"), blind(10))?.silentSince, null);
    assert.equal(n3(look(0, "n3"), look(5, "!n3"), blind(10), look(15, "!n3"))?.silentSince, at(15));
  });

  it("WA-02: starts the silence again after a minute without a look, as when the machine slept", () => {
    assert.equal(n3(look(0, "n3"), look(5, "!n3"), look(65, "!n3"))?.silentSince, at(5));
    assert.equal(n3(look(0, "n3"), look(5, "!n3"), look(66, "!n3"))?.silentSince, at(66));
  });
});
