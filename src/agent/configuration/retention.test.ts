import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse, stringify } from "yaml";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { targetFinder } from "../../repository/reports/targets.ts";
import { StreamPolicies } from "../../repository/retention/policy.ts";
import { dayMs } from "../../time/duration.ts";
import { ConfigurationText } from "./configuration-text.ts";
import { describeSettings } from "./describe-settings.ts";
import { readRetention } from "./for-commands.ts";
import { type AgentSettings, readSettings } from "./settings.ts";

const head = "server: nats://127.0.0.1:4999\nrepository: /backups\n";
const read = (text: string): AgentSettings => readSettings(head + text, "/relight.yaml");
const withoutUndefined = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

const example = `
retention: { keep_within: 48h, keep_daily: 30 }
targets:
  "LOGS_*": { retention: { keep_within: 7d } }
  LEDGER:   { retention: { keep_daily: 90, keep_yearly: 7 } }
`;
const perStream = [
  { match: "LOGS_*", withinMs: 7 * dayMs },
  { match: "LEDGER", daily: 90, yearly: 7 },
];

describe("retention in the configuration", () => {
  it("has rules per stream, which the schema accepts and the description shows", () => {
    const settings = read(example);
    assert.deepEqual(withoutUndefined(settings.retention.policy), { withinMs: 2 * dayMs, daily: 30, perStream });
    new ShippedSchemas().check("agent", parse(head + example));
    const described = describeSettings(settings, new Date(0)).filter(({ what }) => what === "retention");
    assert.deepEqual(
      described.slice(1).map(({ text }) => text),
      ["LOGS_*: keeps all backups for 7 days", "LEDGER: keeps one per day for 90 days and one per year for 7 years"],
    );
  });

  it("maps each key to its own rule", () => {
    const counts = { last: 1, hourly: 2, daily: 3, weekly: 4, monthly: 5, yearly: 6 };
    const keys = Object.entries(counts).map(([rule, count]) => `keep_${rule}: ${count}`);
    const { policy } = read(`retention: { ${keys.join(", ")}, keep_within: 7d, keep_point_in_time: 8d }`).retention;
    assert.deepEqual(policy, { ...counts, withinMs: 7 * dayMs, momentsMs: 8 * dayMs });
  });

  it("deletes nothing from a copy without rules while retention is off", () => {
    assert.deepEqual(
      read("retention: false\ncopies: { far: { repository: /far } }").copies.map(({ policy }) => policy),
      [undefined],
    );
  });

  it("RT-30: matches retention and the other targets independently", () => {
    const targets = {
      "*": { rpo: "1m", priority: 2, retention: { keep_daily: 9 } },
      LEDGER: { retention: { keep_yearly: 7 } },
      ORDERS: { rto: "5m" },
    };
    const settings = read(stringify({ targets }));
    const targetOf = targetFinder({ ...settings.targets, accounts: [] });
    assert.equal(targetOf({ account: "A", stream: "LEDGER" }).loseAtMostMs, 60_000);
    const rules = new StreamPolicies(settings.retention.policy).rulesOf({ account: "A", stream: "ORDERS" });
    assert.deepEqual(withoutUndefined(rules), [{ match: "*", daily: 9 }]);
  });

  it("RT-31: a copy's own rules replace only the global ones", () => {
    const text = `${example}copies:\n  same: { repository: /same }\n  own: { repository: /own, keep_yearly: 2 }`;
    const { retention, copies } = read(text);
    assert.deepEqual(copies[0]?.policy, retention.policy);
    assert.deepEqual(withoutUndefined(copies[1]?.policy), { yearly: 2, perStream });
    const file = new ConfigurationText(head + text, "/relight.yaml");
    assert.deepEqual(readRetention(file, (address) => address.endsWith("own")).policy, copies[1]?.policy);
  });

  it("gives the global rules to a stream that sets only keep_point_in_time", () => {
    const { policy } = read(
      "retention: { keep_daily: 5 }\ntargets: { A: { retention: { keep_point_in_time: 1d } } }",
    ).retention;
    assert.deepEqual(withoutUndefined(policy.perStream), [{ match: "A", daily: 5, momentsMs: dayMs }]);
  });

  it("leaves the policy of a file without stream rules unchanged", () => {
    const { policy } = read("targets: { A: { priority: 1 }, B: { retention: {} } }").retention;
    assert.deepEqual(policy, { withinMs: 2 * dayMs, hourly: 168, daily: 3650 });
  });

  it("RT-70: a command refuses what the agent refuses in the rules, and ignores the values of other keys", () => {
    const forCommand = (text: string) =>
      readRetention(new ConfigurationText(head + text, "/relight.yaml"), () => false);
    for (const text of [
      "retention: { keep_dayly: 9 }",
      "retension: { keep_daily: 9 }",
      "keep_daily: 9",
      "target: { A: { retention: { keep_last: 9 } } }",
      "targets: { A: { retension: { keep_last: 9 } } }",
      "targets: { A: { keep_last: 9 } }",
      "targets: { A: { retention: { keep_lats: 9 } } }",
      "targets: { A: { retention: { keep_within: 6m } } }",
      "retention: { keep_last: 1, targets: { A: { retention: { keep_last: 9 } } } }",
      "retention: false\ntargets: { A: { retention: { keep_last: 1 } } }",
      "copies: { far: { repository: /far, keep_dayly: 9 } }",
    ]) {
      assert.throws(
        () => forCommand(text),
        (error: Error) => {
          assert.throws(() => read(text), { code: "CONFIGURATION_INVALID", message: error.message });
          return true;
        },
      );
    }
    const ofAgent = "heartbeat: $UNSET_HERE\ncopies: { far: { repository: /far, password_file: $UNSET_HERE } }\n";
    assert.partialDeepStrictEqual(forCommand(`${ofAgent}retention: { every: never, keep_last: 2 }`), {
      policy: { last: 2 },
      isScheduled: false,
    });
    assert.equal(forCommand("retention: false").policy, null);
  });

  it("refuses stream rules while retention is off, and minutes that look like months", () => {
    assert.throws(
      () => read("retention: false\ntargets: { A: { retention: { keep_last: 1 } } }"),
      /retention is disabled/,
    );
    assert.throws(() => read("targets: { A: { retention: { keep_within: 6m } } }"), /use mo for months/);
    assert.throws(() => read(example.replace("48h, keep_daily: 30", "6m")), /use mo for months/);
  });
});
