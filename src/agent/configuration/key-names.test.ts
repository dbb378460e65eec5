import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { ConfigurationText } from "./configuration-text.ts";
import { exampleFile } from "./example-file.ts";
import { checkKeyNames, readFileTargets } from "./for-commands.ts";
import { type AgentSettings, readSettings } from "./settings.ts";

const path = "/etc/relight/relight.yaml";
const head = "server: nats://127.0.0.1:4999\nrepository: /backups\n";
const read = (text: string): AgentSettings => readSettings(head + text, path);

describe("key names", () => {
  it("are in the JSON Schema that the example points to", () => {
    const example = exampleFile();
    const [, schemaUrl = ""] = /^# yaml-language-server: \$schema=(.+)/.exec(example) ?? [];
    assert.match(readFileSync(new URL(schemaUrl), "utf8"), /"rpo"/);
  });

  it("may have another case or hyphens, but cannot be set twice", () => {
    assert.equal(read("passwordFile: /a").repository.passwordFile, "/a");
    new ShippedSchemas().check("agent", parse(`${head}retention: {keep-point_in-time: 2d}`));
    const both = "include: [A]\nInclude: [B]";
    assert.throws(() => read(both), /4:1: "include" and "Include" are the same setting/);
    assert.throws(() => readFileTargets(new ConfigurationText(both, path)), /"include" and "Include"/);
  });

  const removed: readonly (readonly [name: string, text: string])[] = [
    ["streams", "streams: [A]"],
    ["page", "page: {}"],
    ["lose at most", "lose at most: 5m"],
    ["lose_at_most", "targets: {A: {lose_at_most: 5m}}"],
    ["back within", "back within: 5m"],
    ["keep moments", "retention: {keep moments: 2d}"],
    ["time zone", "backup: {cron: 0 3 * * *, time zone: UTC}"],
    ["sign in", "web: {sign in: users}"],
    ["certificate", "web: {certificate: a}"],
    ["certificate key", "web: {certificate key: a}"],
    ["behind proxy", "web: {behind proxy: 'https://a'}"],
    ["js domain", "js domain: hub"],
    ["password file", "copies: {far: {repository: /far, password file: a}}"],
  ];
  for (const [name, text] of removed) {
    it(`do not include "${name}", for the agent and for commands that read only some values`, () => {
      const error = new RegExp(`unknown key "${name}"`);
      assert.throws(() => read(text), error);
      assert.throws(() => checkKeyNames(new ConfigurationText(head + text, path)), error);
    });
  }

  it("are checked without the variables of the values", () => {
    const text = `${head}alarms: {slack: $UNSET_WEBHOOK}\ntargets: {A: {rpo: x}}\ncopies: {far: {repository: /far}}`;
    assert.doesNotThrow(() => checkKeyNames(new ConfigurationText(text, path)));
  });
});

describe("suggestions", () => {
  const suggestions: readonly (readonly [text: string, advice: string])[] = [
    ["retention: 30d", "`keep_within: 30d`"],
    ["targets: {A: {retention: 7d}}", "`keep_within: 7d`"],
    ["backup: 10m", "`every: 10m`"],
    ["backup: 0 3 * * *", '`cron: "0 3 * * *"`'],
    ["drill: 14d", "`every: 14d`"],
    ["web: true", "always enabled"],
    ["alarms: https://example.com/hidden", "`webhook: https://example.com/relight`"],
    ["alerts: {}", 'did you mean "alarms"?'],
    ["schedule: 5m", 'under "backup"'],
    ["drill: {schedule: 5m}", '"every" or "cron"'],
    ["keep_daily: 5", 'move it under "retention"'],
    ["keep_days: 5", '"keep_within" under "retention"'],
    ["retention: {keep_hours: 48}", 'did you mean "keep_within"?'],
    ["retention: {daily: 7}", 'did you mean "keep_daily"?'],
    ["targets: {A: {retention: {last: 7}}}", 'did you mean "keep_last"?'],
    ["password_cmd: x", 'did you mean "password_command"?'],
    ["retention: {keep point in time: 2d}", 'did you mean "keep_point_in_time"?'],
    ["inlcude: [A]", 'did you mean "include"?'],
    ["excludes: [A]", 'did you mean "exclude"?'],
  ];
  for (const [text, advice] of suggestions) {
    it(`preserve the meaning of ${text}`, () => {
      assert.throws(
        () => read(text),
        ({ message }: Error) => message.includes(advice) && !message.includes("hidden"),
      );
    });
  }

  it("are not made for a name that is ambiguous or has another meaning", () => {
    const texts = [
      "enclude: [A]",
      "rso: 5m",
      "backup: {daily: true}",
      "no_verify: true",
      "no_drill: true",
      "retention: {keep_first: 1}",
      "retention: {min_repack_size: 1GiB}",
    ];
    for (const text of texts) assert.throws(() => read(text), /unknown key "\w+"; valid keys:/, text);
  });

  it("list the valid keys of a section only once", () => {
    assert.throws(
      () => read("first: 1\nsecond: 2\nretention: {third: 3}"),
      /"first"; valid keys: context.*\n.*"second"; see the valid keys above\n.*"third"; valid keys: every/,
    );
  });
});

describe("warnings", () => {
  it("show the list that a comma-separated value was probably meant to be, and change nothing", () => {
    for (const key of ["include", "exclude", "expect_purges", "expect_deletions"]) {
      assert.match(read(`${key}: TMP_*,LOGS`).warnings.join(), /:3:\d+: .*\["TMP_\*", "LOGS"\]$/);
    }
    assert.deepEqual(read("exclude: TMP_*,LOGS").targets.exclude, ["TMP_*,LOGS"]);
    assert.equal(read("targets:\n  A,B: {rpo: 1m}").warnings.length, 1);
    assert.deepEqual(read("exclude: [TMP_*,LOGS]").warnings, []);
  });

  it("say that password_file overrides password_command, and change nothing", () => {
    const { warnings, repository } = read("password_file: /secret\npassword_command: pass nats");
    assert.match(warnings.join(), /:4:\d+: `password_command` is ignored/);
    assert.deepEqual([repository.passwordFile, repository.passwordCommand], ["/secret", "pass nats"]);
    const copy = "copies:\n  far:\n    repository: /far\n    password_command: pass far\n";
    assert.match(read(`${copy}    password_file: /secret`).warnings.join(), /:6:\d+: `password_command` is ignored/);
    assert.deepEqual(read(`${copy}password_file: /secret`).warnings, []);
  });

  it("point from a long retention interval to keep_within", () => {
    assert.match(read("retention: {every: 30d}").warnings.join(), /keep_within/);
    for (const retention of ["{every: 24h}", "{every: 7d, keep_daily: 30}", "false"]) {
      assert.deepEqual(read(`retention: ${retention}`).warnings, []);
    }
  });
});
