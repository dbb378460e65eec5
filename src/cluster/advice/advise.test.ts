import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  before,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { commandText } from "../../hints/shell-command.ts";
import type { Advice } from "./advice.ts";
import { advise } from "./advise.ts";

const memory = [remembered("AUDIT", ["n3"]), remembered("ORDERS", three)];
const withoutN3: Situation = {
  servers: ["n1", "n2", "!n3"],
  streams: [unanswered("AUDIT"), replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1")],
  memory,
  backups: [backup("AUDIT", 480), backup("ORDERS")],
};
const emptied: Situation = {
  ...withoutN3,
  servers: three,
  streams: [replicated("AUDIT", ["+n3"], "n3", { lastSeq: 7 }), whole()],
};

const adviceFor = (situation: Situation): Advice => advise(sketchRequest(situation)) ?? assert.fail("no advice");
const commandsOf = ({ steps }: Advice): readonly string[] =>
  steps.flatMap(({ command }) => (command ? [commandText(command)] : []));
const otherCommand = ({ otherwise }: Advice): string | undefined =>
  otherwise?.command && commandText(otherwise.command);
const textOf = ({ steps }: Advice): string => steps.map(({ text }) => text).join(" ");
const merge = "relight cluster apply --if-exists merge";

describe("the next step", () => {
  it("is none for a healthy cluster, and after only one probe", () => {
    assert.equal(advise(sketchRequest({ servers: three, streams: [whole()] })), null);
    assert.equal(advise(sketchRequest({ ...withoutN3, earlier: () => null })), null);
  });

  it("CP-130: is a start under the same name, however long the server has been silent and even with a spare one", () => {
    const longGone = { silentMs: 3_600_000, offline: ["n3"] };
    for (const more of [{}, longGone, { ...longGone, servers: [...withoutN3.servers, "n4"] }]) {
      const advice = adviceFor({ ...withoutN3, ...more });
      assert.match(textOf(advice), /move the store directory aside and restart under the same name/);
      assert.doesNotMatch(textOf(advice), /only intact copy/);
      assert.deepEqual([commandsOf(advice), advice.recovery], [[merge], null]);
      assert.match(advice.losses.join(), /APP\/AUDIT .* at least 20 messages/);
      assert.equal(otherCommand(advice), "relight cluster apply --gone n3 --allow-loss APP/AUDIT");
    }
  });

  it("CP-130: is the removal that the operator has asked for, if a server can take the replicas", () => {
    const asked = { ...withoutN3, offline: ["n3"], words: { gone: ["n3"] } };
    assert.deepEqual(commandsOf(adviceFor(asked)), [merge]);
    assert.match(adviceFor(asked).otherwise?.text ?? "", /--without-spare/);
    const advice = adviceFor({ ...asked, servers: [...withoutN3.servers, "n4"] });
    assert.deepEqual(commandsOf(advice), ["relight cluster apply --gone n3 --allow-loss APP/AUDIT"]);
    assert.equal(advice.recovery?.plan.complete, true);
  });

  it("CP-131: warns against an empty start if the server may have the only good copy", () => {
    const orders = (lastSeq: number) => replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1", { lastSeq });
    const unsafe: Readonly<Record<string, Partial<Situation>>> = {
      "a stream without a backup": { backups: [backup("ORDERS")] },
      "a backup of another stream with that name": {
        backups: [backup("AUDIT", 500, { created: "2020-01-01T00:00:00Z" })],
      },
      "no backups at all": { backups: [] },
      "other replicas that went back": { streams: [unanswered("AUDIT"), orders(400)] },
      "other replicas that are empty": { streams: [unanswered("AUDIT"), orders(0)], backups: [backup("AUDIT")] },
    };
    for (const [why, changes] of Object.entries(unsafe)) {
      const advice = adviceFor({ ...withoutN3, ...changes });
      assert.match(textOf(advice), /Do not wipe n3: it may have the only intact copy of APP\//, why);
      assert.deepEqual(commandsOf(advice), ["relight cluster status"], why);
    }
  });

  it("CP-132: starts two empty servers one at a time up to 2.11, and together after that", () => {
    const streams = [unanswered("AUDIT"), replicated("ORDERS", ["+n1", "-n2", "-n3"], null)];
    const two = (version: string): Advice =>
      adviceFor({ ...withoutN3, servers: ["n1", "!n2", "!n3"], streams, version });
    assert.match(textOf(two("2.11.11")), /one server at a time/);
    assert.match(textOf(two("2.12.8")), /only after all servers are online/);
    assert.deepEqual([two("2.12.8").servers, two("2.12.8").otherwise], [["n2", "n3"], null]);
  });

  it("CP-106: does not empty a server again that has returned empty and waits for a meta leader", () => {
    const leaderless = { leaderlessSince: before(120_000) };
    const waiting: Situation = {
      servers: ["!n1", "n2", "n3"],
      meta: { leader: null, whyNoLeader: "nobody hears from a quorum" },
      streams: [unanswered("AUDIT")],
      memory: [remembered("AUDIT", ["n2"], leaderless)],
      backups: [backup("AUDIT", 480)],
    };
    const advice = adviceFor(waiting);
    assert.deepEqual([advice.cause, advice.servers], ["n1 is unreachable", ["n1"]]);
    assert.doesNotMatch(textOf(advice), /n2/);
    assert.match(advice.losses.join(), /^APP\/AUDIT may be stored only on n1 \(no longer on n2\)\./);
  });

  it("CP-133: has a command whose plan is complete, for a server that has returned empty", () => {
    const advice = adviceFor(emptied);
    assert.deepEqual(commandsOf(advice), [merge]);
    assert.deepEqual(
      advice.recovery?.plan.steps.map(({ id, state }) => [id, state]),
      [["restore:APP/AUDIT", "ready"]],
    );
  });

  it("CP-133: keeps that command while another server is still down", () => {
    const streams = [
      replicated("AUDIT", ["+n3"], "n3", { lastSeq: 7 }),
      replicated("ORDERS", ["+n1", "-n2", "+n3"], "n1"),
    ];
    const advice = adviceFor({ ...emptied, servers: ["n1", "!n2", "n3"], streams });
    assert.deepEqual([advice.servers, commandsOf(advice)], [["n2"], [merge]]);
  });

  it("CP-133: has that command already while a server is still starting", () => {
    const health = { ok: false, errors: ["JetStream is not current with the meta leader"] };
    const advice = adviceFor({ ...emptied, server: { n3: { health } } });
    assert.deepEqual([advice.steps.length, commandsOf(advice), advice.recovery], [1, [merge], null]);
  });

  it("CP-133: accepts a loss that no backup can repair, but not if no backups were named", () => {
    assert.deepEqual(commandsOf(adviceFor({ ...emptied, backups: [backup("ORDERS")] })), [
      "relight cluster apply --accept APP/AUDIT",
    ]);
    const unnamed = adviceFor({ ...emptied, backups: [] });
    assert.deepEqual([commandsOf(unnamed), unnamed.recovery], [[merge], null]);
    assert.equal(otherCommand(unnamed), "relight cluster apply --accept APP/AUDIT");
    assert.equal(otherCommand(adviceFor({ ...withoutN3, backups: [] })), "relight cluster apply --gone n3");
  });

  it("CP-133: restores and accepts in one command", () => {
    const advice = adviceFor({
      ...emptied,
      streams: [...(emptied.streams ?? []), replicated("TEMP", ["+n3"], "n3", { lastSeq: 0 })],
      memory: [...memory, remembered("TEMP", ["n3"])],
    });
    assert.deepEqual(commandsOf(advice), ["relight cluster apply --if-exists merge --accept APP/TEMP"]);
    assert.equal(advice.recovery?.plan.complete, true);
  });

  it("CP-133: does not restore a stream that a person may have deleted along with a lost one", () => {
    const more = ["A", "B", "C"];
    const advice = adviceFor({
      ...emptied,
      streams: [...(emptied.streams ?? []), ...more.map((name) => whole(name))],
      memory: [...memory, ...[...more, "OLD"].map((name) => remembered(name, three))],
      backups: [backup("AUDIT"), backup("OLD")],
    });
    assert.deepEqual(commandsOf(advice), ["relight cluster apply --restore APP/AUDIT"]);
    assert.equal(otherCommand(advice), "relight cluster apply --accept APP/OLD");
  });

  it("has a cause without a full stop if a server has to be added", () => {
    const short = replicated("ORDERS", ["+n1", "+n2"], "n1", { wanted: 3 });
    const { cause } = adviceFor({ servers: ["n1", "n2"], streams: [short] });
    assert.match(cause, /Add 1 server.*[^.]$/);
  });

  it("is to wait for a removed server that 2.15 keeps out", () => {
    const sketched = sketchRequest({ servers: ["n1", "n2"] }).clusterState.later.meta;
    const advice = adviceFor({
      servers: three,
      later: (probe) => ({ ...probe, meta: sketched }),
      earlier: (probe) => ({ ...probe, meta: sketched }),
      ledger: rememberingServer("n3", 1_000, 60_000),
    });
    assert.match(textOf(advice), /^Wait until 2026-01-01 12:04:00 UTC/);
  });
});
