import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchProbe } from "../../../test/support/sketch-cluster.ts";
import type { Probe } from "../state/cluster-state.ts";
import { type Contacts, noContacts, noteContacts, type ServerContact } from "./server-contacts.ts";

const at = (seconds: number): string => new Date(Date.UTC(2026, 0, 1) + seconds * 1000).toISOString();
const probeOf = (seconds: number, ...servers: readonly string[]): Probe =>
  sketchProbe(servers, [], { takenAt: at(seconds) });
const blind = (seconds: number): Probe => {
  const probe = probeOf(seconds);
  return { ...probe, sight: { ...probe.sight, system: { unseen: "no-answer" } } };
};
const after = (...probes: readonly Probe[]): Contacts => probes.reduce(noteContacts, noContacts);
const n3 = (...probes: readonly Probe[]): ServerContact | undefined => after(...probes).servers.get("n3");

describe("what a watch saw of a server", () => {
  it("WA-01: has its last answer, and since when it is silent", () => {
    assert.deepEqual(n3(probeOf(0, "n3"), probeOf(5, "n3")), { answeredAt: at(5), silentSince: null });
    assert.deepEqual(n3(probeOf(0, "n3"), probeOf(5, "!n3"), probeOf(10, "!n3")), {
      answeredAt: at(0),
      silentSince: at(5),
    });
    assert.deepEqual(n3(probeOf(0, "!n3")), { answeredAt: null, silentSince: at(0) });
  });

  it("WA-01: starts the silence again after one answer", () => {
    assert.equal(n3(probeOf(0, "!n3"), probeOf(5, "n3"), probeOf(10, "!n3"))?.silentSince, at(10));
  });

  it("WA-02: starts the silence again after a probe that saw no servers", () => {
    assert.equal(n3(probeOf(0, "n3"), probeOf(5, "!n3"), blind(10))?.silentSince, null);
    assert.equal(n3(probeOf(0, "n3"), probeOf(5, "!n3"), blind(10), probeOf(15, "!n3"))?.silentSince, at(15));
  });

  it("WA-02: starts the silence again after a minute without a probe, as when the machine slept", () => {
    assert.equal(n3(probeOf(0, "n3"), probeOf(5, "!n3"), probeOf(65, "!n3"))?.silentSince, at(5));
    assert.equal(n3(probeOf(0, "n3"), probeOf(5, "!n3"), probeOf(66, "!n3"))?.silentSince, at(66));
  });
});
