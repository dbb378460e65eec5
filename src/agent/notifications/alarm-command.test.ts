import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { commandSender } from "./alarm-command.ts";
import type { SentAlarm } from "./messages.ts";

it("an alarm command that takes too long is ended with its whole pipeline", { skip: !existsSync("/proc/self") }, () =>
  inTemporaryDirectory(async (directory) => {
    const command = "true | sh -c 'echo $$ > pid; exec sleep 900'";
    const send = commandSender({ command, directory }, { installation: "", host: "", page: "" }, 2_000);
    const alarm = { id: "test", kind: "test", text: "", hint: "" } as SentAlarm;
    await assert.rejects(send({ began: [alarm], ended: [] }), /timed out after 2 s/);
    const stat = `/proc/${readFileSync(join(directory, "pid"), "utf8").trim()}/stat`;
    // Nobody may collect an orphan in a container.
    await eventually(() => assert.ok(!existsSync(stat) || / Z /.test(readFileSync(stat, "utf8"))));
  }),
);
