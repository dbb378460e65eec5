import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { ConfigurationText } from "./configuration-text.ts";
import { exampleFile } from "./example-file.ts";
import { readFileTargets } from "./for-commands.ts";
import { configurationKind } from "./keys.ts";
import { type AgentSettings, readSettings } from "./settings.ts";

const path = "/etc/relight/relight.yaml";
const head = "server: nats://127.0.0.1:4999\nrepository: /backups\n";
const read = (text: string): AgentSettings => readSettings(head + text, path);

const readSample = (name: string): string =>
  readFileSync(new URL(`../../../testdata/released/configuration/${name}`, import.meta.url), "utf8");

/** Independent of the key definitions, so that a wrong alias fails. */
const renames: Readonly<Record<string, string>> = {
  "lose at most": "rpo",
  "back within": "rto",
  streams: "include",
  "time zone": "timezone",
  "keep moments": "keep_point_in_time",
  page: "web",
  "sign in": "users_file",
  certificate: "tls_cert",
  "certificate key": "tls_key",
  "behind proxy": "public_url",
};

const toSnakeCase = (text: string): string =>
  text.replace(/(?<=^ *)[a-z][a-z\d ]*(?=:)/gm, (name) => renames[name] ?? name.replaceAll(" ", "_"));

function readValues(content: string): unknown {
  const text = new ConfigurationText(content, path);
  const values = configurationKind.read(text.root, text);
  text.throwFaults();
  assert.deepEqual(text.warnings, []);
  return values;
}

describe("configuration files of release 1.2.0", () => {
  for (const name of ["SLACK_WEBHOOK", "NATS_PASSWORD", "NATS_TOKEN"]) process.env[name] = "https://example.com/secret";

  it("have the same value for every key as their snake_case twins", () => {
    const released = readSample("example.yaml");
    assert.deepEqual(readValues(released), readValues(toSnakeCase(released)));
  });

  for (const [name, releasedSettings] of Object.entries(JSON.parse(readSample("settings.json")))) {
    it(`${name} and its twin produce the settings that 1.2.0 produced`, () => {
      const settings = readSettings(readSample(name), path);
      assert.partialDeepStrictEqual(JSON.parse(JSON.stringify(settings)), releasedSettings);
      // The example sets every key, so its repository and its copy each have two password sources.
      const places = name === "example-compatible.yaml" ? ["21:19", "70:23"] : [];
      const warning = "`password_command` is ignored because `password_file` is also set; remove one of them";
      assert.deepEqual(
        settings.warnings,
        places.map((place) => `${path}:${place}: ${warning}`),
      );
      assert.deepEqual(readSettings(toSnakeCase(readSample(name)), path), settings);
    });
  }

  it("match the JSON Schema, which lists only the new names", () => {
    const released = readSample("example.yaml");
    const hyphenated = released.replace(/(?<=^ *[a-z][a-z\d ]*) (?=[a-z ]+:)/gm, "-");
    for (const text of [released, hyphenated, toSnakeCase(released)]) new ShippedSchemas().check("agent", parse(text));
    const listed = Object.keys(configurationKind.schema.properties as object);
    assert.deepEqual(
      listed.filter((name) => name.includes(" ") || name in renames),
      [],
    );
  });
});

describe("key names", () => {
  it("are snake_case in the example, which points to the JSON Schema", () => {
    const example = exampleFile();
    const keyLines = example.replace(/^#(?=\w| {2})/gm, "");
    assert.equal(toSnakeCase(keyLines), keyLines);
    const [, schemaUrl = ""] = /^# yaml-language-server: \$schema=(.+)/.exec(example) ?? [];
    assert.match(readFileSync(new URL(schemaUrl), "utf8"), /"rpo"/);
  });

  it("cannot be set under two spellings, also for commands that read only some keys", () => {
    const both = "streams: [A]\ninclude: [B]";
    assert.throws(() => read(both), /4:1: "streams" and "include" are the same setting/);
    assert.throws(() => readFileTargets(new ConfigurationText(both, path)), /"streams" and "include"/);
    assert.throws(() => read("web: {tls_cert: a, certificate: b}"), /"tls_cert" and "certificate"/);
    assert.throws(() => read("password file: a\npassword_file: b"), /"password file" and "password_file"/);
  });

  it("keep a former name inside its own section", () => {
    assert.throws(() => read("certificate: a"), /move it under "web"/);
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
    const { warnings, repository } = read("password file: /secret\npassword command: pass nats");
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
