import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { isRelightError } from "../../errors.ts";
import { ConfigurationText } from "./configuration-text.ts";
import { describeSettings } from "./describe-settings.ts";
import { exampleFile } from "./example-file.ts";
import { configurationKind } from "./keys.ts";
import { type AgentSettings, readSettings } from "./settings.ts";

const head = "server: nats://127.0.0.1:4999\nrepository: /backups\n";
const read = (text: string): AgentSettings => readSettings(text, "/etc/relight/relight.yaml");

/** "line:column: text" of each fault. */
function faultsOf(text: string): readonly string[] {
  try {
    read(text);
  } catch (error) {
    assert.ok(isRelightError(error, "CONFIGURATION_INVALID"), String(error));
    return error.message.split("\n").map((line) => line.replace("/etc/relight/relight.yaml:", ""));
  }
  return [];
}

describe("the agent's configuration", () => {
  it("reads replicas only with `verify_replicas`", () => {
    for (const off of ["", "verify_replicas: false", "verify_replicas: {every: never}"]) {
      const { replicas, targets } = read(head + off);
      assert.deepEqual([replicas, targets.verifiesReplicas], [undefined, undefined]);
    }
    const usual = { when: { everyMs: 3_600_000 }, bytes: 2 ** 30, bytesPerSecond: 20 * 2 ** 20 };
    assert.deepEqual(read(`${head}verify_replicas: true`).replicas, usual);
    assert.deepEqual(read(`${head}verify_replicas: {read: 5MiB}`).replicas, { ...usual, bytes: 5 * 2 ** 20 });
    assert.equal(faultsOf(`${head}verify_replicas: {read: 0MiB}`).length, 1);
  });

  it("is complete with an account and a repository", () => {
    const { accounts, repository, targets, backup, verify } = read(head);
    assert.deepEqual(
      [accounts.length, repository, targets.loseAtMostMs, backup, verify.share],
      [1, { repository: "/backups" }, 900_000, { everyMs: 300_000 }, 0.01],
    );
  });

  it("makes backups as often as the strictest target needs", () => {
    const { backup, targets } = read(`${head}targets:\n  ORDERS:\n    rpo: 90s\n`);
    assert.deepEqual([backup, targets.loseAtMostMs], [{ everyMs: 30_000 }, 900_000]);
    assert.equal(read(`${head}backup:\n  cron: 0 * * * *\n`).targets.loseAtMostMs, 7_200_000);
  });

  it("leaves a target of seconds to following", () => {
    assert.deepEqual(read(`${head}rpo: 5s\n`).backup, { everyMs: 300_000 });
    assert.deepEqual(read(`${head}rpo: 3m\ntargets: {A: {rpo: 5s}}\n`).backup, { everyMs: 60_000 });
    assert.deepEqual(read(`${head}rpo: 30s\nbackup: {every: 10min}\n`).backup, { everyMs: 600_000 });
  });

  it("opens and thins out copies like the repository, unless they say otherwise", () => {
    const [near, far] = read(
      `${head}password_file: secret\nretention: {keep_daily: 9}\ncopies:\n  near: {repository: near, every: 1h}\n` +
        "  far: {repository: s3://far, identity: key.txt, cron: 0 3 * * *, keep_weekly: 4}\n",
    ).copies;
    assert.deepEqual(
      [near?.repository, near?.when, near?.policy?.daily],
      [{ repository: "/etc/relight/near", passwordFile: "/etc/relight/secret" }, { everyMs: 3_600_000 }, 9],
    );
    assert.deepEqual(
      [far?.repository, far?.policy?.daily, far?.policy?.weekly],
      [{ repository: "s3://far", identity: ["/etc/relight/key.txt"] }, undefined, 4],
    );
    const kept = read(`${head}retention: {every: never}\ncopies: {near: {repository: near}}`).copies[0];
    assert.deepEqual([kept?.when, kept?.policy], [{ everyMs: 24 * 3_600_000 }, undefined]);
  });

  it("takes paths relative to the file", () => {
    const { repository } = read("server: nats://127.0.0.1:4999\nrepository: backups\npassword_file: ~/secret\n");
    assert.deepEqual(repository, { repository: "/etc/relight/backups", passwordFile: "~/secret" });
  });

  it("finds the program of a credentials command beside the file", () => {
    const head = "server: nats://127.0.0.1:4999\nrepository: /b\nall_accounts: true\nsystem_creds: sys.creds\n";
    assert.deepEqual(
      ["./creds", "../creds --from ./x", "vault read ./x"].map(
        (command) => read(`${head}credentials_command: ${command}\n`).site?.credentialsCommand,
      ),
      ["/etc/relight/creds", "/etc/creds --from ./x", "vault read ./x"],
    );
  });

  it("keeps passwords out of what it prints", () => {
    const { accounts } = read("server: nats://bob:secret@127.0.0.1:4999\nrepository: /b\n");
    assert.deepEqual(
      accounts.map(({ label }) => label),
      ["nats://127.0.0.1:4999"],
    );
  });

  it("means the same in other spellings, and as editors save it", () => {
    const plain = `${head}# Caf\u00e9\u00a0“x”\nrpo: 1h\nrto: 5m\ndrill: {every: never}\nretention:\n  keep_daily: 9\n`;
    const spelled = `${head}rpo: 1\u00a0hour\nrto: PT5M\ndrill: false\nretention: {keepDaily: 9}\nverify: on`;
    for (const other of [spelled, `\ufeff${plain.replaceAll("\n", "\r\n")}`])
      assert.deepEqual(read(other), read(plain));
    const old = read(plain.replaceAll("\n", "\r"));
    assert.deepEqual({ ...old, warnings: [] }, read(plain));
    assert.match(old.warnings.join(), /CR line endings/);
  });

  it("takes variables in every value, and does not print what they hold", () => {
    Object.assign(process.env, { T_NAME: "ORDERS", T_COUNT: "9\n", T_SECRET: "m@rk: #1" });
    const lines = [
      ...["server: nats://127.0.0.1:%{T_PORT:-4999}", "user: $T_NAME", "password: %{T_SECRET}", "tls_ca: ca.pem"],
      ...["repository: /b/%{T_NAME}/$%{x}", "include: [%{T_NAME}, $MQTT]", "retention: {keep_last: %{T_COUNT}}"],
      "password_command: echo %{T_SECRET}",
    ];
    const withVariables = (text: string): string => text.replaceAll("%", "$");
    const { accounts, repository, targets, retention } = read(withVariables(lines.join("\n")));
    const { server, user, password, tlsca } = accounts[0]?.connection ?? {};
    assert.deepEqual(
      [server, user, password, tlsca, targets.streams, retention.policy.last],
      ["nats://127.0.0.1:4999", "ORDERS", "m@rk: #1", "/etc/relight/ca.pem", ["ORDERS", "$MQTT"], 9],
    );
    assert.deepEqual(Object.values(repository), ["/b/ORDERS/%{x}", "echo %{T_SECRET}"].map(withVariables));
    for (const line of ["rpo: $T_SECRET", "listen: $T_SECRET", "backup: {cron: $T_SECRET}", "exclude: %{T_SECRET}"]) {
      assert.match(faultsOf(head + withVariables(line)).join(), /^(?!.*m@rk).*T_SECRET/s);
    }
  });

  it("says what it has understood, and warns of months and minutes that may be mixed up", () => {
    const settings = read(
      `${head}backup: {cron: 0 3 * * *, timezone: Asia/Tokyo}\nverify: false\ndrill: {every: 1M}\n` +
        "retention: {keep_within: 6m, keep_daily: 30}\ncopies: {far: {repository: /c, keep_within: 6M}}",
    );
    assert.deepEqual(
      describeSettings(settings, new Date("2030-01-01T00:00:00Z")).map(({ what, text }) => `${what}: ${text}`),
      [
        "targets: RPO 2 days",
        'backup: cron "0 3 * * *", next runs at 2030-01-02 03:00:00 and 2030-01-03 03:00:00 (Asia/Tokyo)',
        "verify: disabled",
        "drill: runs every 30 days",
        "retention: runs every day and keeps all backups for 6 minutes and one per day for 30 days",
        "copy far: runs every day and keeps all backups for 180 days",
      ],
    );
    assert.match(settings.warnings.join("\n"), /^.*:5:16: "1M" means 30 days.*\n.*:6:26: "6m" means 6 minutes.*$/);
  });

  it("refuses deep nesting of every kind", () => {
    for (const deep of ["[", "{a: ", "- ", "? "]) {
      assert.match(
        faultsOf(`${head}include:\n  ${deep.repeat(50_000)}`).join(),
        /^4:\d+: the YAML is nested more than 200 levels deep$/,
      );
    }
  });

  const wrong: readonly (readonly [text: string, ...faults: readonly (string | RegExp)[]])[] = [
    ["", /^1:1: missing required key "repository"/],
    ["repository: /b\n", /^1:1: no NATS connection is configured/],
    [`${head}rpo: 5m\nRPO: 1h\n`, /^4:1: "rpo" and "RPO" are the same setting/],
    [`${head}targets: {A: {}, A: {}}`, '3:18: duplicate key "A"'],
    [`${head}rpo: 15M\n`, /^3:6: rpo: "15M" means 450 days; .*15min.*15mo/],
    [`${head}rto: 2M\n`, /^3:6: rto: "2M" means 60 days/],
    [`${head}drill: {every: 30M}\n`, /^3:16: every: "30M" means 900 days/],
    [`${head}verify: {every: 5ms}\n`, /^3:17: every: "5ms" is shorter than one second/],
    [`${head}retention: {keep_within: 6m}\n`, /^3:26: a retention period of 6 minutes keeps little more/],
    [`${head}retention: 30d\n`, /^3:12: retention: expected true, false or a map/],
    [`${head}backup: {cron: 0 0 30 2 *}\n`, /^3:16: .* never matches/],
    [`${head}exclude: A, B\n`, /^3:10: exclude: .*use a list: \["A", "B"\]/],
    [`${head}include: []\n`, /^3:10: `include` is an empty list/],
    [`${head}password: secret\n`, /^3:11: `password` is the NATS password/],
    [`${head}token: t\ncreds: a.creds\n`, "3:8: `creds` and `token` are mutually exclusive"],
    [`${head}tls: {ca: ca.pem}\n`, /^3:1: .* similar keys: tls_ca, tls_cert/],
    [`${head}backup:\n\u00a0\u00a0every: 5m\n`, /^4:1: unexpected Unicode space/],
    [`${head}include:\u00a0ORDERS\n`, /^3:9: unexpected Unicode space/],
    [`${head}identity: key.txt\u200b\n`, /^3:18: unexpected invisible character/],
    [`${head}exclude: [“TMP_*”]\n`, /^3:11: unexpected typographic quote/],
    [`${head}backup:\n\tevery: 5m\n`, /^4:1: tabs are not allowed/],
    [`${head}identity: "C:\\backups\\new"\n`, /^3:11: .* in single quotes/],
    ["{\\rtf1\\ansi server: x}", /^1:1: the file is in rich text/],
    [`${head}retension:\n`, '3:1: unknown key "retension"; did you mean "retention"?'],
    [
      `${head}cron: 1 2 3 4 5\n`,
      '3:1: unknown key "cron"; move it under "backup", "verify", "verify_replicas", "drill" or "retention"',
    ],
    [
      `${head}backup:\n  every: 5\n  evry: 1m`,
      '4:10: every: missing unit in duration "5"; add s, m, h or d',
      /^5:3: .*did you mean "every"/,
    ],
    [
      `${head}backup:\n  cron: 61 * * * *\n`,
      /^4:9: cron: invalid cron expression "61 \* \* \* \*": Invalid value for minute: 61/,
    ],
    [`${head}verify:\n  cron: "@daily"\n  timezone: Europe/Berlinn\n`, /^5:13: .*did you mean Europe\/Berlin\?/],
    [`${head}backup:\n  every: 1h\nrpo: 5m\n`, /^4:3: the backup schedule is too infrequent/],
    [`${head}backup:\n  every: 2h\nrpo: 5s\n`, /^4:3: the backup schedule is too infrequent/],
    [`${head}rpo: 4s\n`, /3:6: `rpo` must be at least 5s/],
    [`${head}listen: example:80\n`, /^3:9: listen: .*address/],
    [`${head}web:\n  allow: [restore, delete]\n`, '4:20: allow: expected backup, restore or recover, got "delete"'],
    [
      `${head}copies: {Off Site: {repository: /c}}\n`,
      "3:10: copies: names can only contain lowercase letters, digits and hyphens",
    ],
    [`${head}copies:\n  offsite: {every: 1h}\n`, '4:12: offsite: missing required key "repository"'],
    [`${head}exclude: *_TMP\n`, /^3:10: values that start with \* must be quoted/],
    [`${head}repository: /c\n`, '3:1: duplicate key "repository"'],
    [`${head}heartbeat: $NOT_SET_ANYWHERE\n`, "3:12: heartbeat: environment variable NOT_SET_ANYWHERE is not set"],
    ["context: none-of-this-name\nrepository: /b\n", /^1:10: .*"none-of-this-name"/],
  ];
  for (const [text, ...faults] of wrong) {
    it(`names line and column of what is wrong in ${JSON.stringify(text.replace(head, ""))}`, () => {
      const found = faultsOf(text);
      assert.equal(found.length, faults.length, found.join("\n"));
      for (const [index, fault] of faults.entries()) {
        if (typeof fault === "string") assert.equal(found[index], fault);
        else assert.match(found[index] ?? "", fault);
      }
    });
  }

  it("has an example with every key, whose values are right when they are switched on", () => {
    for (const [, name = ""] of exampleFile().matchAll(/: \$([A-Z_]+)/g))
      process.env[name] = "https://example.com/secret";
    // Comments have one blank after the #, and settings have none or several.
    const text = new ConfigurationText(exampleFile().replace(/^#(?=\w| {2})/gm, ""), "/relight.yaml");
    configurationKind.read(text.root, text);
    text.throwFaults();
  });

  it("is described for editors by schemas/agent.json", () => {
    const file = new URL("../../../schemas/agent.json", import.meta.url);
    const { $schema: _draft, $id: _id, title: _title, ...shipped } = JSON.parse(readFileSync(file, "utf8"));
    assert.deepEqual(shipped, JSON.parse(JSON.stringify(configurationKind.schema)), "npm run docs writes it");
    const schemas = new ShippedSchemas();
    schemas.check("agent", parse(`${head}backup: {every: 5m}\ntargets: {ORDERS: {rpo: 2m}}`));
    schemas.check("agent", parse(`${head}drill: false\nrpo: 1 hour\nretention: {keep-last: $COUNT}`));
    assert.equal(schemas.accepts("agent", parse(`${head}bakup: {}`)), false);
  });
});
