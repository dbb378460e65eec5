import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { seededRandom } from "../../../test/support/kernel-samples.ts";
import { ago, backedUp, minute, now, sketchFacts, targets } from "../../../test/support/sketch-overview.ts";
import type { Targets } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { LossKind } from "../../repository/snapshots/loss-record.ts";
import { shardOf } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { AlarmChanges, RaisedAlarm } from "./alarm.ts";
import { isOverdue, nextAlarms } from "./alarm-life.ts";
import { observeAlarms } from "./alarms.ts";
import type { RepositoryFacts } from "./facts.ts";
import { overviewOf } from "./overview.ts";
import { type SiteFault, wholeSite } from "./site-facts.ts";
import { readStoredAlarms, storedAlarms } from "./stored-alarms.ts";
import { droppedStreams } from "./uncovered-streams.ts";

/** One round of an agent that has just taken over, and so knows only the stored alarms. */
function round(open: readonly RaisedAlarm[], known: RepositoryFacts, at = now): AlarmChanges {
  const content = readStoredAlarms(JSON.parse(JSON.stringify(storedAlarms({ lasting: open, ended: [] }))));
  const facts = { ...known, newest: { ...known.newest, alarms: { at: at.toISOString(), content } } };
  return nextAlarms(content.lasting, observeAlarms(facts, overviewOf(facts, at)));
}

/** The ids that begin (+) and end (-) with each state. */
function newsOf(...states: readonly RepositoryFacts[]): readonly string[] {
  let open: readonly RaisedAlarm[] = [];
  return states.map((facts) => {
    const { lasting, began, ended } = round(open, facts);
    open = lasting;
    return [...began.map(({ id }) => `+${id}`), ...ended.map(({ id }) => `-${id}`)].join(", ");
  });
}

const failure = (stream: string, text: string) =>
  ({ account: "APP", stream, code: "failed", text, at: ago(1) }) as const;
const orders = backedUp("ORDERS", ago(30));
const logs = backedUp("LOGS");
const ofOrders = "stream-not-backed-up APP/ORDERS";
const late = sketchFacts([orders, logs], { unexpected: [failure("ORDERS", "permission denied")] });
const well = sketchFacts([backedUp("ORDERS"), logs]);

