import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parse, stringify } from "yaml";
import { keys } from "../../agent/configuration/keys.ts";
import { list, optional, secretNames, section } from "../../agent/configuration/kinds.ts";
import { receiver } from "../../agent/configuration/receiver.ts";
import { link, text } from "../../agent/configuration/scalars.ts";
import { valuesText } from "./service-files.ts";

describe("the values for the chart", () => {
  it("have no secret of any key in their configuration", () => {
    const names = secretNames(keys);
    for (const name of ["alertmanager", "heartbeat", "password", "slack", "token", "webhook"]) {
      assert.ok(names.includes(name), name);
    }
    const values = valuesText(
      stringify({
        s3_endpoint: "https://s3.example.com",
        alarms: Object.fromEntries(names.map((name) => [name, ["hidden"]])),
      }),
    );
    assert.doesNotMatch(values, /hidden/);
    assert.match(values, /s3\.example\.com/);
    for (const name of names) assert.ok(values.includes(`${name}: $SECRET_${name.toUpperCase()}`), name);
  });

  it("give each secret and each file its own name, also if their keys have the same one", () => {
    const accounts = ["a", "b"].map((name) => ({ password: name, creds: `/${name}.creds` }));
    const values = valuesText(stringify({ accounts }));
    assert.deepEqual(parse(parse(values).configuration).accounts, [
      { password: "$SECRET_PASSWORD", creds: "creds" },
      { password: "$SECRET_PASSWORD_2", creds: "creds-2" },
    ]);
    assert.match(valuesText("accounts:\n  - password: a\n  - Password: b\n"), /Password: \$SECRET_PASSWORD_2/);
    assert.match(values, /=creds=\/a\.creds .*=creds-2=\/b\.creds/);
  });

  it("know a new receiver for a secret by its kind alone", () => {
    const added = {
      pager: optional(list(receiver), "", ""),
      link: optional(link, "", ""),
      team: optional(text, "", ""),
    };
    assert.deepEqual(secretNames({ alarms: optional(section(added), "", "") }), ["pager"]);
  });
});
