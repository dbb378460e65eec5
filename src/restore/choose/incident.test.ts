import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { letTimePass, MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { recordAuditEvents } from "../../repository/reports/audit-events.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import type { LossReport } from "../plan/loss-report.ts";
import { accident, type FoundAccident } from "./accident.ts";
import { combineIncident } from "./combine-accidents.ts";

class Bucket extends MergeScene {
  constructor(settings: Partial<StreamConfig> = {}) {
    super({ name: "KV_b", subjects: ["$KV.b.>"], max_msgs_per_subject: 5, discard: "new", ...settings });
  }

  put(value: string, ...keys: string[]): void {
    for (const key of keys) this.stream.add(`$KV.b.${key}`, value);
  }

  get values(): Record<string, string> {
    return Object.fromEntries(this.stream.messages.map(({ subject, payload }) => [subject.slice(6), `${payload}`]));
  }

  /** The bucket has the keys a, b and c. Returns the time of that backup. */
  async fill(): Promise<string> {
    this.put("good", "a", "b", "c");
    return (await this.backUp()).takenAt;
  }

  async restart(): Promise<void> {
    await letTimePass();
    Object.assign(this.server.session.api.connection.info!, { server_id: crypto.randomUUID() });
    this.recreate();
  }
}

const reportOf = (result: StreamRestoreResult): LossReport =>
  ("lossReport" in result && result.lossReport) || assert.fail(JSON.stringify(result));

/** The keys that did not get their previous values, and the backup that the hint names for them. */
const rewrittenOf = (result: StreamRestoreResult) =>
  reportOf(result).onlyInBackup.flatMap(({ reason, names, backup }) =>
    reason === "rewritten" ? { names, backup } : [],
  );

describe("the baseline of a bucket's incident", () => {
  for (const purpose of ["undo", "merge"] as const) {
    for (const isWrittenAgain of [true, false]) {
      const ending = isWrittenAgain ? "is written again" : "stays missing";
      it(`is the backup before the first of two recreations, in the ${purpose} of a key that ${ending}`, async () => {
        const scene = new Bucket();
        const baseline = await scene.fill();
        scene.recreate();
        scene.put("default", "a", "added");
        await scene.backUp();
        scene.recreate();
        if (isWrittenAgain) scene.put("default", "a");
        await scene.backUp();

        const result = await scene.undo({}, { request: { purpose } });
        assert.deepEqual(scene.values, { a: "default", b: "good", c: "good", added: "default" });
        assert.deepEqual(rewrittenOf(result), [{ names: ["a"], backup: baseline }]);
      });
    }
  }

  for (const purpose of ["undo", "merge"] as const) {
    it(`is offered for the whole bucket by the ${purpose} of one that is missing in the end`, async () => {
      const scene = new Bucket();
      const baseline = await scene.fill();
      scene.recreate();
      scene.put("default", "a", "b", "c");
      await scene.backUp();
      scene.server.streams.delete(scene.name);
      await backupToRepository(scene.repository, scene.server.session, { tool: "test", allowEmpty: true });
      assert.deepEqual(rewrittenOf(await scene.undo({}, { request: { purpose } })), [{ names: [], backup: baseline }]);
    });
  }

  it("lists the values from within the incident apart from live ones, and names the backup with the history", async () => {
    const scene = new Bucket();
    scene.put("first", "a", "b", "c");
    const baseline = await scene.fill();
    scene.recreate();
    scene.put("junk", "a");
    await scene.backUp();
    scene.recreate();
    scene.put("new", "b");
    await scene.backUp();
    const { onlyInBackup } = reportOf(await scene.undo());
    assert.deepEqual(
      onlyInBackup.map(({ reason, count, names, backup, isFromIncident }) => [
        reason,
        count,
        names,
        backup,
        isFromIncident,
      ]),
      [
        ["revisions", 5, undefined, baseline, undefined],
        ["rewritten", 1, ["a"], baseline, true],
        ["rewritten", 1, ["b"], baseline, undefined],
      ],
    );
  });

  it("is the backup before a restart, however many follow it", async () => {
    const scene = new Bucket({ storage: "memory" });
    const baseline = await scene.fill();
    await scene.restart();
    scene.put("default", "a");
    await scene.backUp();
    await scene.backUp();
    assert.deepEqual(rewrittenOf(await scene.undo()), [{ names: ["a"], backup: baseline }]);
  });

  for (const isLastBackedUp of [true, false]) {
    it(`is the backup before a crash loop, whose end is ${isLastBackedUp ? "" : "not "}backed up`, async () => {
      const scene = new Bucket({ storage: "memory" });
      const baseline = await scene.fill();
      for (let restarts = 1; restarts <= 3; restarts++) {
        await scene.restart();
        scene.put("default", "a");
        if (restarts < 3 || isLastBackedUp) await scene.backUp();
      }
      const result = await scene.undo();
      assert.deepEqual(scene.values, { a: "default", b: "good", c: "good" });
      assert.deepEqual(rewrittenOf(result), [{ names: ["a"], backup: baseline }]);
    });
  }

  it("is not the backup before a loss that was seen long before", () => {
    const lossAt = (backup: string, seenAt: string): FoundAccident => {
      const entry = { stream: "KV_b", takenAt: `2027-01-04T${backup}:00.000Z` } as Parameters<typeof accident>[1];
      return { ...accident("created-anew", entry, [{ entry }]), seenAt: `2027-01-04T${seenAt}:00.000Z` };
    };
    const incidents = combineIncident([lossAt("12:06", "12:07"), lossAt("11:00", "12:01"), lossAt("10:00", "10:54")]);
    assert.deepEqual(
      incidents.map(({ backup, states }) => [backup.slice(11, 16), states.length]),
      [
        ["11:00", 2],
        ["10:00", 1],
      ],
    );
  });
});

describe("the unrecoverable period of an incident", () => {
  /** Returns the time of the event. */
  async function strike(scene: MergeScene, kind: AuditEvent["kind"], isAudited = true): Promise<string> {
    await letTimePass();
    if (kind === "purge") scene.stream.purge();
    else scene.server.streams.delete(scene.name);
    const at = new Date().toISOString();
    const event = { kind, account: "APP", stream: scene.name, at, receivedAt: at, client: {}, messages: 5 };
    if (isAudited) await recordAuditEvents(scene.repository, [event]);
    await letTimePass();
    return at;
  }

  for (const last of ["delete", "purge"] as const) {
    for (const backups of ["no", "a middle", "a final", "a middle and a final"]) {
      it(`ends at a last ${last}, with ${backups} backup`, async () => {
        const scene = new MergeScene();
        const { config } = scene.stream;
        scene.publish(20);
        await scene.backUp();
        await strike(scene, "delete");
        if (backups.includes("middle"))
          await backupToRepository(scene.repository, scene.server.session, { tool: "test", allowEmpty: true });
        scene.server.create(config);
        scene.publish(5);
        const lastEventAt = await strike(scene, last);
        if (last === "delete") scene.server.create(config);
        if (backups.includes("final")) await scene.backUp();

        const [gap] = reportOf(await scene.undo()).inNoBackup;
        assert.ok(gap && gap.until >= lastEventAt, `${gap?.until} is before ${lastEventAt}`);
      });
    }
  }

  for (const [kind, limits] of [
    ["delete", {}],
    ["purge", {}],
    ["purge", { max_age: 3_600e9, max_msgs: 100, max_bytes: 1e6 }],
  ] as const) {
    const stream = "max_age" in limits ? "stream with limits" : "stream";
    it(`ends at a second ${kind} without an audit event, after a backup of the empty ${stream}`, async () => {
      const scene = new MergeScene(limits);
      const { config } = scene.stream;
      scene.publish(20);
      let lastEventAt = "";
      for (const unsaved of [0, 5]) {
        await scene.backUp();
        scene.publish(unsaved);
        lastEventAt = await strike(scene, kind, false);
        if (kind === "delete") scene.server.create(config);
      }
      await scene.backUp();
      const result = await scene.undo({}, { request: { purpose: "merge" } });
      assert.ok(reportOf(result).inNoBackup.some(({ until }) => until >= lastEventAt));
    });
  }
});