describe("the life of an alarm", () => {
  it("goes on after a takeover by an agent whose `include` is narrower, until the stream is excluded", () => {
    const takeOver = (facts: RepositoryFacts, own: Partial<Targets>): RepositoryFacts =>
      sketchFacts(facts.streams, {}, { ...own, dropped: droppedStreams(facts, { ...targets, ...own }) });
    const lost = sketchFacts([backedUp("ORDERS", ago(30), { vanishedAt: ago(5) }), backedUp("OLD", ago(19)), logs]);
    const narrower = takeOver(lost, { streams: ["LOGS"] });
    const later = takeOver(
      { ...narrower, streams: lost.streams.with(1, backedUp("OLD", ago(21))) },
      { streams: ["L*"] },
    );
    const [began = "", ...rest] = newsOf(lost, narrower, later, takeOver(later, { exclude: ["O*"] }));
    const overdue = "stream-not-backed-up APP/OLD";
    assert.deepEqual(rest, ["", `+${overdue}`, `-${overdue}, -${began.slice(1)}`]);
  });

  it("dates a backlog anew if it follows a release between two rounds", () => {
    const withBacklog = (seenAt: string): RepositoryFacts => {
      const range = { consumer: "ship", count: 1, first: 1, last: 1, limits: ["max_age"], backupAt: ago(20), seenAt };
      return sketchFacts([backedUp("ORDERS", ago(1), { missed: [range] })]);
    };
    const { lasting, began } = round(round([], withBacklog(ago(10))).lasting, withBacklog(ago(1)));
    assert.deepEqual([lasting.map(({ since }) => since), began], [[ago(1)], []]);
  });

  it("AL-1: a stream's alarm outlasts the outage of its account, and names the new cause", () => {
    const down = sketchFacts([orders, backedUp("LOGS", ago(21))], { unexpected: [failure("*", "no server")] });
    const resumed = { ...late, streams: [orders, backedUp("LOGS", ago(0))] };
    assert.deepEqual(newsOf(late, down, resumed, well), [
      `+${ofOrders}`,
      "+no-backup context app",
      "-no-backup context app",
      `-${ofOrders}`,
    ]);
    const { lasting } = round(round([], late).lasting, down);
    assert.match(lasting.find(({ id }) => id === ofOrders)?.text ?? "", /RPO of 20 min\. Cause: no server$/);
  });

  it("AL-1: the alarm of a late stream that is deleted lasts until the loss is closed", () => {
    const deleted = sketchFacts([{ ...orders, vanishedAt: ago(1) }, logs]);
    const loss = `vanished APP/ORDERS ${ago(30)}`;
    assert.deepEqual(newsOf(late, deleted, sketchFacts([logs])), [
      `+${ofOrders}`,
      `+${loss}`,
      `-${loss}, -${ofOrders}`,
    ]);
  });

  const found = (code: "consumer-ahead" | "incomplete") => [{ ...failure("ORDERS", "finding"), code }];
  const recent = [backedUp("ORDERS", ago(5)), logs];
  for (const [id, unexpected] of [
    ["consumer-ahead APP/ORDERS", found("consumer-ahead")],
    ["incomplete APP/ORDERS", found("incomplete")],
    ["failed-to-load APP/ORDERS", [{ ...failure("ORDERS", "not loaded"), isNotLoaded: true }]],
  ] as const) {
    it(`AL-1: ${id} lasts when failed runs push its finding out of the last snapshots`, () => {
      const runsSince = ago(2);
      const states = [sketchFacts(recent, { unexpected }), sketchFacts(recent, { runsSince }), { ...well, runsSince }];
      assert.deepEqual(newsOf(...states), [`+${id}`, "", `-${id}`]);
    });
  }

  it("AL-1: a failed drill still counts after its stream is deleted", () => {
    const drills = new Map([["APP/LOGS", { lastAt: ago(9), hasFailed: true, proven: null }]]);
    const news = newsOf(sketchFacts([logs], { drills }), sketchFacts([{ ...logs, vanishedAt: ago(0) }], { drills }));
    assert.deepEqual(news, ["+failed-drill APP/LOGS", `+vanished APP/LOGS ${ago(1)}`]);
  });

  it("AL-1: new targets do not end the alarm of a job that has never run", () => {
    const own = { verifiedWithinMs: minute, retainedWithinMs: minute };
    const renewed = sketchFacts([logs], { newest: { targets: { at: ago(0), content: { ...targets, ...own } } } });
    assert.deepEqual(newsOf(sketchFacts([logs], {}, own), renewed, sketchFacts([logs])), [
      "+no-verification, +no-retention",
      "",
      "-no-verification, -no-retention",
    ]);
  });

  it("AL-2: an exclusion, a removed account and a retired site end an alarm", () => {
    const retired = { questions: [], retired: { name: "old" } } as unknown as RepositoryFacts["standing"];
    for (const decided of [
      sketchFacts([orders, logs], {}, { exclude: ["ORDERS"] }),
      sketchFacts([orders, logs], {}, { accounts: [{ label: "context shop", name: "SHOP" }] }),
      { ...late, standing: retired },
    ])
      assert.match(newsOf(late, decided)[1] ?? "", /-stream-not-backed-up APP\/ORDERS$/);
  });

  it("AL-3: a loss keeps its alarm when the deleted stream is recreated", () => {
    const record = { backupAt: ago(30), seenAt: ago(9), detectedAt: ago(9), kind: "vanished", text: "gone" } as const;
    const anew = { ...record, detectedAt: ago(5), kind: "created-anew", text: "recreated" } as const;
    const deleted = sketchFacts([{ ...orders, vanishedAt: ago(9), losses: [record] }]);
    const recreated = sketchFacts([backedUp("ORDERS", ago(5), { beforeLosses: [ago(30)], losses: [record, anew] })]);
    const id = `vanished APP/ORDERS ${ago(9)}`;
    assert.deepEqual(newsOf(deleted, recreated, recreated, well), [`+${id}`, "", "", `-${id}`]);
    const [alarm] = round(round([], deleted).lasting, recreated).lasting;
    assert.deepEqual([alarm?.code, alarm?.text], ["created-anew", "APP/ORDERS: recreated"]);
  });

  it("names the setting for routine changes, and blames no disk for a deletion that a client requested", () => {
    const hintOf = (kind: LossKind, more = {}): string => {
      const losses = [{ backupAt: ago(9), seenAt: ago(5), detectedAt: ago(5), kind, text: "", ...more }];
      const streams = ["A", "B"].map((name) => backedUp(name, ago(5), { beforeLosses: [ago(9)], losses }));
      return round([], sketchFacts(streams)).began[0]?.hint ?? "";
    };
    assert.match(hintOf("messages-lost"), /`expect_purges`/);
    assert.match(hintOf("created-anew"), /empty disk(?!.*`expect_deletions`)/);
    assert.match(hintOf("went-back"), /same time\. A server may have lost power/);
    const audit = { kind: "delete", at: ago(6), client: { user: "deploy" } };
    assert.match(
      hintOf("created-anew", { audit }),
      /^2 streams were lost at the same time\. Restore.*`expect_deletions`/,
    );
  });
});

