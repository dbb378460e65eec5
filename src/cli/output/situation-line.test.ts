import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  n3Gone,
  remembered,
  rememberingServer,
  type Situation,
  shortOfN3,
  sketchRequest,
  three,
  unanswered,
  whole,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { planCluster } from "../../cluster/plan/plan-cluster.ts";
import { situationLine } from "./situation-line.ts";

function lineOf(situation: Situation, applied = false): string | null {
  const request = sketchRequest(situation);
  return situationLine({
    plan: planCluster(request),
    clusterState: request.clusterState,
    ledger: request.ledger,
    applied,
  });
}

const lost: Situation = {
  servers: withSpare,
  ...n3Gone,
  streams: [unanswered("ONE"), shortOfN3()],
  memory: [remembered("ONE", ["n3"])],
  ledger: rememberingServer("n3", 25_000, null),
};

describe("the situation in one line", () => {
  it("says that all is well", () => {
    assert.equal(lineOf({ servers: three, streams: [whole()] }), "The cluster is healthy: 3 servers, 1 stream.");
  });

  it("does not say so if a healthy stream holds less than its backup", () => {
    const request = sketchRequest({ servers: three, streams: [whole()] });
    const line = situationLine({ ...request, plan: planCluster(request), missing: ["APP/ORDERS"] });
    assert.equal(line, "Messages are missing from APP/ORDERS.");
  });

  it("says which server is down, and that waiting loses no stored message", () => {
    const silent = { servers: withSpare, streams: [shortOfN3()], ledger: rememberingServer("n3", 25_000, null) };
    assert.match(
      lineOf(silent) ?? "",
      /^n3 is down: 1 stream is degraded\. Relight would wait for n3 until \d\d:\d\d UTC\. No stored messages will be lost by waiting\.$/,
    );
  });

  it("names the steps when backups have everything", () => {
    assert.equal(
      lineOf({ ...lost, backups: [backup("ONE")] }, true),
      "n3 is down: 1 stream is unavailable and 1 is degraded. Relight will remove n3 and restore 1 stream from backup. The backups contain all known messages.",
    );
  });

  it("names what is lost without a backup, with an old one, and after --allow-loss", () => {
    assert.match(
      lineOf(lost) ?? "",
      /APP\/ONE cannot be recovered without a backup or the original disks\. Recovery requires an operator decision \(see below\)\.$/,
    );
    const words = { gone: ["n3"], released: ["APP/ONE"] };
    assert.match(lineOf({ ...lost, words }) ?? "", /You accepted the permanent loss of APP\/ONE\.$/);
    assert.match(
      lineOf({ ...lost, words, backups: [backup("ONE", 400)] }) ?? "",
      /The backups do not contain the newest messages of APP\/ONE\.$/,
    );
  });

  it("names the streams without a replica while the plan only rescues the meta group", () => {
    const servers = ["n1", "n2", "!n3", "!n4"];
    const words = { gone: ["n3", "n4"], released: ["APP/ONE"] };
    assert.match(
      lineOf({ ...lost, servers, words, streams: [unanswered("ONE")] }) ?? "",
      /force a meta leader election\. No running server has a replica of APP\/ONE\.$/,
    );
  });

  it("names a released stream that is deleted after the removal of its server", () => {
    const removed = { ...lost, servers: ["n1", "n2"], streams: [unanswered("ONE")], words: { released: ["APP/ONE"] } };
    assert.match(
      lineOf({ ...removed, ledger: rememberingServer("n3", 90_000, 60_000) }) ?? "",
      /would delete 1 lost stream\. You accepted the permanent loss of APP\/ONE\.$/,
    );
  });

  it("is empty when nothing may be done", () => {
    const blind = { unseen: "no-system-credential" } as const;
    assert.equal(
      lineOf({ servers: three, later: (sample) => ({ ...sample, sight: { ...sample.sight, system: blind } }) }),
      null,
    );
  });
});
