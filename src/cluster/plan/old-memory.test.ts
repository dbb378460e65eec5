import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines, planOf, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  shortOfN3,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { Ledger } from "../state/ledger.ts";

const day = 86_400_000;

/**
 * n3 is dead, and Relight last looked at it three days before; whoever leads the meta group heard it `activeMs` ago.
 */
const forgotten = (activeMs: number | null, rest: Partial<Situation> = {}): Situation => ({
  servers: ["n1", "n2", "!n3", "n4"],
  offline: ["n3"],
  words: { gone: ["n3"] },
  silentMs: activeMs ?? 25_000,
  server: { n3: { lastSeen: null } },
  streams: [shortOfN3()],
  ledger: rememberingServer("n3", 3 * day, null, { missedAt: before(1_000) }),
  ...rest,
});
const codes = (situation: Situation): readonly string[] =>
  stepOf(situation, "peer-remove:n3").blockers.map(({ code }) => code);

describe("a plan with an old ledger", () => {
  it("CP-15: counts a server's silence from when the meta leader last heard it, however old the ledger is", () => {
    assert.deepEqual(planLines(forgotten(200_000, { words: {} }))[0], "wait:server:n3 waiting safe");
    assert.deepEqual(planLines(forgotten(700_000, { words: {} }))[0], "peer-remove:n3 ready safe");
  });

  it("CP-16: says in the removal and in the notes how old the last probe at a dead server is", () => {
    const old = forgotten(30_000, {
      streams: [shortOfN3(), unanswered("ONE")],
      memory: [remembered("ONE", ["n3"], { countersAt: before(3 * day) })],
      backups: [backup("ONE")],
    });
    const said =
      /n3 was last seen at 2025-12-29T12:00:00.000Z, up to 3 days before it became unreachable, so any later writes are unknown/;
    assert.match(stepOf(old, "peer-remove:n3").evidence[0] ?? "", said);
    assert.ok(
      planOf(old).notes.some((note) => said.test(note)),
      planOf(old).notes.join("\n"),
    );
    assert.deepEqual([stepOf(old, "peer-remove:n3").state, stepOf(old, "peer-remove:n3").safe], ["ready", false]);
    // Where the leader has never heard it, it may have lived until somebody missed it.
    assert.match(stepOf(forgotten(null), "peer-remove:n3").evidence[0] ?? "", /was last seen at/);
    const never = forgotten(30_000, { ledger: (ledger) => ledger });
    assert.match(stepOf(never, "peer-remove:n3").evidence[0] ?? "", /^Relight has never seen n3 online/);
    const young = forgotten(30_000, { server: {}, ledger: rememberingServer("n3", 60_000, null) });
    assert.ok(!planOf(young).notes.some((note) => /last seen/.test(note)));
  });

  it("CP-17: an R1 stream that is not where the ledger has it may be on the dead server", () => {
    const moved = (rest: Partial<Situation> = {}): Situation =>
      forgotten(30_000, {
        streams: [unanswered("ONE")],
        memory: [remembered("ONE", ["n1"])],
        ...rest,
      });
    assert.deepEqual(codes(moved()), ["r1-uncovered"]);
    // With a backup it comes back as of that, if a person agrees: more may have come since.
    const removal = stepOf(moved({ backups: [backup("ONE")] }), "peer-remove:n3");
    assert.deepEqual([removal.state, removal.safe, removal.givesUp[0]?.backup?.lastSeq], ["ready", false, 500]);
    // While its home only starts, it is there.
    const starting = { n1: { health: { ok: false, errors: ["JetStream is not current with the meta leader"] } } };
    assert.ok(
      !planLines(moved({ server: { ...starting, n3: { lastSeen: null } } }))
        .join()
        .includes("lost"),
    );
    // So a stream that answers is where it answers from.
    const answers = moved({ streams: [replicated("ONE", ["+n2"], "n2")] });
    assert.deepEqual(codes(answers), []);
  });

  it("CP-26: an account that only an old ledger knows may have more streams on the dead server", () => {
    const other = remembered("THEIRS", ["n3"], { account: "OTHER" });
    const given = { memory: [other], backups: [backup("THEIRS", 500, { account: "OTHER" })] };
    assert.deepEqual(codes(forgotten(30_000, given)), ["inventory-unseen"]);
    assert.match(
      stepOf(forgotten(30_000, given), "peer-remove:n3").blockers[0]?.text ?? "",
      /account OTHER .* up to 3 days before/,
    );
    assert.deepEqual(codes(forgotten(30_000, { ...given, words: { gone: ["n3"], released: ["OTHER/*"] } })), []);
    const young = (ledger: Ledger): Ledger => rememberingServer("n3", 60_000, null)(ledger);
    assert.deepEqual(codes(forgotten(30_000, { ...given, server: {}, ledger: young })), []);
  });
});