const names = ["APP", "SHOP"].flatMap((account) => ["A", "B", "C"].map((stream) => ({ account, stream })));
const faults = [
  ...["servers", "shard 0", "shard 1", "repository", "APP", "SHOP"],
  ...names.flatMap((name) => ["fails", "unloaded", "deleted"].map((fault) => `${fault} ${keyOf(name)}`)),
];

/** An installation in which faults come and go. It backs up every five minutes, and has an RPO of 20. */
class Model {
  readonly active = new Set<string>();
  /** When an agent with other names for its contexts has started. It knows no account until it reaches the servers. */
  #renamedAt = "";
  #isUnnamed = false;
  time = now.getTime();
  readonly #entries = new Map(names.map((name) => [keyOf(name), backedUp(name.stream, ago(0), name)]));
  readonly #mode: "accounts" | "all accounts" | "shards";
  #runs: RepositoryFacts["unexpected"][] = [];
  #runTimes: string[] = [];
  #siteFaults: readonly SiteFault[] = [];

  constructor(seed: number) {
    this.#mode = (["accounts", "all accounts", "shards"] as const)[seed % 3] ?? "accounts";
  }

  get at(): string {
    return new Date(this.time).toISOString();
  }

  entry(key: string): StreamEntry {
    return this.#entries.get(key) ?? assert.fail(key);
  }

  isShardDown(index: number): boolean {
    return this.#mode === "shards" && this.active.has(`shard ${index}`);
  }

