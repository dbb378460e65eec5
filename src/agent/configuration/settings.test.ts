import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { parse } from "yaml";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { isRelightError } from "../../errors.ts";
import { ConfigurationText } from "./configuration-text.ts";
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
  it("is complete with an account and a repository", () => {
    const { accounts, repository, targets, backup, verify } = read(head);
    assert.deepEqual(
      [accounts.length, repository, targets.loseAtMostMs, backup, verify.share],
      [1, { repository: "/backups" }, 900_000, { everyMs: 300_000 }, 0.01],
    );
  });

  it("makes backups as often as the strictest target needs", () => {
    const { backup, targets } = read(`${head}targets:\n  ORDERS:\n    lose at most: 90s\n`);
    assert.deepEqual([backup, targets.loseAtMostMs], [{ everyMs: 30_000 }, 900_000]);
    assert.equal(read(`${head}backup:\n  cron: 0 * * * *\n`).targets.loseAtMostMs, 7_200_000);
  });

  it("opens and thins out copies like the repository, unless they say otherwise", () => {
    const [near, far] = read(
      `${head}password file: secret\nretention: {keep daily: 9}\ncopies:\n  near: {repository: near, every: 1h}\n` +
        "  far: {repository: s3://far, identity: key.txt, cron: 0 3 * * *, keep weekly: 4}\n",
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
    const { repository } = read("server: nats://127.0.0.1:4999\nrepository: backups\npassword file: ~/secret\n");
    assert.deepEqual(repository, { repository: "/etc/relight/backups", passwordFile: "~/secret" });
  });

  it("keeps passwords out of what it prints", () => {
    const { accounts } = read("server: nats://bob:secret@127.0.0.1:4999\nrepository: /b\n");
    assert.deepEqual(
      accounts.map(({ label }) => label),
      ["nats://127.0.0.1:4999"],
    );
  });

  const wrong: readonly (readonly [text: string, ...faults: readonly (string | RegExp)[]])[] = [
    ["", /^1:1: .*"repository" is missing/],
    ["repository: /b\n", /^1:1: no account is named/],
    [`${head}lose-at-most: 5m\n`, '3:1: there is no key "lose-at-most"; did you mean "lose at most"?'],
    [`${head}retension:\n`, '3:1: there is no key "retension"; did you mean "retention"?'],
    [`${head}cron: 1 2 3 4 5\n`, '3:1: "cron" belongs below "backup", "verify", "drill" or "retention"'],
    [
      `${head}backup:\n  every: 5\n  evry: 1m`,
      '4:10: this value: "5" is not a duration',
      /^5:3: .*did you mean "every"/,
    ],
    [
      `${head}backup:\n  cron: 61 * * * *\n`,
      /^4:9: "61 \* \* \* \*" is not a cron pattern: Invalid value for minute: 61/,
    ],
    [`${head}verify:\n  cron: "@daily"\n  time zone: Europe/Berlinn\n`, /^5:14: .*did you mean Europe\/Berlin\?/],
    [`${head}backup:\n  every: 1h\nlose at most: 5m\n`, /^4:3: these backups are too rare/],
    [`${head}listen: example:80\n`, /^3:9: .*is not an address such as/],
    [`${head}page:\n  allow: [restore, delete]\n`, '4:20: "delete" is not restore or recover'],
    [`${head}copies: {Off Site: {repository: /c}}\n`, "3:10: this name needs small letters, digits and hyphens only"],
    [`${head}copies:\n  offsite: {every: 1h}\n`, '4:12: "repository" is missing'],
    [`${head}exclude: *_TMP\n`, /^3:10: a text that begins with \* needs quotes/],
    [`${head}repository: /c\n`, "3:1: this key stands here twice"],
    [`${head}heartbeat: $NOT_SET_ANYWHERE\n`, "3:12: the variable NOT_SET_ANYWHERE is not set"],
    ["context: none-of-this-name\nrepository: /b\n", /^1:10: there is no context "none-of-this-name"/],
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
    process.env.SLACK_WEBHOOK = "https://example.com/slack";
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
    schemas.check("agent", parse(`${head}backup: {every: 5m}\ntargets: {ORDERS: {lose at most: 2m}}`));
    assert.equal(schemas.accepts("agent", parse(`${head}bakup: {}`)), false);
  });
});
