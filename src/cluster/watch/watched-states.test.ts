import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type PeerSketch, sketchPeer, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import { clusterStatus } from "../diagnose/cluster-status.ts";
import type { ObservedStream, Probe } from "../state/cluster-state.ts";
import { type WatchedThing, watchedChanges, watchedThings } from "./watched-states.ts";

const orders = (...peers: readonly PeerSketch[]): ObservedStream =>
  sketchStream("ORDERS", { peers, leader: "n1", replicas: 3 });
const whole = orders("+n1", "+n2", "+n3");
const things = (later: Probe, earlier: Probe | null = null): readonly WatchedThing[] =>
  watchedThings(clusterStatus({ format: "relight-cluster-picture", formatVersion: 1, earlier, later }));
const names = ["n1", "n2", "n3"];
const well = sketchProbe(names, [whole]);
const changes = (before: readonly WatchedThing[] | null, now: readonly WatchedThing[]): readonly string[] =>
  watchedChanges(before, now).map(({ subject, name, was, light, vanished }) => {
    return `${subject} ${name} ${was} ${vanished ? "vanished" : light}`;
  });

describe("what a watch reports", () => {
  it("WA-03: is nothing while all stays well, and in the first probe everything that is not well", () => {
    assert.deepEqual(changes(null, things(well)), []);
    assert.deepEqual(changes(things(well), things(well)), []);
    const short = sketchProbe(["n1", "n2", "!n3"], [orders("+n1", "+n2", "-n3")]);
    assert.deepEqual(changes(null, things(short)), [
      "meta meta null yellow",
      "server n3 null red",
      "stream APP/ORDERS null yellow",
    ]);
  });

  it("WA-03: is each change once, also when things are well again", () => {
    const short = things(sketchProbe(["n1", "n2", "!n3"], [orders("+n1", "+n2", "-n3")]));
    const first = ["meta meta green yellow", "server n3 green red", "stream APP/ORDERS green yellow"];
    assert.deepEqual(changes(things(well), short), first);
    assert.deepEqual(changes(short, short), []);
    assert.deepEqual(changes(short, things(well)).length, 3);
  });

  it("WA-03: is not a reason in which only the time differs", () => {
    const dead = (seenAt: string, activeMs: number): readonly WatchedThing[] => {
      const probe = sketchProbe(["n1", "n2", "!n3"], [whole]);
      const silent = { ...sketchPeer("-n3"), standing: { current: false, offline: false, activeMs, lag: 0 } };
      assert.ok("peers" in probe.meta);
      return things({
        ...probe,
        servers: probe.servers.map((one) => (one.name === "n3" ? { ...one, lastSeen: seenAt } : one)),
        meta: { ...probe.meta, peers: [sketchPeer("+n1"), sketchPeer("+n2"), silent] },
      });
    };
    const before = dead("2026-01-01T00:00:00Z", 12_000);
    assert.match(
      before.find(({ name }) => name === "n3")?.reason ?? "",
      /unreachable since \S+ 00:00:00 UTC.*last contact 12 s ago/,
    );
    assert.deepEqual(changes(before, dead("2026-01-01T00:00:05Z", 17_000)), []);
  });

  it("WA-04: is a replica that is behind in two probes, not in one", () => {
    const lagging = sketchProbe(names, [orders("+n1", "+n2", "~n3")]);
    assert.deepEqual(changes(things(well), things(lagging, well)), []);
    assert.deepEqual(changes(things(well), things(lagging, lagging)), ["stream APP/ORDERS green yellow"]);
  });

  it("WA-03: is a stream that is new or has vanished", () => {
    const none = things(sketchProbe(names, []));
    assert.deepEqual(changes(none, things(well)), ["stream APP/ORDERS null green"]);
    assert.deepEqual(changes(things(well), none), ["stream APP/ORDERS green vanished"]);
  });
});
