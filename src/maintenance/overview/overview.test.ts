import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stepAlarms } from "../../../test/support/sketch-overview.ts";
import type { Targets } from "../../repository/reports/targets.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { alarmsOf } from "./alarms.ts";
import { type CopyReport, copyReport, noFacts, type RepositoryFacts } from "./facts.ts";
import { lateSince, untriedStreams } from "./late-streams.ts";
import { overviewOf } from "./overview.ts";

const minute = 60_000;
const day = 24 * 60 * minute;
const at = (time: string): string => `2026-12-18T${time}:00.000Z`;

const targets: Targets = {
  accounts: [{ label: "context app", name: "APP" }],
  streams: null,
  exclude: ["TMP_*"],
  loseAtMostMs: 15 * minute,
  backWithinMs: 10 * minute,
  exceptions: [{ match: "APP/VITAL", loseAtMostMs: 2 * minute, backWithinMs: null }],
  verifiedWithinMs: 2 * day,
  provenWithinMs: 14 * day,
};

const entry = (stream: string, takenAt: string, more: Partial<StreamEntry> = {}): StreamEntry => ({
  account: "APP",
  stream,
  record: { pack: "", offset: 0, length: 0 },
  packs: [],
  messages: 40_000,
  lastSequence: 1,
  takenAt: at(takenAt),
  vanishedAt: null,
  ...more,
});

const facts = (streams: readonly StreamEntry[], more: Partial<RepositoryFacts> = {}): RepositoryFacts => ({
  ...noFacts,
  streams,
  newest: { targets: { at: at("08:00"), content: targets } },
  ...more,
});

const alarms = (known: RepositoryFacts, time: string): readonly string[] =>
  alarmsOf(known, overviewOf(known, new Date(at(time)))).map(({ id }) => id);

const drilled = (messages: number, minutes: number): RepositoryFacts["drills"] => {
  const proven = { at: at("09:00"), messages, restoreMs: minutes * minute };
  return new Map([["APP/ORDERS", { lastAt: at("09:00"), hasFailed: false, proven }]]);
};

describe("the overview of a repository", () => {
  it("says what would be lost, how long a restore takes, and when that was proven", () => {
    const streams = [
      entry("ORDERS", "10:00"),
      entry("GONE", "07:00", { vanishedAt: at("08:00") }),
      entry("TMP_1", "06:00"),
    ];
    const { total, streams: rows } = overviewOf(facts(streams, { drills: drilled(20_000, 2) }), new Date(at("10:04")));
    assert.deepEqual(total, { streams: 1, lossMs: 4 * minute, restoreMs: 4 * minute, provenAt: at("09:00") });
    assert.deepEqual(
      rows.map(({ stream }) => stream),
      ["GONE", "ORDERS"],
    );
  });

  it("marks the time as an estimate where a drill restored only a part, also in the alarm", () => {
    const proven = { at: at("09:00"), messages: 40_000, restoreMs: 11 * minute, isPartial: true } as const;
    const drills = new Map([["APP/ORDERS", { lastAt: at("09:00"), hasFailed: false, proven }]]);
    const known = facts([entry("ORDERS", "10:00")], { drills });
    const overview = overviewOf(known, new Date(at("10:04")));
    assert.deepEqual([overview.total?.partlyDrilled, overview.streams[0]?.isPartlyDrilled], [1, true]);
    assert.match(alarmsOf(known, overview)[0]?.text ?? "", /11 min \(based on a partial drill\)/);
  });

  it("adds what a drill of the whole site took beside its streams", () => {
    const known = facts([entry("ORDERS", "10:00")], { drills: drilled(40_000, 2) });
    const newest = { ...known.newest, "drill-site": { at: at("09:00"), content: { beyondStreamsMs: minute } } };
    const { total, streams } = overviewOf({ ...known, newest }, new Date(at("10:04")));
    assert.deepEqual([total?.restoreMs, streams[0]?.restoreMs], [3 * minute, 2 * minute]);
  });

  it("knows no time and no proof for all, where one stream was never drilled", () => {
    const both = facts([entry("ORDERS", "10:00"), entry("LOGS", "10:01")], { drills: drilled(100, 2) });
    const { total } = overviewOf(both, new Date(at("10:04")));
    assert.deepEqual([total?.lossMs, total?.restoreMs, total?.provenAt], [4 * minute, null, null]);
  });

  it("keeps the alarm of an account without a backup when a new account changes the targets", () => {
    const newest = {
      targets: { at: at("10:00"), content: { ...targets, allAccounts: true as const } },
      "new-streams": {
        at: at("09:00"),
        content: { streams: [{ account: "APP", stream: "ORDERS", since: at("09:00") }] },
      },
    };
    const unexpected = [{ account: "APP", stream: "*", code: "failed", text: "timeout", at: at("10:00") } as const];
    assert.deepEqual(alarms(facts([], { newest, unexpected }), "10:01"), ["no-backup context app"]);
  });

  it("counts the backups that are there while the agent has reached no account", () => {
    const content = { ...targets, accounts: [{ label: "context app", name: null }] };
    const known = facts([entry("ORDERS", "10:00")], { newest: { targets: { at: at("10:01"), content } } });
    assert.equal(overviewOf(known, new Date(at("10:04"))).total?.streams, 1);
  });

  it("of accounts that the agent does not back up expects only a daily backup", () => {
    const { streams } = overviewOf(facts([entry("X", "10:00", { account: "OTHER" })]), new Date(at("10:04")));
    assert.equal(streams[0]?.target.loseAtMostMs, 25 * 3_600_000);
  });
});

