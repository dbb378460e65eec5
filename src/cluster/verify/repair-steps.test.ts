import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchClusterState, sketchProbe, sketchServer, sketchStream } from "../../../test/support/sketch-cluster.ts";
import type { ClusterState } from "../state/cluster-state.ts";
import { repairSteps } from "./repair-steps.ts";
import type { Verdict, VerifiedReplica, VerifiedStream } from "./verified-stream.ts";

const three = ["n1", "n2", "n3"];

function replica(server: string, verdict: Verdict, read: number | null = 10): VerifiedReplica {
  const counted = { messages: 10, firstSeq: 1, lastSeq: 10 };
  const unreadable = verdict === "damaged" ? ([[4, 6]] as const) : [];
  return { server, verdict, counted, read, unreadable, missing: [], unlike: [], counters: [], notRead: null };
}
function verified(verdicts: readonly Verdict[], changes: Partial<VerifiedStream> = {}): VerifiedStream {
  return {
    account: "APP",
    stream: "S",
    verdict: "damaged",
    reason: "",
    leader: "n1",
    content: { firstSeq: 1, lastSeq: 10, messages: 10, sampled: false, tookMs: 5 },
    replicas: verdicts.map((verdict, index) => replica(three[index] ?? "", verdict)),
    ...changes,
  };
}
function clusterState(version = "2.15.1", storage: "file" | "memory" = "file", servers = three): ClusterState {
  const stream = sketchStream("S", { peers: ["+n1", "+n2", "+n3"], leader: "n1" });
  assert.ok("replicas" in stream.config);
  const config = { ...stream.config, storage };
  const probe = sketchProbe(servers, [{ ...stream, config }]);
  return sketchClusterState({ ...probe, servers: servers.map((name) => sketchServer(name, { version })) });
}

describe("the steps of a repair", () => {
  it("is empty if nothing is damaged", () => {
    assert.deepEqual(
      repairSteps(verified(["proven", "proven", "unproven"], { verdict: "unproven" }), clusterState()),
      [],
    );
  });

  it("copies a damaged replica again from a whole one, after a backup, and verifies it", () => {
    const steps = repairSteps(verified(["proven", "damaged", "proven"]), clusterState());
    assert.equal(steps.length, 5);
    assert.match(steps[0] ?? "", /relight stream backup S /);
    assert.match(steps[1] ?? "", /nats-server on n2 only/);
    assert.match(steps[2] ?? "", /APP\/streams\/S\/msgs and \*\/_js_\/S-S$/);
    assert.match(steps[4] ?? "", /relight cluster verify --deep --stream APP\/S$/);
  });

  it("gives commands that can be pasted: with the flags that were typed, and the server's own directories", () => {
    const led = verified(["damaged", "proven", "proven"]);
    const located = { ...led, replicas: led.replicas.map((one) => ({ ...one, directory: "/my data/jetstream" })) };
    const account = ["--context", "app"];
    const system = ["--system-context", "sys"];
    const steps = repairSteps(located, clusterState(), { account, system, cluster: [...account, ...system] });
    assert.match(steps[0] ?? "", /step-down S --preferred n2 --context app --system-context sys$/);
    assert.match(steps[1] ?? "", /backup S \.\/S-before-\d+T\d+Z --context app$/);
    assert.match(
      steps[3] ?? "",
      /: mkdir ('\/my data\/damaged-S-S-\w+') && mv '\/my data\/jetstream\/APP\/streams\/S\/msgs' '\/my data\/jetstream'\/\*\/_js_\/S-S \1$/,
    );
    assert.match(steps[5] ?? "", /--stream APP\/S --context app --system-context sys$/);
  });

  it("does not send a command to the stream of that name in another account", () => {
    const flags = { account: ["--context", "app"], system: [], cluster: [] };
    const [stepDown] = repairSteps(
      verified(["damaged", "proven", "proven"], { account: "SHOP" }),
      clusterState(),
      flags,
    );
    assert.match(stepDown ?? "", /--context '<context of account SHOP>'$/);
  });

  it("stops no server while the quorum needs it, and repairs two replicas one after the other", () => {
    const [wait, ...more] = repairSteps(verified(["proven", "damaged", "unproven"]), clusterState());
    assert.match(wait ?? "", /^Do not stop any server yet. Wait for n3 to catch up/);
    assert.deepEqual(more, []);
    const two = repairSteps(verified(["proven", "damaged", "damaged"]), clusterState());
    assert.match(two.join("\n"), /server on n2[\s\S]*Confirm that n2 is reported as ok[\s\S]*server on n3/);
  });

  it("first makes a whole replica lead, by name if the version can", () => {
    const led = verified(["damaged", "proven", "proven"]);
    assert.match(repairSteps(led, clusterState())[0] ?? "", /step-down S --preferred n2$/);
    assert.match(
      repairSteps(led, clusterState("2.10.26"))[0] ?? "",
      /^Move leadership to an intact replica: .* step-down S$/,
    );
    const two = verified(["damaged", "damaged", "proven"]);
    assert.match(repairSteps(two, clusterState("2.10.26"))[0] ?? "", /^Repeat until n3 is the leader: .* step-down S$/);
  });

  it("replaces the replica if another server can take it, so that nobody has to touch a disk", () => {
    const steps = repairSteps(
      verified(["proven", "damaged", "proven"]),
      clusterState("2.15.1", "file", [...three, "n4"]),
    );
    assert.match(steps[1] ?? "", /n4 is available\): relight stream cluster peer-remove S n2$/);
    assert.equal(steps.length, 3);
    // Not where too few are left that are whole.
    const two = repairSteps(
      verified(["proven", "damaged", "damaged"]),
      clusterState("2.15.1", "file", [...three, "n4"]),
    );
    assert.ok(!two.some((step) => /peer-remove/.test(step)));
  });

  it("CV-08: deletes nothing if no replica is whole", () => {
    const steps = repairSteps(verified(["damaged", "damaged", "unproven"]), clusterState());
    assert.match(steps[0] ?? "", /^Do not delete any replica\. None is verified as intact/);
    assert.ok(!steps.some((step) => /move|stop/i.test(step)));
  });

  it("does not take a sample or equal counters as proof that the others are whole", () => {
    const content = { firstSeq: 1, lastSeq: 10, messages: 10, sampled: true, tookMs: 5 };
    assert.match(
      repairSteps(verified(["proven", "damaged", "proven"], { content }), clusterState())[0] ?? "",
      /Only a sample was read/,
    );
    const counted = repairSteps(verified(["proven", "damaged", "proven"], { content: null }), clusterState());
    assert.deepEqual(counted, ["Compare the messages on each replica: relight cluster verify --deep --stream APP/S"]);
  });

  it("restores a stream with only one replica", () => {
    const steps = repairSteps(verified(["damaged"]), clusterState());
    assert.match(
      steps.join("\n"),
      /^The damaged messages can only be recovered from a backup.*: relight restore latest APP\/S --if-exists side-by-side$/m,
    );
  });

  it("restarts the server of a replica in memory", () => {
    assert.match(
      repairSteps(verified(["proven", "damaged", "proven"]), clusterState("2.15.1", "memory"))[1] ?? "",
      /^Restart .* n2/,
    );
  });
});
