import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { StreamSpec, StreamView } from "../history.ts";
import { type Alarm, judgeAgreement, judgeRecoveryActions, replayNotifications } from "./alarms.ts";
import { judgeChoices, judgeLastBackup } from "./choices.ts";
import { RetentionModel } from "./retention-model.ts";
import { type Announcement, StreamLedger } from "./stream-ledger.ts";

const spec: StreamSpec = { place: "APP", name: "S", kind: "limits", consumers: [] };
const merge: Announcement = { removesMessages: false, changesSettings: false, maxRepeats: new Map([["c1", 0]]) };

function view(ids: readonly number[], backlog: readonly number[] = [], config = "{}"): StreamView {
  const messages = ids.map((id) => ({ id, sequence: id, subject: "s", isCorrupt: false }));
  const consumers = { c1: { created: "", config: "{}", backlog, inFlight: [] } };
  return { created: "", config, lastSequence: 4, messageCount: ids.length, messages, consumers };
}

/** Messages 1 to 3 are backed up, and the worker has finished 1. A purge has left only the newer message 4. */
function afterPurge(): StreamLedger {
  const ledger = new StreamLedger(spec);
  ledger.published(new Map([1, 2, 3, 4].map((id) => [id, "s"])));
  ledger.acknowledged("c1", [1]);
  ledger.observe(view([1, 2, 3], [2, 3]), false);
  ledger.backedUp();
  ledger.observe(view([4], [4]), true);
  return ledger;
}

it("the oracle imports nothing of the project but itself and the description of a history", () => {
  const sources = readdirSync(import.meta.dirname).filter((name) => !name.endsWith(".test.ts"));
  const text = [...sources, "../history.ts"]
    .map((name) => readFileSync(join(import.meta.dirname, name), "utf8"))
    .join("\n");
  const imported = Array.from(text.matchAll(/from "(\..*)"/g), ([, path]) => path);
  assert.deepEqual([...new Set(imported)].sort(), [
    "../history.ts",
    "./alarms.ts",
    "./backlog-ledger.ts",
    "./job-ledger.ts",
    "./stream-ledger.ts",
  ]);
});

