import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { Command } from "commander";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { accountChoiceOf } from "./account-choice.ts";
import { addConnectionOptions } from "./connection-options.ts";

it("an account counts as chosen by a flag only if no variable or selected context supplies the user", (t) =>
  inTemporaryDirectory(async (home) => {
    const { env } = process;
    t.after(() => Object.assign(process, { env }));
    const choiceOf = (words: readonly string[], variables = {}) => {
      process.env = { XDG_CONFIG_HOME: home, ...variables };
      const command = addConnectionOptions(new Command()).option("--map-account <pair>");
      return accountChoiceOf(command.parse(words, { from: "user" }));
    };
    const server = ["--server", "nats.invalid"];
    assert.equal(choiceOf([]), "default");
    assert.equal(choiceOf(["--context", "", "--timeout", "1s"]), "default");
    assert.equal(choiceOf(server), "flag");
    assert.equal(choiceOf([], { NATS_URL: "nats.invalid" }), "variable");
    for (const name of ["NATS_CONTEXT", "NATS_CREDS", "NATS_USER"])
      assert.equal(choiceOf(server, { [name]: "shop" }), "variable", name);

    await mkdir(join(home, "nats"));
    await writeFile(join(home, "nats", "context.txt"), "shop");
    assert.equal(choiceOf(server), "default");
    assert.equal(choiceOf(["--no-context"]), "default");
    assert.equal(choiceOf([...server, "--no-context"]), "flag");
    assert.equal(choiceOf(["--server", "user:dummy@nats.invalid"]), "flag");
    for (const flag of [
      "context",
      "creds",
      "user",
      "token",
      "nkey",
      "jwt",
      "js-domain",
      "js-api-prefix",
      "map-account",
    ])
      assert.equal(choiceOf([`--${flag}`, "bank"], { NATS_CONTEXT: "shop" }), "flag", flag);
  }));