  renameContexts(): void {
    if (this.#mode !== "all accounts") [this.#renamedAt, this.#isUnnamed] = [this.at, true];
  }

  backUp(): void {
    const { active, at } = this;
    if (active.has("repository")) return;
    const notes: RepositoryFacts["unexpected"][number][] = [];
    const fail = (account: string, stream: string, more = {}): number =>
      notes.push({ account, stream, code: "failed", text: "failed", at, ...more });
    const isWhole = this.#mode === "all accounts";
    if (!active.has("servers")) {
      this.#isUnnamed = false;
      const refused = isWhole ? ["APP", "SHOP"].filter((account) => active.has(account)) : [];
      const fault = { text: "refused", hint: "", since: at, isAccount: true, isLasting: true };
      this.#siteFaults = refused.map((about) => ({ ...fault, about }));
    }
    for (const [key, entry] of this.#entries) {
      if (this.isShardDown(shardOf(entry, 2))) continue;
      if (active.has("servers")) fail(isWhole ? wholeSite : entry.account, "*");
      else if (active.has(entry.account)) fail(entry.account, "*");
      else if (active.has(`deleted ${key}`)) this.#entries.set(key, { ...entry, vanishedAt: entry.vanishedAt ?? at });
      else if (active.has(`unloaded ${key}`)) fail(entry.account, entry.stream, { isNotLoaded: true });
      else if (active.has(`fails ${key}`)) fail(entry.account, entry.stream);
      else this.#entries.set(key, { ...entry, takenAt: at, vanishedAt: null });
    }
    this.#runs = [...this.#runs, notes].slice(-4);
    this.#runTimes = [...this.#runTimes, at].slice(-4);
  }

  get facts(): RepositoryFacts {
    const isWhole = this.#mode === "all accounts";
    const accounts = ["APP", "SHOP"].map((name) => ({
      label: `${name}${this.#renamedAt}`,
      name: this.#isUnnamed ? null : name,
    }));
    const content = { ...targets, accounts, allAccounts: isWhole || undefined };
    const shards = [0, 1].map((index) => {
      const isRunning = !this.isShardDown(index);
      return { index, count: 2, isRunning, seenAt: this.at, missedSince: this.at, report: undefined };
    });
    const more = {
      unexpected: this.#runs.flat(),
      runsSince: this.#runTimes[0],
      shards: this.#mode === "shards" ? shards : undefined,
      newest: {
        targets: { at: this.#renamedAt || ago(100), content },
        "site-faults": { at: this.at, content: { faults: this.#siteFaults } },
      },
    };
    return sketchFacts([...this.#entries.values()], more);
  }
}

it("AL-1, AL-2: in random histories, an alarm ends only after a backup, and every alarm ends once all is well", () => {
  const endedKinds = new Set<string>();
  for (let seed = 1; seed <= 45; seed++) {
    const random = seededRandom(seed);
    const model = new Model(seed);
    /** What a paging system holds: for each id, the backups that its streams had when it began. */
    const paged = new Map<string, ReadonlyMap<string, string>>();
    let open: readonly RaisedAlarm[] = [];
    for (let step = 0; step < 50; step++) {
      if (step >= 44) model.active.clear();
      else if (random() < 0.5) {
        const fault = faults[Math.floor(random() * (random() < 0.5 ? 6 : faults.length))] ?? "";
        if (!model.active.delete(fault)) model.active.add(fault);
      } else if (random() < 0.2 && model.active.has("servers")) model.renameContexts();
      model.time += 5 * minute;
      model.backUp();
      const { lasting, began, ended } = round(open, model.facts, new Date(model.time));
      open = lasting;
      const where = `seed ${seed}, step ${step}`;
      for (const { id, kind, account } of ended) {
        const backups = paged.get(id) ?? assert.fail(`${where}: ${id} was not open`);
        const isBackedUp = [...backups].some(([key, takenAt]) => model.entry(key).takenAt > takenAt);
        assert.ok(isBackedUp || kind === "no-access", `${where}: ${id} ended without a backup`);
        assert.ok(kind !== "no-access" || !model.active.has(account ?? ""), `${where}: ${id} ended without access`);
        paged.delete(id);
        endedKinds.add(kind);
      }
      for (const alarm of began) {
        assert.ok(!paged.has(alarm.id), `${where}: ${alarm.id} began twice`);
        const isAbout = ({ account, stream }: StreamEntry): boolean =>
          (alarm.account ?? account) === account && (alarm.stream ?? stream) === stream;
        const isLate = ({ takenAt }: StreamEntry): boolean => model.time - Date.parse(takenAt) > targets.loseAtMostMs;
        const entries = names.map((name) => model.entry(keyOf(name))).filter(isAbout);
        const meant =
          isOverdue(alarm) && alarm.stream === null && entries.some(isLate) ? entries.filter(isLate) : entries;
        paged.set(alarm.id, new Map(meant.map((entry) => [keyOf(entry), entry.takenAt])));
      }
    }
    assert.deepEqual([...paged.keys()], [], `seed ${seed}`);
  }
  assert.deepEqual([...endedKinds].sort(), ["history", "no-access", "no-backup", "no-shard", "stream-not-backed-up"]);
});
