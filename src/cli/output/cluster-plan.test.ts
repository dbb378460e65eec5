import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  n3Gone,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  shortOfN3,
  sketchRequest,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import { advise } from "../../cluster/advice/advise.ts";
import { isKnown } from "../../cluster/state/known.ts";

import { renderBriefPlan, renderClusterPlan } from "./cluster-plan.ts";

const rendered = (situation: Situation): string =>
  renderClusterPlan(planOf(situation), { notSeen: [], ledger: null, color: false });

describe("a plan as text", () => {
  it("says which step can be done now when the first one is for a person", () => {
    // ONE was only on n3, and no running server may take it. That does not block the removal of n3.
    const { config } = shortOfN3();
    const one = isKnown(config) ? { ...config, placement: { tags: ["fast"] }, replicas: 1 } : assert.fail();
    const text = rendered({
      servers: ["n1", "n2", "!n3", "n4"],
      offline: ["n3"],
      words: { gone: ["n3"] },
      streams: [{ ...unanswered("ONE"), config: one }, shortOfN3()],
      memory: [remembered("ONE", ["n3"])],
      backups: [backup("ONE", 500, { settings: one })],
      ledger: rememberingServer("n3", 25_000, null),
    });
    assert.match(text, /^1\. READY {2}add server capacity \(manual\)$/m);
    assert.match(
      text,
      /^READY {2}The plan has 5 steps\. Step 2 is ready to run\. 1 of 5 steps requires manual action\.$/m,
    );
  });

  it("names --without-spare only when fewer replicas are acceptable", () => {
    const dead: Situation = { servers: ["n1", "n2", "!n3"], offline: ["n3"], words: { gone: ["n3"] } };
    assert.match(rendered({ ...dead, streams: [shortOfN3()] }), /--without-spare +continue with fewer replicas/);
    // A stream that was scaled down to save it must get its replicas back, so it needs the servers.
    const scaled = rendered({
      version: "2.10.27",
      servers: ["n1", "n2"],
      streams: [replicated("ORDERS", ["+n1"], "n1")],
      memory: [remembered("ORDERS", ["n1"], { scaledFrom: 3 })],
    });
    assert.match(scaled, /add server capacity/);
    assert.doesNotMatch(scaled, /without-spare|fewer replicas/);
  });

  it("shows a few of many steps that differ only in their stream, and counts the others", () => {
    const names = Array.from({ length: 30 }, (_, index) => `S${index + 10}`);
    const lost: Situation = {
      servers: ["n1", "n2", "!n3", "n4"],
      ...n3Gone,
      streams: names.map((name) => unanswered(name)),
      memory: names.map((name) => remembered(name, ["n3"])),
    };
    const covered = rendered({ ...lost, backups: names.map((name) => backup(name)) });
    const of = (kind: string): number => covered.match(new RegExp(`^\\d+\\. [A-Z]+ +${kind}`, "gm"))?.length ?? 0;
    assert.deepEqual(["peer-remove", "delete leftover", "restore"].map(of), [1, 2, 2]);
    assert.match(covered, / {3}\.\.\. and 28 similar steps: restore APP\/S12, APP\/S13, .* and 23 more \(see --json\)/);
    const uncovered = rendered(lost);
    assert.match(uncovered, /Blocked: +and 24 more \(see --json\)/);
    assert.ok(uncovered.split("\n").length < 60, uncovered);
    assert.match(uncovered, /^ +--backups <dir> +\w/m);
  });
});

describe("the short plan", () => {
  function briefPlan(situation: Partial<Situation>): string {
    const request = sketchRequest({ servers: ["n1", "n2", "!n3", "n4"], streams: [shortOfN3()], ...situation });
    return renderBriefPlan(advise(request) ?? assert.fail("no advice"), [], request);
  }

  it("warns that apply may remove an unreachable server, during and after the grace period", () => {
    for (const silentMs of [200_000, 700_000]) {
      assert.match(briefPlan({ offline: ["n3"], silentMs }), /may remove n3 from the cluster after 10 minutes/);
    }
  });

  it("does not warn about a removal that the operator requested", () => {
    assert.doesNotMatch(briefPlan(n3Gone), /may remove/);
  });
});
