import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { it } from "node:test";
import { Command } from "commander";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

import { openRepositoryFromFlags } from "./open-sites.ts";
import { recordTypedOptions } from "./typed-options.ts";

it("a wrong password gets another try, and --password is explained once", (context) =>
  inTemporaryDirectory(async (directory) => {
    await Repository.init(new DiskStore(directory), { password: "right" });
    const terminal = Object.assign(new PassThrough(), { isTTY: true });
    const answers = ["wrong\n", "right\n"];
    let said = "";
    context.mock.getter(process, "stdin", () => terminal);
    context.mock.method(process.stderr, "write", (text: string) => {
      said += text;
      if (text.startsWith("Enter")) setImmediate(() => terminal.write(answers.shift() ?? "\n"));
      return true;
    });
    const command = new Command().option("--password <text>");
    recordTypedOptions([command]);
    command.parse(["--password", "right"], { from: "user" });
    delete process.env.RELIGHT_PASSWORD;
    await openRepositoryFromFlags({ repository: directory });
    assert.match(said, /^--password is .* NATS user.*\nEnter.*\n.*Try again\.\nEnter.*\n$/);
  }));