describe("alarms", () => {
  it("are raised for an account that is not backed up, whether that failed or did not happen", () => {
    const streams = [entry("ORDERS", "10:00"), entry("LOGS", "10:00")];
    assert.deepEqual(alarms(facts(streams), "10:14"), []);
    assert.deepEqual(alarms(facts(streams), "10:16"), ["no-backup context app"]);
    const failure = { account: "APP", stream: "*", code: "failed", text: "no answer", at: at("10:15") } as const;
    const failed = facts(streams, { unexpected: [failure] });
    const [alarm] = alarmsOf(failed, overviewOf(failed, new Date(at("10:16"))));
    assert.match(
      alarm?.text ?? "",
      /since 2026-12-18 10:00:00 UTC, which exceeds the RPO of 15 min\. Cause: no answer$/,
    );
    assert.deepEqual(alarms(facts([]), "08:14"), []);
    assert.deepEqual(alarms(facts([]), "08:16"), ["no-backup context app"]);
  });

  it("are raised for a stream that fails while the others are backed up, by its own target", () => {
    const streams = [entry("ORDERS", "10:00"), entry("VITAL", "09:59"), entry("LOGS", "09:40")];
    assert.deepEqual(alarms(facts(streams), "10:01"), ["stream-not-backed-up APP/LOGS"]);
    const late = [entry("ORDERS", "10:01"), entry("VITAL", "09:58")];
    assert.deepEqual(alarms(facts(late), "10:02"), ["stream-not-backed-up APP/VITAL"]);
  });

  it("are one for an account, also in the moment when only the first streams of its last run are late", () => {
    const first = { takenAt: "2026-12-18T09:59:59.000Z" };
    const streams = [entry("ONE", "10:00", first), entry("TWO", "10:00", first), entry("LAST", "10:00")];
    assert.deepEqual(alarms(facts(streams), "10:15"), ["no-backup context app"]);
  });

  const causes = (known: RepositoryFacts, time: string): readonly (string | undefined)[] =>
    alarmsOf(known, overviewOf(known, new Date(at(time)))).map(({ cause }) => cause);
  const refusal = { account: "APP", stream: "*", code: "failed", text: "wrong password", at: at("10:10") } as const;
  const deleted = entry("ORDERS", "09:00", { vanishedAt: at("09:05") });
  const undo: RestoreRecord = {
    account: "APP",
    stream: "ORDERS",
    action: "create",
    backups: [at("09:00")],
    undoes: [at("09:00")],
    returned: 1,
    after: { created: "", messages: 1, lastSequence: 1, lastTime: "" },
    at: at("10:00"),
    isElsewhere: false,
  };

  it("count the RPO of a deleted stream from its restore, although no backup has seen it since", () => {
    const known = facts([deleted], { restores: [undo], unexpected: [refusal] });
    assert.deepEqual(causes(known, "10:14"), []);
    assert.deepEqual(causes(known, "10:16"), ["wrong password"]);
    const [row] = overviewOf(known, new Date(at("10:16"))).streams;
    assert.deepEqual([row?.vanishedAt, row?.safeUntil, row?.lossMs], [null, at("09:00"), 16 * minute]);
    const rehearsed = { ...known, restores: [{ ...undo, isElsewhere: true }] };
    assert.deepEqual(alarms(rehearsed, "10:16"), [`vanished APP/ORDERS ${at("09:00")}`]);
  });

  it("are one for a restored stream that the agent has listed, and name a restore that still runs", () => {
    const known = facts([deleted, entry("LOGS", "10:15")], { restores: [undo], restoring: new Set(["APP/ORDERS"]) });
    const listed = {
      at: at("10:00"),
      content: { streams: [{ account: "APP", stream: "ORDERS", since: at("10:00") }] },
    };
    assert.deepEqual(causes({ ...known, newest: { ...known.newest, "new-streams": listed } }, "10:16"), [
      "backups skip streams that are being restored",
    ]);
  });

  it("take no failure from before its restore for the cause of a late stream", () => {
    const unexpected = [{ ...refusal, at: at("09:10") }];
    const known = facts([deleted, entry("LOGS", "10:15")], { restores: [undo], unexpected });
    assert.deepEqual(causes(known, "10:16"), [undefined]);
    assert.equal(lateSince(untriedStreams(known, overviewOf(known, new Date(at("10:16"))))), at("10:15"));
  });

  it("last for a late account when one of its streams is restored", () => {
    const known = facts([deleted, entry("LOGS", "09:05")], { restores: [undo] });
    assert.deepEqual(alarms(known, "10:01"), ["no-backup context app"]);
  });

  it("ignore that a backup has found the account empty, after a restart or before a restore", () => {
    const unexpected = [{ ...refusal, text: "there are no streams to back up", at: at("09:10") }];
    assert.deepEqual(causes(facts([{ ...deleted, isRestart: true }], { unexpected }), "10:16"), []);
    assert.deepEqual(causes(facts([deleted], { restores: [undo], unexpected }), "10:16"), [undefined]);
  });

  it("say so if the agent's file covers no stream of an account, whatever else has failed", () => {
    const known = facts([], { failures: { last: { text: "in another account", hint: "" } } });
    assert.deepEqual(causes(known, "10:16"), ["no stream in the account matches the agent's configuration"]);
  });

  /** An agent that has worked for months saw the stream NEW at 10:00. */
  const withNew: RepositoryFacts["newest"] = {
    targets: { at: "2026-06-01T00:00:00.000Z", content: { ...targets, verifiedWithinMs: null } },
    "new-streams": { at: at("10:00"), content: { streams: [{ account: "APP", stream: "NEW", since: at("10:00") }] } },
  };

  it("are raised for a new stream whose first backup misses its target, until one succeeds", () => {
    const known = (...more: StreamEntry[]): RepositoryFacts =>
      facts([entry("ORDERS", "10:10"), ...more], { newest: withNew, drills: drilled(1, 1) });
    assert.deepEqual(alarms(known(), "10:14"), []);
    assert.deepEqual(alarms(known(), "10:16"), ["stream-not-backed-up APP/NEW"]);
    const namesake = entry("NEW", "07:00", { vanishedAt: at("08:00") });
    assert.deepEqual(alarms(known(namesake), "10:16"), [
      "stream-not-backed-up APP/NEW",
      `vanished APP/NEW ${at("07:00")}`,
    ]);
    assert.deepEqual(alarms(known(entry("NEW", "10:11")), "10:16"), []);
  });

  it("give a new stream the full time for its first drill, however long the agent has worked", () => {
    const known = facts([entry("NEW", "10:00"), entry("NEWER", "10:00")], { newest: withNew });
    assert.deepEqual(alarms(known, "10:01"), []);
    const later = overviewOf(known, new Date(Date.parse(at("10:01")) + 14 * day));
    assert.ok(alarmsOf(known, later).some(({ id }) => id === "no-drill"));
  });

  it("are raised when retention has not run", () => {
    const newest = { targets: { at: at("09:00"), content: { ...targets, retainedWithinMs: 60 * minute } } };
    assert.deepEqual(alarms(facts([entry("ORDERS", "09:59")], { newest }), "09:59"), []);
    assert.deepEqual(alarms(facts([entry("ORDERS", "09:59")], { newest }), "10:01"), ["no-retention"]);
  });

  it("are raised for slow restores, failed drills, damages, and what was not verified or drilled for long", () => {
    const streams = [entry("ORDERS", "10:00")];
    assert.deepEqual(alarms(facts(streams, { drills: drilled(100, 11) }), "10:01"), ["slow-restore APP/ORDERS"]);
    const differs = new Map([["APP/ORDERS", { lastAt: at("09:00"), hasFailed: true, proven: null }]]);
    assert.deepEqual(alarms(facts(streams, { drills: differs }), "10:01"), ["failed-drill APP/ORDERS"]);
    const damages = [{ code: "OBJECT_MISSING", object: "packs/1", text: "", streams: [], snapshots: [] }] as const;
    const verification = { at: at("09:00"), content: { snapshots: 1, packs: 1, read: 0, messages: 0, damages } };
    const old = { at: "2026-12-01T00:00:00.000Z", content: targets };
    assert.deepEqual(alarms(facts(streams, { newest: { targets: old, verification } }), "10:01"), [
      "damaged",
      "no-drill",
    ]);
    const drills = drilled(1, 1);
    assert.deepEqual(alarms(facts(streams, { drills, newest: { targets: old } }), "10:01"), ["no-verification"]);
  });

  it("are raised for a further repository that has no new copies, or whose last copy failed", () => {
    const copies = [{ name: "offsite", place: "s3://dr", withinMs: 60 * minute }];
    const before = copyReport({}, { name: "offsite", place: "s3://dr" });
    const known = (copy?: Partial<CopyReport>): RepositoryFacts =>
      facts([entry("ORDERS", "10:00")], {
        newest: {
          targets: { at: at("09:00"), content: { ...targets, copies } },
          ...(copy && { "copy-offsite": { at: at("10:00"), content: { ...before, ...copy } } }),
        },
      });
    const failure = { text: "no answer", hint: "Wait." };
    assert.deepEqual(alarms(known(), "09:59"), []);
    assert.deepEqual(alarms(known(), "10:01"), ["no-copy offsite"]);
    assert.deepEqual(alarms(known({ doneAt: at("09:30") }), "10:01"), []);
    assert.deepEqual(alarms(known({ doneAt: at("08:30") }), "10:01"), ["no-copy offsite"]);
    assert.deepEqual(alarms(known({ doneAt: at("09:30"), place: "s3://other" }), "10:01"), ["no-copy offsite"]);
    const failed = known({ doneAt: at("09:30"), failure });
    const [alarm] = alarmsOf(failed, overviewOf(failed, new Date(at("10:01"))));
    assert.equal(
      alarm?.text,
      "off-site copy offsite has not been updated since 2026-12-18 09:30:00 UTC. Cause: no answer",
    );
    assert.deepEqual(alarms(known({ doneAt: at("10:00"), damaged: ["1"] }), "10:01"), ["damaged copy offsite"]);

    const notCopied = known({ doneAt: at("10:00"), damaged: ["1"] });
    const afterAccepting = (snapshots: string[]): RepositoryFacts => {
      const damage = { code: "OBJECT_MISSING", object: "packs/1", text: "", streams: [], snapshots } as const;
      const accepted = [{ ...damage, since: at("10:00") }];
      const content = { snapshots: 1, packs: 1, read: 0, messages: 0, damages: [], accepted };
      return { ...notCopied, newest: { ...notCopied.newest, verification: { at: at("10:00"), content } } };
    };
    assert.deepEqual(alarms(afterAccepting(["1"]), "10:01"), []);
    assert.deepEqual(alarms(afterAccepting(["2"]), "10:01"), ["damaged copy offsite"]);
  });

  it("tell that a stream vanished, until it is back", () => {
    const times = { backupAt: at("09:59"), seenAt: at("10:00"), detectedAt: at("10:00") };
    const gone = entry("GONE", "09:59", {
      vanishedAt: at("10:00"),
      losses: [{ ...times, kind: "vanished", text: "it vanished" }],
    });
    const others = [entry("ORDERS", "10:00")];
    const known = facts([gone, ...others]);
    const raised = alarmsOf(known, overviewOf(known, new Date(at("10:01"))));
    assert.deepEqual(
      raised.map(({ id, until }) => [id, until]),
      [[`vanished APP/GONE ${at("10:00")}`, null]],
    );
    const { lasting } = stepAlarms([], raised, at("10:01"));
    // Actions are derived on each reading, and must not reach the repository or a receiver.
    assert.deepEqual(
      raised[0]?.actions?.map(({ role }) => role),
      ["recover", "accept"],
    );
    assert.ok(lasting.every((alarm) => !("actions" in alarm)));
    const newest = { ...known.newest, alarms: { at: at("10:01"), content: { lasting, ended: [] } } };
    assert.equal(alarms(facts([gone, ...others], { newest }), "10:10").length, 1);
    assert.deepEqual(alarms(facts([entry("GONE", "10:09"), ...others], { newest }), "10:10"), []);
  });

  it("tell of a loss until it is released, also if no agent saw the run that found it", () => {
    const lost = facts([entry("ORDERS", "10:00", { beforeLosses: ["2026-11-01T09:00:00.000Z"] })]);
    const raised = alarmsOf(lost, overviewOf(lost, new Date(at("10:01"))));
    assert.deepEqual(
      raised.map(({ kind, stream, until }) => [kind, stream, until]),
      [["history", "ORDERS", null]],
    );
    const { lasting } = stepAlarms([], raised, at("10:01"));
    const newest = { ...lost.newest, alarms: { at: at("10:01"), content: { lasting, ended: [] } } };
    assert.equal(alarms({ ...lost, newest }, "10:02").length, 1);
    assert.deepEqual(alarms(facts([entry("ORDERS", "10:00")], { newest }), "10:02"), []);
  });

  it("do not take a backup from the future for a fresh one", () => {
    const ahead = facts([entry("ORDERS", "23:00")]);
    const [alarm] = alarmsOf(ahead, overviewOf(ahead, new Date(at("10:01"))));
    assert.match(`${alarm?.kind}: ${alarm?.text}`, /^no-backup: .* has a timestamp in the future/);
  });

  it("are told once, and so is their end", () => {
    const late = facts([entry("ORDERS", "10:00")]);
    const now = alarmsOf(late, overviewOf(late, new Date(at("10:20"))));
    const first = stepAlarms([], now, at("10:20"));
    assert.deepEqual([first.began.length, first.ended.length], [1, 0]);
    const second = stepAlarms(first.lasting, now, at("10:25"));
    assert.deepEqual([second.began, second.ended, second.lasting], [[], [], first.lasting]);
    const third = stepAlarms(second.lasting, [], at("10:30"));
    assert.deepEqual([third.began, third.ended], [[], first.lasting]);
  });

  it("show a cause that is found later, without being raised again", () => {
    const failedWith = (text: string) => {
      const unexpected = [{ account: "APP", stream: "*", code: "failed", text, at: at("10:19") }] as const;
      const late = facts([entry("ORDERS", "10:00")], { unexpected });
      return alarmsOf(late, overviewOf(late, new Date(at("10:20"))));
    };
    const first = stepAlarms([], failedWith("timed out"), at("10:20"));
    const { began, ended, lasting } = stepAlarms(first.lasting, failedWith("certificate expired"), at("10:21"));
    assert.deepEqual([began, ended, lasting.length], [[], [], 1]);
    assert.match(lasting[0]?.text ?? "", /Cause: certificate expired$/);
    assert.equal(lasting[0]?.since, first.lasting[0]?.since);
  });
});

