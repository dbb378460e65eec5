import assert from "node:assert/strict";
import { it } from "node:test";
import { parse } from "yaml";
import { fileText, moreKeys, placeKeys, withPasswordVariables } from "./answers.ts";
import { valuesText } from "./service-files.ts";

it("setup refers to the password file or command of the environment, unless a flag specifies a key", () => {
  const keysFor = (flags: object, environment: NodeJS.ProcessEnv): unknown => {
    const { password_file, password_command } = placeKeys("/backups", withPasswordVariables(flags, environment));
    return [password_file, password_command];
  };
  assert.deepEqual(keysFor({}, { RELIGHT_PASSWORD_FILE: "/secret" }), ["/secret", undefined]);
  assert.deepEqual(keysFor({}, { RELIGHT_PASSWORD_COMMAND: "pass x" }), [undefined, "pass x"]);
  assert.deepEqual(keysFor({ passwordCommand: "pass y" }, { RELIGHT_PASSWORD_FILE: "/secret" }), [undefined, "pass y"]);
});

it("setup writes snake_case keys, and moves their files into a Secret", () => {
  const text = fileText({
    server: { server: "nats://127.0.0.1:4999" },
    place: placeKeys("s3://backups", { passwordFile: "/password", s3Endpoint: "http://127.0.0.1:9000" }),
    alarms: {},
    more: moreKeys({ systemCreds: "/sys.creds", allAccounts: true, signingKeys: "/keys" }),
    webUser: "alice",
  });
  assert.deepEqual(parse(parse(valuesText(text)).configuration), {
    server: "nats://127.0.0.1:4999",
    repository: "s3://backups",
    s3_endpoint: "http://127.0.0.1:9000",
    password_file: "password-file",
    system_creds: "system-creds",
    all_accounts: true,
    rpo: "15m",
    web: { users_file: "users-file", allow: ["restore"] },
  });
});
