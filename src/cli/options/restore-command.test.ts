import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import type { Environment } from "../../jetstream/connection/file-reference.ts";
import { buildProgram, everyCommand } from "../build-program.ts";
import { restoreCommand } from "./restore-command.ts";
import type { TypedOption } from "./typed-options.ts";
import { recordTypedOptions, typedOptions } from "./typed-options.ts";

/** The options of a command line. The command does not run. */
function optionsOf(line: string): readonly TypedOption[] {
  const program = buildProgram();
  recordTypedOptions(everyCommand(program));
  for (const command of everyCommand(program)) if (command.commands.length === 0) command.action(() => {});
  program.parse(line.split(" "), { from: "user" });
  return typedOptions();
}

describe("the command that restores a safety backup", () => {
  const account = buildProgram().commands.find((one) => one.name() === "account");
  const restore = account?.commands.find((one) => one.name() === "restore");
  const home = { HOME: "/nowhere" };
  const made = (words: string, environment: Environment = home, anew = false): string => {
    assert.ok(restore);
    return restoreCommand(restore, optionsOf(words), environment)("/safe/ORDERS", "skip", anew);
  };
  const back = "relight stream restore /safe/ORDERS --if-exists skip";

  it("connects to the same account from any directory, without the flags of the first restore", () => {
    const typed = "-s nats://h:4222 account restore ./all --if-exists replace --replicas 1 --creds x.creds --json";
    assert.equal(made(typed), `${back} --server nats://h:4222 --creds ${resolve("x.creds")}`);
    assert.equal(made(typed, home, true), `${back} --replicas 1 --server nats://h:4222 --creds ${resolve("x.creds")}`);
    assert.equal(made("account restore all"), `${back} --server nats://127.0.0.1:4222`);
    assert.equal(made("account restore all --context=prod"), `${back} --context prod`);
  });

  it("names a configured copy and its file, and no other repository", () => {
    const command = buildProgram().commands.find((one) => one.name() === "restore") ?? assert.fail();
    command.setOptionValue("copy", "offsite").setOptionValue("repository", "/offsite");
    const typed = optionsOf("restore latest ORDERS --copy offsite --context prod");
    const environment = { ...home, RELIGHT_CONFIG: "/etc/other.yaml", RELIGHT_REPOSITORY: "/main" };
    assert.match(
      restoreCommand(command, typed, environment, ["latest", "ORDERS"])("/safe", "skip", true),
      /^relight restore latest ORDERS --if-exists skip --copy offsite --\S*config \/etc\/other.yaml --context prod$/,
    );
  });

  it("repeats a restore from a repository that made a new stream", () => {
    const fromRepository = buildProgram().commands.find((one) => one.name() === "restore");
    assert.ok(fromRepository);
    const repeated = (words: string, environment: Environment = home): string =>
      restoreCommand(fromRepository, optionsOf(words), environment, ["latest", "ORDERS"])(
        "/tmp/x/ORDERS",
        "replace",
        true,
      );
    const again = "relight restore latest ORDERS --if-exists replace";
    const local = "--server nats://127.0.0.1:4222";
    assert.equal(
      repeated("restore latest ORDERS -r ./r --last-seq 5 --json"),
      `${again} --repository ${resolve("r")} --last-seq 5 ${local}`,
    );
    assert.equal(
      repeated("restore latest ORDERS --as A", { ...home, RELIGHT_REPOSITORY: "s3://b/p" }),
      `${again} --as A --repository s3://b/p ${local}`,
    );
  });

  it("names the account and the store of a safety snapshot, if the system account opens it", () => {
    const fromRepository = buildProgram().commands.find((one) => one.name() === "restore") ?? assert.fail();
    fromRepository.setOptionValue("signingKeys", "/keys");
    const words = "restore latest A/S -r s3://b --s3-endpoint http://store --signing-keys /keys --replicas 1";
    assert.equal(
      restoreCommand(fromRepository, optionsOf(words), home)(
        { snapshot: "5f1c", stream: "S", account: "A@hub" },
        "skip",
        false,
      ),
      "relight restore 5f1c A@hub/S --if-exists skip --repository s3://b --s3-endpoint http://store --signing-keys /keys " +
        "--server nats://127.0.0.1:4222",
    );
  });

  it("repeats every value of a flag that takes several, and no value as a flag", () => {
    const fromRepository = buildProgram().commands.find((one) => one.name() === "restore") ?? assert.fail();
    const typed = optionsOf("restore latest -r s3://b --account-context a b -- --creds");
    assert.equal(
      restoreCommand(fromRepository, typed, home)("/safe/ORDERS", "skip", false),
      `${back} --account-context a --account-context b --server nats://127.0.0.1:4222`,
    );
  });

  it("takes the connection from the environment, and hides secrets", () => {
    const environment = { ...home, NATS_URL: "nats://h", NATS_USER: "app", NATS_PASSWORD: "hidden" };
    assert.equal(made("account restore all", environment), `${back} --server nats://h --user app`);
    const words = "account restore all -s nats://a:hidden@one,b:hidden@two --user hidden";
    assert.equal(made(words), `${back} --server nats://...@one,...@two --user ...`);
    assert.equal(
      made("account restore all --password hidden --user app"),
      `${back} --password ... --user app --server nats://127.0.0.1:4222`,
    );
  });
});
