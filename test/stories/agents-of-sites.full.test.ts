import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../support/agent-process.ts";
import { type Place, SharedRepository, write } from "../support/sites.ts";

describe("agents of two sites with the same names", () => {
  it("ST-30: the second one gets its own site at once, and asks whether it is one", async () => {
    await using shared = await SharedRepository.start();
    const eu = await shared.place("nats-0");
    const us = await shared.place("nats-0");
    const start = (name: string, { url }: Place): AgentProcess =>
      new AgentProcess(shared.directory, join(shared.directory, `${name}.yaml`), [
        `server: ${url}`,
        `repository: ${shared.address}`,
        "rpo: 3h",
        "drill: false",
        "listen: 127.0.0.1:0",
      ]);
    await write(eu.url, ["order"]);
    await using first = start("eu", eu);
    await first.says("backup");
    // So far it looks like the first site after a total loss.
    await write(us.url, ["payment"], "PAYMENTS");
    await using second = start("us", us);
    await second.says("backup");
    assert.deepEqual(await shared.stored("nats-0-2", "latest", "PAYMENTS"), ["payment"]);
    await second.says("alarm", /two sets of servers claim to be site nats-0/);
    await shared.ends(0, undefined, "site keep nats-0");
    await second.says("alarm-ended", /two sets of servers/);
  });
});