describe("alarms about the content of backups", () => {
  const found = (code: "differed" | "incomplete"): Pick<RepositoryFacts, "unexpected"> => ({
    unexpected: [{ account: "APP", stream: "ORDERS", code, text: "something", at: at("10:01") }],
  });

  it("RP-49: a repaired difference raises one that outlasts its snapshot, and ends after a day", () => {
    const id = `differed APP/ORDERS ${at("10:01")}`;
    const first = facts([entry("ORDERS", "10:00")], found("differed"));
    const { lasting } = stepAlarms([], alarmsOf(first, overviewOf(first, new Date(at("10:02")))), at("10:02"));
    const newest = { ...first.newest, alarms: { at: at("10:02"), content: { lasting, ended: [] } } };
    const later = facts([entry("ORDERS", "23:00")], { newest });
    assert.deepEqual(alarms(later, "23:01"), [id]);
    const nextDay = alarmsOf(later, overviewOf(later, new Date(Date.parse(at("10:02")) + day)));
    assert.ok(!nextDay.some((one) => one.id === id));
  });

  it("RP-43: an incomplete backup raises one until the next backup", () => {
    assert.deepEqual(alarms(facts([entry("ORDERS", "10:00")], found("incomplete")), "10:02"), [
      "incomplete APP/ORDERS",
    ]);
    assert.deepEqual(alarms(facts([entry("ORDERS", "10:05")], found("incomplete")), "10:06"), []);
  });
});
