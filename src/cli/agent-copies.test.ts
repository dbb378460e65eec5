import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

describe("relight agent with further repositories", () => {
  it("copies the backups to each, and tells once of one that fails, and of its end", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server } = story;
    const init = (name: string): Promise<Repository> => Repository.init(new DiskStore(server.path(name)), undefined);
    const offsite = await init("offsite");
    await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 20);
    const [port = 0] = await freePorts(1);
    await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), [
      ...[`server: ${server.server.url}`, "repository: repository", `listen: ${port}`, "rpo: 20s"],
      ...["drill: {every: never}", "copies: {offsite: {repository: offsite}, lost: {repository: lost}}"],
    ]);
    // On a slow machine, a second backup comes before the copy.
    const { text: copied } = await agent.says("copy", /^copied [1-9]\d* snapshots? to offsite$/);
    assert.equal(copied.split(" ")[1], `${(await offsite.snapshots()).length}`);
    assert.equal((await story.restored({}, offsite)).messages.length, 20);
    await agent.says("trouble", /^copy to lost failed: no repository found at .*lost$/);
    await agent.says("alarm", /^off-site copy lost has never been updated\. Cause: no repository found at .*lost$/);
    await eventually(async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
      assert.match(metrics, /^relight_copy_age_seconds\{copy="offsite"\} \d/m);
    });
    // Backups go on.
    await story.publish("ORDERS", 5);
    await eventually(async () => assert.equal((await story.restored({})).messages.length, 25), 500);

    await init("lost");
    const seen = agent.lines.length;
    agent.signal("SIGHUP");
    await agent.says("copy", /^copied \d+ snapshots? to lost$/, seen);
    await agent.says("alarm-ended", /^Resolved: off-site copy lost has never been updated/, seen);
    const said = agent.lines.map(({ text }) => text);
    assert.equal(said.filter((text) => /^copied .* offsite/.test(text)).length, 1, said.join("\n"));
    const told = agent.lines.filter(({ type, text }) => type === "alarm" && /off-site copy/.test(text));
    assert.equal(told.length, 1, said.join("\n"));
  });
});
