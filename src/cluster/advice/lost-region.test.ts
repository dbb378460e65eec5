import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  remembered,
  rememberingServer,
  type Situation,
  sketchRequest,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { commandText } from "../../hints/shell-command.ts";
import type { Placement } from "../../jetstream/api-types.ts";
import { checkNames } from "../apply/check-names.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import type { UsableBackup } from "../plan/plan-request.ts";
import { isKnown } from "../state/known.ts";
import { advise } from "./advise.ts";

function backupWith(stream: string, placement: Placement | null): UsableBackup {
  const { config } = whole();
  assert.ok(isKnown(config));
  return backup(stream, 500, { settings: { ...config, replicas: 1, placement } });
}

/** Cluster C is running. Cluster west had one server, with the stream AUDIT. */
const westLost = (placement: Placement | null): Situation => ({
  servers: ["n1", "n2", "n3", "!w1"],
  server: { n1: { tags: ["ssd"] } },
  offline: ["w1"],
  streams: [unanswered("AUDIT")],
  memory: [remembered("AUDIT", ["w1"])],
  backups: [backupWith("AUDIT", placement)],
  ledger: rememberingServer("w1", 25_000, null, { cluster: "west" }),
});

function alternativeCommand(situation: Situation): string {
  const command = advise(sketchRequest(situation))?.otherwise?.command;
  return command ? commandText(command) : assert.fail("no command");
}

describe("the advice for a lost region", () => {
  it("CP-134: names a surviving cluster, and drops tags only if that cluster lacks them", () => {
    const command = "relight cluster apply --gone w1 --cluster C";
    for (const placement of [null, { cluster: "west" }, { tags: ["ssd"] }]) {
      assert.equal(alternativeCommand(westLost(placement)), command);
    }
    assert.equal(alternativeCommand(westLost({ tags: ["geo:west"] })), `${command} --drop-placement`);
  });

  it("CP-134: has a complete plan, which stays in the lost region without those flags", () => {
    const situation = { ...westLost({ cluster: "west", tags: ["geo:west"] }), words: { gone: ["w1"] } };
    assert.equal(advise(sketchRequest(situation))?.recovery?.plan.complete, true);
    const { steps } = planCluster(sketchRequest(situation));
    assert.ok(steps.some(({ id }) => id.startsWith("add-node:in cluster west")));
  });

  it("CP-134: moves no stream whose own cluster is running", () => {
    const oneServerLost = { ...westLost(null), ledger: rememberingServer("w1", 25_000, null) };
    assert.doesNotMatch(alternativeCommand(oneServerLost), /--cluster/);
    const alsoLostInSouth: Situation = {
      ...westLost(null),
      server: { n3: { cluster: "south" } },
      streams: [unanswered("AUDIT"), unanswered("LOCAL")],
      backups: [backupWith("AUDIT", null), backupWith("LOCAL", { cluster: "south" })],
    };
    assert.match(alternativeCommand(alsoLostInSouth), /--cluster south/);
  });

  it("CP-138: names the streams of removed servers, and the command that deletes one without a backup", () => {
    const advice = advise(
      sketchRequest({
        ...westLost(null),
        servers: ["n1", "n2", "n3"],
        streams: [unanswered("AUDIT"), unanswered("FRESH")],
        memory: [remembered("AUDIT", ["w1"]), remembered("FRESH", ["w1"])],
        ledger: rememberingServer("w1", 90_000, 60_000, { cluster: "west" }),
      }),
    );
    assert.match(
      advice?.losses[0] ?? "",
      /^All replicas of APP\/AUDIT are lost\. Any messages newer than the last backup/,
    );
    assert.equal(advice?.losses[1], "All replicas of APP/FRESH are lost, and no backup was found.");
    const commands = advice?.steps.flatMap(({ command }) => (command ? commandText(command) : []));
    assert.deepEqual(commands, ["relight cluster apply --allow-loss APP/FRESH --cluster C"]);
  });

  it("asks for the old server names if the version has no other way to a meta leader", () => {
    const situation = { ...westLost(null), servers: ["n1", "!w1"], version: "2.12.8" };
    const { otherwise } = advise(sketchRequest(situation)) ?? {};
    assert.match(otherwise?.text ?? "", /start w1 on new machines/);
    assert.equal(otherwise?.command, undefined);
  });

  it("refuses a cluster without a running server", () => {
    const { words, ledger, clusterState } = sketchRequest(westLost(null));
    const check = (cluster: string): void =>
      checkNames({ ...words, cluster }, { probe: clusterState.later, ledger, inBackups: [] });
    check("C");
    assert.throws(() => check("west"), { code: "USAGE" });
  });
});