describe("the ledger of a stream", () => {
  const cases: Record<string, readonly [StreamView | undefined, Announcement | undefined, readonly string[]]> = {
    "a correct merge": [view([1, 2, 3, 4], [2, 3, 4]), { ...merge, returning: 3 }, []],
    "a lost live message": [view([1, 2, 3], [2, 3]), merge, ["removed-messages"]],
    "a deleted stream": [undefined, merge, ["removed-messages", "removed-stream"]],
    "a change without a plan": [view([4], []), undefined, ["unplanned-change"]],
    "a duplicate": [view([1, 2, 3, 4, 4], [2, 3, 4]), merge, ["stored-twice"]],
    "other settings": [view([4], [4], '{"max_msgs":1}'), merge, ["changed-settings"]],
    "a wrong count": [view([2, 3, 4], [2, 3, 4]), { ...merge, returning: 3 }, ["wrong-count"]],
    "a skipped backlog": [view([1, 2, 3, 4], [4]), merge, ["skipped-messages"]],
    "a repeat beyond the bound": [view([1, 2, 3, 4], [1, 2, 3, 4]), merge, ["too-many-repeats"]],
  };
  for (const [name, [result, announcement, codes]] of Object.entries(cases)) {
    it(`judges ${name}`, () => {
      const ledger = afterPurge();
      const findings = [...ledger.observeCommand(result, announcement), ...ledger.judgeSkipped()];
      assert.deepEqual(
        findings.map(({ code }) => code),
        codes,
      );
    });
  }

  const codesOf = (findings: readonly { code: string }[]): string[] => findings.map(({ code }) => code);

  it("lets an undo to a time pass only the messages that a merge has rewound over", () => {
    const judge = (backlog: readonly number[], skipped: number): string[] => {
      const ledger = new StreamLedger(spec);
      ledger.published(new Map([1, 2, 3].map((id) => [id, "s"])));
      ledger.observe(view([1, 2, 3], [2, 3]), false);
      ledger.backedUp();
      ledger.observe(view([1, 3], [3]), true);
      ledger.observeCommand(view([1, 2, 3], [1, 2, 3]), merge);
      ledger.observeCommand(view([1, 2, 3], backlog), { ...merge, maxSkipped: new Map([["c1", skipped]]) });
      return codesOf(ledger.judgeSkipped());
    };
    assert.deepEqual(judge([2, 3], 1), []);
    assert.deepEqual(judge([2, 3], 0), ["skipped-messages"]);
    assert.deepEqual(judge([3], 2), ["skipped-messages"]);
  });

  it("requires each plain publish to an existing stream once, in any order", () => {
    const judge = (ledger: StreamLedger, ids: readonly number[], announcement = merge): string[] => {
      for (const id of [5, 6])
        ledger.publishedDuringCommand({ id, subject: "s", isAcknowledged: false, isPlain: true });
      return codesOf(ledger.observeCommand(view(ids, ids.slice(1)), announcement));
    };
    assert.deepEqual(judge(afterPurge(), [1, 2, 3, 4, 6, 5]), []);
    assert.deepEqual(judge(afterPurge(), [1, 2, 3, 4, 5, 6, 5]), ["stored-twice"]);
    assert.deepEqual(judge(afterPurge(), [1, 2, 3, 4, 6]), ["lost-plain-publish"]);
    const admitting = { ...merge, admitsLostPublishes: true };
    assert.deepEqual(judge(afterPurge(), [1, 2, 3, 4, 6], admitting), ["admitted-lost-publish"]);
    const deleted = afterPurge();
    deleted.observe(undefined, true);
    assert.deepEqual(judge(deleted, [1, 2, 3, 6]), []);
  });

  it("lets a postponed job come early only after a warning", () => {
    const judge = (announcement: Announcement): string[] => {
      const ledger = afterPurge();
      ledger.jobsOf("c1").postponed([4]);
      ledger.pulledDuringCommand("c1", { id: 4, isConfirmed: true });
      return codesOf(ledger.observeCommand(view([1, 2, 3, 4], [2, 3]), announcement));
    };
    assert.deepEqual(judge(merge), ["early-job"]);
    assert.deepEqual(judge({ ...merge, mayComeEarly: true }), []);
  });

  it("counts a repeat that a worker has received during the command", () => {
    const ledger = afterPurge();
    ledger.pulledDuringCommand("c1", { id: 1, isConfirmed: true });
    assert.deepEqual(codesOf(ledger.observeCommand(view([1, 2, 3, 4], [2, 3, 4]), merge)), ["too-many-repeats"]);
  });

  it("misses only the messages of an interest stream that a consumer needs, unless the stream is gone", () => {
    const lostAfter = (result: StreamView | undefined): number[] => {
      const ledger = new StreamLedger({ ...spec, kind: "interest" });
      ledger.observe(view([1, 2, 3], [2, 3]), false);
      ledger.backedUp();
      ledger.observe(result, true);
      return ledger.missing("lost");
    };
    assert.deepEqual(lostAfter(view([3], [3])), [2]);
    assert.deepEqual(lostAfter(undefined), [1, 2, 3]);
  });

  it("lets a restart hide only a loss that was not reported", () => {
    const [unseen, seen] = [afterPurge(), afterPurge()];
    seen.reported();
    for (const ledger of [unseen, seen]) ledger.excuseUnreported();
    assert.deepEqual([unseen.missing("lost"), seen.missing("lost")], [[], [1, 2, 3]]);
  });

  it("counts a repeat against one plan, until the consumer has received it", () => {
    const ledger = afterPurge();
    const rewound = view([1, 2, 3, 4], [1, 2, 3, 4]);
    const purgeAndUndo = (): string[] => {
      ledger.observe(view([]), true);
      return ledger.observeCommand(rewound, merge).map(({ code }) => code);
    };
    assert.deepEqual(ledger.observeCommand(rewound, { ...merge, maxRepeats: new Map([["c1", 1]]) }), []);
    assert.deepEqual(purgeAndUndo(), []);
    ledger.acknowledged("c1", [1]);
    assert.deepEqual(purgeAndUndo(), ["too-many-repeats"]);
  });

  it("lets a queue remove only finished messages during a command", () => {
    const isHarm = (kind: StreamSpec["kind"], backlog: number[], acknowledged: number[]): boolean => {
      const ledger = new StreamLedger({ ...spec, kind });
      ledger.acknowledged("c1", acknowledged);
      ledger.observe(view([1], backlog), false);
      return ledger.observeCommand(view([]), merge).some(({ code }) => code === "removed-messages");
    };
    assert.deepEqual([isHarm("interest", [], []), isHarm("workqueue", [], [1])], [false, false]);
    assert.deepEqual(
      [isHarm("interest", [1], [1]), isHarm("workqueue", [], []), isHarm("limits", [], [1])],
      [true, true, true],
    );
  });

  it("misses the backed-up messages of an accident until they return", () => {
    const ledger = afterPurge();
    assert.deepEqual(ledger.missing("lost"), [1, 2, 3]);
    ledger.observeCommand(view([2, 4], [2, 4]), merge);
    assert.deepEqual(ledger.missing("lost"), [1, 3]);
  });

  it("misses what a limit removes only if a consumer had not received it", () => {
    const ledger = new StreamLedger({ ...spec, maxMessages: 2, consumers: [{ name: "c1", policy: "all" }] });
    ledger.observe(view([1, 2], [2]), false);
    ledger.backedUp();
    ledger.backlogs.backedUp(ledger.view);
    ledger.observe(view([3, 4], [3, 4]), false);
    assert.deepEqual([ledger.missing("lost"), ledger.backlogs.backedUp(ledger.view).get("c1")], [[], [2]]);
  });
});

