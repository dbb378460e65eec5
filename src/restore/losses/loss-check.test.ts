import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { refuse } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { MergeScene, outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { noAbsences } from "../../source/compare/count-messages.ts";
import type { EndedStream } from "../job/loss-review.ts";
import { RestoreJob } from "../job/restore-job.ts";
import type { Choices } from "../plan/choices.ts";
import { observeTarget } from "../plan/observe-target.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { readKnownBackups } from "./find-losses.ts";
import { LossCheck } from "./loss-check.ts";

/** The `early` backup has 15 messages, and the `last` one 10 more on another subject. Then the stream was purged. */
async function afterPurge(settings: Partial<StreamConfig> = {}) {
  const scene = new MergeScene(settings);
  scene.publish(15, "orders.a");
  const early = await scene.backUp();
  scene.publish(10, "orders.b");
  const last = await scene.backUp();
  const { messages } = scene.stream;
  scene.stream.purge();
  await scene.backUp();
  return { scene, early, last, messages };
}

interface Review extends Partial<EndedStream> {
  readonly choices?: Partial<Choices>;
  /** Stands for the restore: it runs after the job has observed the server, and before the check. */
  readonly restore?: () => unknown;
}

/** Runs the check as it runs after a merge of the source. */
async function review(scene: MergeScene, source: BackupSource, { choices, restore, ...ended }: Review = {}) {
  const { repository, server } = scene;
  await using job = new RestoreJob(server.session, {
    repository,
    tool: "test",
    choices: { ifExists: "merge", ...choices },
  });
  const check = new LossCheck(job, await readKnownBackups(job, [source]), await observeTarget(server.session));
  restore?.();
  const { report, compared, comparedInTarget } = await check.of(
    { plan: planOf(scene), sources: [source], returned: 0, absent: noAbsences(), ...ended },
    true,
  );
  const reasons = report?.onlyInBackup.map(({ reason }) => reason);
  return { report, compared, comparedInTarget, reasons, missing: compared.map(({ missing }) => missing) };
}

const planOf = ({ name, stream }: MergeScene, fields: object = {}): RestorePlan =>
  ({
    stream: name,
    action: "merge",
    config: stream.config,
    merge: { way: "swap", removedAgain: [] },
    ...fields,
  }) as unknown as RestorePlan;

const shared = await afterPurge();

describe("the check after a restore that leaves 15 of 25 messages on the server", () => {
  const { scene, early, last, messages } = shared;
  scene.stream.messages = messages.slice(0, 15);
  const chosenEarly = scene.source(early, { chosenAt: early.takenAt });
  const filter = { cut: { select: { subjects: ["orders.a"] } } };

  it("records how many messages of the last backup before the loss are missing", async () => {
    const { compared, report } = await review(scene, scene.source(early));
    assert.deepEqual(compared, [{ backups: [last.takenAt], missing: 10 }]);
    assert.deepEqual(
      report?.onlyInBackup.map(({ count, isOpen }) => [count, isOpen]),
      [[10, true]],
    );
  });

  it("records a failed comparison as unknown, and not as nothing missing", async () => {
    const restore = () => scene.server.intercept(/STREAM\.INFO/, refuse);
    const { missing, report } = await review(scene, scene.source(early), { restore });
    assert.deepEqual(missing, [null]);
    assert.deepEqual(
      report?.onlyInBackup.map(({ count, isOpen }) => [count, isOpen]),
      [[null, true]],
    );
  });

  const leavingOut = (displaced: number | undefined, config = scene.stream.config): Review => {
    const removedAgain = [{ limit: "max_msgs", messages: 4, firstSequence: 16, lastSequence: 19, displaced }];
    return { plan: planOf(scene, { config, merge: { way: "swap", removedAgain } }) };
  };

  it("keeps the loss open if older live messages take the room of lost ones", async () => {
    const { missing, report } = await review(scene, scene.source(last), leavingOut(4));
    assert.deepEqual(missing, [4]);
    assert.deepEqual(
      report?.onlyInBackup.map(({ reason, count, isOpen }) => [reason, count, isOpen]),
      [["limits", 4, true]],
    );
  });

  it("ends the loss if only the oldest messages do not fit, or if the stream is a queue", async () => {
    for (const ended of [leavingOut(undefined), leavingOut(4, { ...scene.stream.config, retention: "workqueue" })]) {
      const { missing, report } = await review(scene, scene.source(last), ended);
      assert.deepEqual([missing, report?.onlyInBackup.map(({ isOpen }) => isOpen)], [[], [false]]);
    }
  });

  it("closes the loss by the counts of the merge, and not because its backup was read", async () => {
    const absent = { ...noAbsences(), missing: { messages: 3, unprocessed: 0, lastSequence: 25 } };
    assert.deepEqual((await review(scene, scene.source(last), { absent })).missing, [3]);
    assert.deepEqual((await review(scene, scene.source(last), { absent: undefined })).missing, [10]);
    assert.deepEqual((await review(scene, scene.source(last))).compared, []);
    // A later backup of an unchanged stream has the same record.
    const repeated = scene.source({ ...last, takenAt: new Date().toISOString() });
    assert.deepEqual((await review(scene, repeated, { sources: [scene.source(early), repeated] })).compared, []);
  });

  const partial: Record<string, Review> = {
    "filtered by subject": { choices: filter },
    "filtered by subject, with other filters unset": {
      choices: { cut: { select: { subjects: ["orders.a"], firstSequence: undefined } } },
    },
    "selected keys": { choices: { bucket: { keys: ["a"] } } },
    "had failed writes": { hasFailures: true },
    "was skipped": { plan: planOf(scene, { action: "skip", merge: undefined }) },
    "only moved a consumer": { plan: planOf(scene, { merge: { moved: { isAlone: true } } }) },
  };
  for (const [title, options] of Object.entries(partial)) {
    it(`compares after a restore that ${title}`, async () => {
      const { missing, reasons } = await review(scene, scene.source(last), options);
      assert.deepEqual([missing, reasons], [[10], ["missing"]]);
    });
  }

  it("compares after a restore that salvaged the backup or ended before it", async () => {
    const salvaged = Object.defineProperty(scene.source(last), "hasLostMessages", { value: true });
    for (const source of [salvaged, scene.source(last, { seenUntil: last.takenAt })]) {
      assert.deepEqual((await review(scene, source, { sources: [scene.source(early), source] })).missing, [10]);
      assert.equal(source.whole, undefined);
    }
  });

  it("records a salvage only if no readable message of that backup was omitted", async () => {
    const damaged = (source: BackupSource) => Object.defineProperty(source, "hasLostMessages", { value: true });
    const results = [
      await review(scene, damaged(scene.source(last))),
      await review(scene, damaged(scene.source(last)), { choices: filter }),
      await review(scene, damaged(scene.source(early))),
    ];
    assert.deepEqual(
      results.map(({ compared }) => compared[0]?.isSalvaged),
      [true, undefined, undefined],
    );
  });

  it("accepts the loss of what follows a chosen time or sequence", async () => {
    const untilSequence = { choices: { cut: { select: { lastSequence: 15, subjects: undefined } } } };
    for (const result of [await review(scene, chosenEarly), await review(scene, scene.source(last), untilSequence)]) {
      assert.deepEqual([result.missing, result.reasons], [[0], ["later"]]);
    }
    assert.deepEqual((await review(scene, scene.source(early), untilSequence)).missing, [10]);
  });

  it("accepts nothing if the restore to a chosen time changed nothing, or only some keys", async () => {
    assert.deepEqual((await review(scene, chosenEarly, { plan: planOf(scene, { action: "skip" }) })).missing, [10]);
    const plan = planOf(scene, { merge: undefined, keys: { kind: "key-value", to: early.takenAt, keys: [] } });
    assert.deepEqual((await review(scene, chosenEarly, { plan, choices: { bucket: { keys: ["a"] } } })).missing, [10]);
  });

  it("counts a filtered restore only up to its chosen end", async () => {
    const choices = { cut: { select: { subjects: ["orders.a"], lastSequence: 18 } } };
    assert.deepEqual((await review(scene, scene.source(last), { choices })).missing, [3]);
  });

  it("treats an end time like an end sequence", async () => {
    const before = messages[18]!.time;
    const missingAfter = async (select: object) =>
      (await review(scene, scene.source(last), { choices: { cut: { select } } })).missing;
    assert.deepEqual(await missingAfter({ before }), [0]);
    assert.deepEqual(await missingAfter({ before, subjects: ["orders.a"] }), [3]);
    const chosenAt = new Date(Number(messages[14]!.time / 1_000_000n) + 1).toISOString();
    assert.deepEqual((await review(scene, scene.source(early, { chosenAt }), { choices: filter })).missing, [0]);
  });

  it("counts a part as restored only if it was read and the stream cannot show it", async () => {
    const choices = { cut: { select: { firstSequence: 22 } } };
    const plan = planOf(scene, { config: { ...scene.stream.config, retention: "workqueue" } });
    assert.deepEqual((await review(scene, scene.source(last), { choices })).missing, [10]);
    assert.deepEqual((await review(scene, scene.source(early), { choices, plan })).missing, [10]);
    const [record] = (await review(scene, scene.source(last), { choices, plan })).compared;
    assert.deepEqual([record?.missing, record?.isPart, record?.part?.firstSequence], [6, true, 22]);
  });

  it("gives up nothing of the target by a time in the history of another stream or account", async () => {
    for (const other of [{ stream: "ORDERS_2" }, { account: "APP_2" }]) {
      const source = scene.source({ ...early, ...other }, { chosenAt: early.takenAt });
      const { compared, comparedInTarget } = await review(scene, source);
      assert.deepEqual([compared, comparedInTarget], [[], [{ backups: [last.takenAt], missing: 10 }]]);
    }
  });
});

describe("a loss", () => {
  it("stays open until every part is restored", async () => {
    const { scene, last } = await afterPurge();
    await scene.undo({ cut: { select: { subjects: ["orders.a"] } } });
    assert.equal(scene.stream.texts.length, 15);
    assert.deepEqual(await scene.openLosses(), [last.takenAt]);
    await scene.undo({ cut: { select: { subjects: ["orders.b"] } } });
    assert.deepEqual(await scene.openLosses(), []);
  });

  it("stays open after a filtered merge whose check could not read the repository", async () => {
    for (const append of [false, true]) {
      const { scene, last, messages } = await afterPurge();
      // With its first messages present, the stream's state alone does not show the loss.
      scene.stream.messages = messages.slice(0, 10);
      const repository = scene.repository.through(scene.repository.store);
      scene.deniedReads = /./;
      const onTargets = (): void => {
        scene.deniedReads = undefined;
      };
      const choices = { append, cut: { select: { subjects: ["orders.a"] } } };
      await scene.undo(choices, { repository, sources: [scene.source(last)], onTargets });
      assert.equal(scene.stream.texts.length, 15);
      assert.equal((await scene.restores())[0]?.compared, undefined);
      assert.deepEqual(await scene.openLosses(), [last.takenAt]);
    }
  });

  it("counts messages as missing whose room older ones have taken", async () => {
    const { scene, early, messages } = await afterPurge();
    scene.configure({ max_msgs: 15 });
    scene.stream.messages = messages.slice(0, 15);
    assert.deepEqual((await review(scene, scene.source(early))).missing, [10]);
  });

  it("counts the revisions that a limit per subject would have kept, and no others", async () => {
    const { scene, early } = await afterPurge({ max_msgs_per_subject: 20 });
    scene.publish(16, "orders.b");
    assert.deepEqual((await review(scene, scene.source(early))).missing, [15 + 4]);
  });

  it("is not accepted by a merge to a time before an earlier loss", async () => {
    const { scene, early } = await afterPurge();
    scene.publish(20);
    await scene.backUp();
    scene.stream.purge();
    const source = scene.source(early, { chosenAt: early.takenAt });
    assert.deepEqual((await review(scene, source)).missing, [20, 0]);
    const replaced = { plan: planOf(scene, { action: "replace", merge: undefined }), done: {} };
    assert.deepEqual((await review(scene, source, replaced)).missing, [0, 0]);
  });

  it("is reported as unchecked if the repository cannot be read", async () => {
    const { scene, early } = await afterPurge();
    const repository = scene.repository.through(scene.repository.store);
    scene.deniedReads = /./;
    const { reasons, compared } = await review(Object.assign(scene, { repository }), scene.source(early));
    assert.deepEqual([reasons, compared], [["unchecked"], []]);
  });

  it("is reported as unchecked if the repository becomes unreadable during the restore", async () => {
    const { scene, early } = await afterPurge();
    const repository = scene.repository.through(scene.repository.store);
    const restore = (): void => {
      scene.deniedReads = /./;
    };
    const { reasons, compared } = await review(Object.assign(scene, { repository }), scene.source(early), { restore });
    assert.deepEqual([reasons, compared], [["unchecked"], []]);
  });

  for (const fails of ["before", "during"]) {
    it(`is reported as unchecked if the repository fails ${fails} a restore under another name`, async () => {
      const { scene, early } = await afterPurge();
      const repository = scene.repository.through(scene.repository.store);
      const restore = (): void => {
        scene.deniedReads = /./;
      };
      if (fails === "before") restore();
      const options = { restore, choices: { as: scene.name } };
      const { reasons, comparedInTarget } = await review(
        Object.assign(scene, { repository }),
        scene.source(early),
        options,
      );
      assert.deepEqual([reasons, comparedInTarget], [["unchecked"], undefined]);
    });
  }

  it("does not count damaged messages as restored, and counts them once if backups overlap", async () => {
    const { scene, early, last } = await afterPurge();
    const damaged = (source: BackupSource, count: number) =>
      Object.assign(source, { countLostMessages: async () => count });
    const sources = [damaged(scene.source(early), 2), damaged(scene.source(last), 3)];
    const { report } = await review(scene, scene.source(last), { sources, returned: 25 });
    assert.equal(report?.back[0]?.count, 22);
  });

  it("is reported by the undo of a consumer only if there is one", async () => {
    const intact = new MergeScene();
    intact.publish(5);
    const scenes = [{ scene: intact, last: await intact.backUp() }, await afterPurge()];
    const isReported = await Array.fromAsync(scenes, async ({ scene, last }) => {
      const plan = planOf(scene, { merge: { moved: { isAlone: true } } });
      return (await review(scene, scene.source(last), { plan })).report !== undefined;
    });
    assert.deepEqual(isReported, [false, true]);
  });

  it("stays open for the history that a tail leaves out", async () => {
    const { scene, early, last } = await afterPurge();
    const source = scene.source(last, { start: { firstSequence: 21 } as never });
    assert.equal(source.whole, undefined);
    const created = { plan: planOf(scene, { action: "create", merge: undefined }), done: {} };
    const { compared } = await review(scene, source, created);
    const record = compared.find(({ backups }) => backups.includes(last.takenAt));
    assert.deepEqual([record?.missing, record?.part?.firstSequence, record?.tail?.firstSequence], [20, 21, 21]);
    // The tail of an earlier backup says nothing about the newer messages of this one.
    const earlyTail = scene.source(early, { start: { firstSequence: 11 } as never });
    const ofEarlyTail = (await review(scene, earlyTail, created)).compared;
    assert.deepEqual(
      ofEarlyTail.find(({ backups }) => backups.includes(last.takenAt)),
      { backups: [last.takenAt], missing: 25 },
    );
  });

  it("counts only the history of a restored tail once a later loss covers the tail", async () => {
    const { scene, early, last } = await afterPurge();
    await scene.undo({}, { sources: [scene.source(last, { start: { firstSequence: 11 } as never })] });
    assert.equal(scene.stream.texts.length, 15);
    await scene.backUp();
    scene.stream.remove(25);
    assert.deepEqual((await review(scene, scene.source(early))).missing, [11]);
    scene.stream.purge();
    assert.deepEqual((await review(scene, scene.source(early))).missing, [15, 10]);
  });

  it("counts an appended part as restored, unless the stream was replaced since", async () => {
    const { scene, early } = await afterPurge();
    await scene.undo({ append: true, cut: { select: { subjects: ["orders.b"] } } });
    assert.deepEqual((await review(scene, scene.source(early))).missing, [15]);
    scene.stream.purge();
    const plan = planOf(scene, { config: { ...scene.stream.config, retention: "workqueue" } });
    assert.deepEqual((await review(scene, scene.source(early), { plan })).missing.at(-1), 15);
    const replaced = { plan: { ...plan, action: "replace", merge: undefined }, done: {} } as const;
    assert.deepEqual((await review(scene, scene.source(early), replaced)).missing.at(-1), 25);
  });

  it("is opened for the history of a stream that a tail replaces", async () => {
    const scene = new MergeScene();
    scene.publish(25);
    const backup = await scene.backUp();
    const source = scene.source(backup, { start: { firstSequence: 21 } as never });
    const replaced = { plan: planOf(scene, { action: "replace", merge: undefined }), done: {} };
    const { compared, missing, reasons } = await review(scene, source, replaced);
    assert.deepEqual([compared[0]?.backups, missing, reasons], [[backup.takenAt], [20], ["history"]]);
  });

  it("stays open if lowered limits leave no room for any message", async () => {
    for (const [original, lowered] of [
      [{}, { max_msgs: 1 }],
      [{}, { max_age: 1 }],
      [{ max_age: 86_400e9 }, { max_age: 1 }],
    ]) {
      const { scene, last } = await afterPurge(original);
      scene.publish(1);
      scene.configure(lowered!);
      const sources = [scene.source(last, { relation: "before" })];
      assert.equal(outcomeText(await scene.undo({}, { sources })), "skipped");
      assert.deepEqual(await scene.openLosses(), [last.takenAt]);
    }
  });

  it("is resolved by an undo that finds nothing missing, but not by its dry run", async () => {
    const { scene, last, messages } = await afterPurge();
    scene.stream.messages = messages;
    const sources = [scene.source(last, { relation: "before" })];
    for (const dryRun of [true, false]) {
      assert.equal(outcomeText(await scene.undo({ dryRun }, { sources })), "skipped");
      assert.deepEqual(await scene.openLosses(), dryRun ? [last.takenAt] : []);
    }
  });
});

it("does not rule out a purge of a queue whose counters an interrupted merge has rewritten", async () => {
  const scene = new MergeScene({ retention: "workqueue" });
  scene.publish(5);
  const early = await scene.backUp();
  scene.publish(5);
  await scene.backUp();
  const summarize = async (isLossConcealed: boolean) => {
    const { reasons, report } = await review(scene, scene.source(early), { isLossConcealed });
    return [reasons, report?.inNoBackup.map(({ messages }) => messages)];
  };
  assert.deepEqual(await summarize(false), [[], []]);
  assert.deepEqual(await summarize(true), [["unchecked"], [null]]);
});

describe("the check after a restore from a directory", () => {
  it("gives no start time for the data loss if the backup never had a message", async () => {
    const scene = new MergeScene();
    const description = await scene.source(await scene.backUp()).describe();
    const facts = { ...description.facts, lastTime: "0001-01-01T00:00:00Z" };
    const directory = { location: "backup/ORDERS", describe: async () => ({ ...description, facts }) } as BackupSource;
    const { report } = await review(scene, directory, { returned: 1 });
    assert.deepEqual(
      report?.inNoBackup.map(({ from }) => from),
      [null],
    );
  });
});

it("reports what has no room in a stream that has diverged from another account's backup", async () => {
  const scene = new MergeScene({});
  scene.publish(15, "orders.a");
  const backup = scene.source({ ...(await scene.backUp()), account: "FORMER" });
  const removedAgain = [{ limit: "max_msgs", messages: 4, firstSequence: 12, lastSequence: 15 }];
  const plan = planOf(scene, { action: "skip", merge: { way: "swap", found: "went-back", removedAgain } });
  const { report } = await review(scene, backup, { plan });
  assert.deepEqual(
    report?.onlyInBackup.map(({ reason, count }) => [reason, count]),
    [["limits", 4]],
  );
});

it("names the keys of a renamed account's bucket that its successor has rewritten", async () => {
  const scene = new MergeScene({});
  const backup = scene.source({ ...(await scene.backUp()), account: "FORMER" }, { relation: "before" });
  const keys = { kind: "key-value", to: null, keys: [], rewritten: { count: 1, names: ["a"] } };
  const { reasons } = await review(scene, backup, { plan: planOf(scene, { action: "skip", merge: undefined, keys }) });
  assert.deepEqual(reasons, ["rewritten"]);
});

it("says why a renamed account's loss stays open if its successor has no room, and seems to continue it", async () => {
  const scene = new MergeScene({});
  const backup = scene.source({ ...(await scene.backUp()), account: "FORMER" }, { relation: "before" });
  const merge = { found: "continued", removedAgain: [{ limit: "max_msgs", messages: 30 }] };
  const { reasons } = await review(scene, backup, { plan: planOf(scene, { action: "skip", merge }) });
  assert.deepEqual(reasons, ["limits"]);
});
