import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
  whole,
} from "../../../../test/support/sketch-situation.ts";
import { advise } from "../../../cluster/advice/advise.ts";
import { adviseReplacement } from "../../../cluster/advice/advise-replacement.ts";
import { planCluster } from "../../../cluster/plan/plan-cluster.ts";
import { commandText } from "../../../hints/shell-command.ts";
import { adviceDocument, clusterDocument } from "./cluster-document.ts";

const documentOf = (situation: Situation): ReturnType<typeof clusterDocument> => {
  const request = sketchRequest(situation);
  const { clusterState, ledger } = request;
  return clusterDocument({ clusterState, ledger, known: ledger, plan: planCluster(request) }, ["--repository", "repo"]);
};

describe("the cluster's document", () => {
  it("gives the plan in a finding the repository, and asks for no directory", () => {
    const streams = [replicated("AUDIT", ["+n3"], "n3", { lastSeq: 0 })];
    const { findings } = documentOf({ servers: ["n1", "n2", "n3"], streams, memory: [remembered("AUDIT", ["n3"])] });
    assert.match(findings.map(({ cure }) => cure).join("\n"), /run: relight cluster plan --repository repo\./);
  });

  it("gives the next step without flags, commands and raw times", () => {
    const lost = {
      streams: [whole(), unanswered("AUDIT")],
      memory: [remembered("AUDIT", ["n3"])],
      backups: [backup("AUDIT", 480)],
    };
    const situations: readonly Situation[] = [
      { ...lost, servers: ["n1", "n2", "!n3"] },
      { ...lost, servers: ["n1", "n2", "!n3", "n4"], offline: ["n3"], words: { gone: ["n3"] } },
      { ...lost, servers: ["n1", "n2", "n3"], streams: [whole(), replicated("AUDIT", ["+n3"], "n3", { lastSeq: 0 })] },
    ];
    const documents = situations.map((one) => adviceDocument(advise(sketchRequest(one)) ?? assert.fail(), commandText));
    assert.doesNotMatch(JSON.stringify(documents), /--[a-z]|relight |\dT\d/);
    assert.deepEqual(
      documents.map(({ work }) => work),
      [
        null,
        "The recovery will remove n3 and restore 1 stream from backup. This accepts the data loss in APP/AUDIT.",
        "The recovery will restore 1 stream from backup.",
      ],
    );
  });

  it("has nothing to do for a cluster that is well", () => {
    const { servers, steps } = documentOf({ servers: ["n1", "n2", "n3"], streams: [whole()] });
    assert.deepEqual(
      servers.map(({ name, state }) => `${name} ${state}`),
      ["n1 safe", "n2 safe", "n3 safe"],
    );
    assert.deepEqual(steps, []);
  });

  it("says which server is silent, and what a person has to do", () => {
    const { servers, steps, findings } = documentOf({
      servers: ["n1", "n2", "!n3", "n4"],
      offline: ["n3"],
      words: { gone: ["n3"] },
      streams: [whole(), unanswered("AUDIT")],
      memory: [remembered("AUDIT", ["n3"])],
    });
    assert.equal(servers.find(({ name }) => name === "n3")?.state, "wrong");
    assert.equal(findings[0]?.severity, "wrong");
    const removal = steps.find(({ text }) => text === "Remove n3 from the cluster");
    assert.equal(removal?.state, "blocked");
    assert.match(removal?.note ?? "", /AUDIT/);
  });
});

describe("the advice for a server that is permanently lost", () => {
  const stepsOf = (situation: Situation): string => {
    const advice = advise(sketchRequest(situation), adviseReplacement) ?? assert.fail("no advice");
    return adviceDocument(advice, commandText, situation.words?.gone).steps.join(" ");
  };

  it("restarts only the servers that are not lost", () => {
    const steps = stepsOf({ servers: ["n1", "n2", "!n3", "!n4", "n5"], streams: [whole()], words: { gone: ["n3"] } });
    assert.match(steps, /^Keep n3 stopped\. Repair and restart n4, or treat it as permanently lost too\./);
  });

  it("asks for the same names where only they restore the quorum", () => {
    const steps = stepsOf({
      servers: ["n1", "!n2", "!n3"],

      version: "2.12.0",
      words: { gone: ["n2", "n3"] },
    });
    assert.match(steps, /^Replace n2 and n3 with new machines\. Use empty stores and the same server names/);
  });
});