it("retention counts only the runs that backed a stream up, and a longer policy brings nothing back", () => {
  const model = new RetentionModel();
  const ids = [1, 2, 3, 4].map((day) => `2027010${day}T120000.000Z-00000000`);
  for (const [index, id] of ids.entries()) model.addRun(id, index < 3 ? ["APP/S"] : []);
  for (const count of [2, 9])
    model.mayHaveRun(["APP/S"], { global: { keep_last: count }, perStream: {} }, Date.parse("2027-01-05"));
  assert.deepEqual(
    ids.map((id) => model.isRequired("APP/S", id)),
    [false, true, true, false],
  );
});

it("an alarm must begin and end in turn, and be the same in every view", () => {
  const alarm = { id: "a", severity: "critical" } as Alarm;
  const codesOf = (...events: ("began" | "ended")[]): string[] =>
    replayNotifications(events.map((event) => ({ [event]: [alarm] }))).findings.map(({ code }) => code);
  assert.deepEqual(
    [codesOf("began", "ended", "began"), codesOf("began", "began"), codesOf("ended")],
    [[], ["began-twice"], ["ended-unopened"]],
  );
  assert.equal(judgeAgreement([alarm], { web: [alarm], webhook: [] }).length, 1);
});

it("the web UI's recovery must not only accept the loss", () => {
  const codesOf = (role: string, verb: string): string[] => {
    const alarm = { id: "a" } as Alarm;
    return judgeRecoveryActions([{ ...alarm, actions: [{ role, words: ["relight", verb] }] }]).map(({ code }) => code);
  };
  assert.deepEqual(
    [codesOf("recover", "undo"), codesOf("accept", "release"), codesOf("recover", "release")],
    [[], [], ["recovery-only-accepts"]],
  );
});

it("every interface must choose the backup and the messages that an undo chooses", () => {
  const undo = { backup: "2027-01-04T10:00:00.500Z", returning: 3 };
  const same = { web: { backup: "2027-01-04T10:00:00", returning: 3 }, merge: { returning: 3 }, cluster: undefined };
  assert.deepEqual(judgeChoices({ undo, ...same }), []);
  assert.equal(
    judgeChoices({ undo, cluster: { backup: "2027-01-04T11:00:00.500Z" }, merge: { returning: 0 } }).length,
    2,
  );
});

it("the last backup before a loss is the last run that saw the same stream", () => {
  const runs = ["1 2", "1 2", "3"].map((content, hour) => ({ id: `${hour}`, finished: `0${hour}:10`, content }));
  assert.deepEqual(
    ["00:05", "01:05"].map((time) => judgeLastBackup(time, runs).map(({ code }) => code)),
    [["not-last-backup"], []],
  );
});
