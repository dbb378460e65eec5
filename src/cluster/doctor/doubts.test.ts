import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  consumer,
  good,
  healthy,
  now,
  replica,
  whole,
  withStream,
} from "../../../test/support/sketch-health.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import type { Probe } from "../state/cluster-state.ts";
import type { Unknown } from "../state/known.ts";
import { checks, examine } from "./examine.ts";

describe("what the doctor does not report, and does not check", () => {
  it("ignores a difference that only one probe shows", () => {
    const later = withStream({ replicas: [replica("n1", 10), replica("n2", 10, 9), replica("n3", 10)] });
    assert.ok(!examine(sketchClusterState(later, healthy)).findings.some(({ id }) => id === "D9"));
  });

  it("D2: ignores a backup that is not proven, of another account, or possibly of another account", () => {
    const missing = (probe: Probe, ...backups: readonly UsableBackup[]): readonly string[] =>
      examine(sketchClusterState(probe, probe), { now, backups })
        .findings.filter(({ id, title }) => id === "D2" && title.includes("no verified backup"))
        .flatMap(({ evidence }) => evidence);
    assert.deepEqual(missing(healthy, backup(10)), []);
    assert.deepEqual(missing(healthy, { ...backup(10), account: null }), []);
    assert.deepEqual(missing(healthy, { ...backup(10), proven: false }), ["APP > S"]);
    assert.deepEqual(missing(healthy, { ...backup(10), account: "OTHER" }), ["APP > S"]);
    assert.deepEqual(missing(healthy, { ...backup(10), stream: "T" }), ["APP > S"]);
    const [account] = healthy.accounts;
    assert.ok(account);
    const other = { ...account, name: "OTHER", streams: [{ ...good, account: "OTHER" }] };
    const both: Probe = { ...healthy, accounts: [account, other] };
    assert.deepEqual(missing(both, { ...backup(10), account: null }), ["APP > S", "OTHER > S"]);
  });

  it("D2: takes the backup that reaches furthest, and never calls a complete one old", () => {
    const old = { ...backup(10), takenAt: "2025-12-30T00:00:00Z" };
    for (const backups of [[old], [backup(3), old], [old, backup(3)]]) {
      const { findings } = examine(sketchClusterState(healthy), { now, backups });
      assert.deepEqual(
        findings.filter(({ id }) => id === "D2"),
        [],
      );
    }
  });

  it("D4: finds nothing if one replica is in another place, or if no tags tell the place", () => {
    const at = (...places: readonly (string | null)[]): Probe => ({
      ...healthy,
      servers: healthy.servers.map((server, index) => {
        const place = places[index] ?? null;
        return { ...server, tags: place === null ? [] : [place] };
      }),
    });
    for (const probe of [at("az:a", "az:a", "az:b"), at("az:a", null, "az:b"), at(null, null, null)]) {
      assert.ok(!examine(sketchClusterState(probe)).findings.some(({ id }) => id === "D4"));
    }
  });

  it("D7, D8: ignore a change that makes progress, and a consumer that had a leader in the probe before", () => {
    const hanging = (description: string): Probe =>
      withStream({ desired: { peers: ["n4"], type: "catchup", description } });
    const moving = examine(sketchClusterState(hanging("30 behind"), hanging("90 behind")));
    assert.ok(!moving.findings.some(({ title }) => title.includes("no progress")));
    const led = withStream({ consumers: [consumer] });
    const silent = withStream({ consumers: [{ ...consumer, leader: null }] });
    assert.ok(!examine(sketchClusterState(silent, led)).findings.some(({ id }) => id === "D8"));
  });

  it("does not report a follower that has more only because it answered later than its leader", () => {
    const probeOf = (leader: number, follower: number): Probe =>
      withStream({ replicas: [replica("n1", leader), replica("n2", follower), replica("n3", leader)] });
    const { findings } = examine(sketchClusterState(probeOf(900_300, 900_700), probeOf(800_100, 800_500)));
    assert.ok(!findings.some(({ id }) => id === "D9"));
  });

  it("says which checks it could not make", () => {
    const blind: Unknown = { unseen: "no-system-credential" };
    const probe: Probe = {
      ...sketchProbe([], [sketchStream("S", whole)]),
      sight: { system: blind, allServersAnswered: blind, account: "APP", others: [] },
      meta: blind,
    };
    const { findings, passed, skipped } = examine(sketchClusterState(probe, null));
    assert.deepEqual(findings, []);
    assert.deepEqual(
      passed.map(({ id }) => id),
      ["D1", "D7", "D8", "D19", "D21"],
    );
    assert.equal(skipped.length, checks.length - 5);
    const why = (id: string): string => skipped.find((check) => check.id === id)?.why ?? "";
    assert.match(why("D3"), /system account/);
    assert.match(why("D2"), /--backups/);
    assert.match(why("D10"), /saved by an earlier run; disabled by --no-ledger/);
    assert.match(why("D11"), /--deep/);
  });
});
