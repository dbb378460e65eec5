import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { ClusterObserver } from "./cluster-observer.ts";
import { performTogether } from "./perform-together.ts";

const steps = ["restore:APP/A", "restore:APP/B", "restore:APP/C"].map((id) => ({ id }) as PlanStep);

describe("steps that run at the same time", () => {
  it("CA-11: all end, each failure is returned, and the account is observed once for all", async () => {
    let probes = 0;
    const api = {
      accountInfo: async () => ({}),
      streamNames: async () => {
        probes++;
        return [];
      },
      connection: { info: {} },
      topology: "standalone",
    };
    const session = { api } as unknown as Session;
    const ended: string[] = [];
    const failed = await performTogether(steps, async ({ id }, targetOf) => {
      await targetOf(session);
      if (id.endsWith("A")) return new RelightError("TIMEOUT", "no answer");
      await sleep(20);
      ended.push(id);
      return null;
    });
    assert.deepEqual(
      failed.map(({ step, error }) => [step.id, error.code]),
      [["restore:APP/A", "TIMEOUT"]],
    );
    assert.deepEqual([ended, probes], [["restore:APP/B", "restore:APP/C"], 1]);
  });

  it("CA-11: an error that ends the run prevents later steps", async () => {
    const ended: string[] = [];
    const run = performTogether(steps, async ({ id }) => {
      if (id.endsWith("A")) throw new RelightError("FILE_SYSTEM", "the disk is full");
      await sleep(20);
      ended.push(id);
      return null;
    });
    await assert.rejects(run, { code: "FILE_SYSTEM" });
    assert.equal(ended.length, 2);
  });

  it("share their probes: requests during a probe get the next one", async () => {
    const observer = new ClusterObserver({ account: undefined, system: undefined }, {});
    const first = observer.probe();
    const [second, third] = await Promise.all([observer.probe(), observer.probe()]);
    assert.equal(second, third);
    assert.notEqual(await first, second);
    assert.equal(observer.last, second);
  });
});
