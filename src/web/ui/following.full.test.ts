import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentProcess } from "../../../test/support/agent-process.ts";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { eventually, waitTimeoutMs } from "../../../test/support/eventually.ts";
import { stateOf } from "../../../test/support/following.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { startRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { tokenIn } from "../../../test/support/web-token.ts";
import { freePorts } from "../../drill/servers/free-ports.ts";

describe("the page of followed streams", () => {
  it("shows their moments, stays safe while they are quiet, and turns red when the follower dies", async (t) => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server, store, repository } = story;
    await createStream(server.nc, { name: "SLOW", subjects: ["SLOW"] });
    const bucket = await RawBucket.create(server.nc, "B");
    const [own = 0, port = 0] = await freePorts(2);
    const settings = [`server: ${server.server.url}`, "repository: repository", `listen: ${own}`, "drill: false"];
    const targets = ['targets: {"KV_*": {rpo: 9s}}'];
    await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), [...settings, ...targets]);
    const web = startRelight(server.directory, ["web", "-r", store.address, "--listen", `${port}`]);
    t.after(() => web.child.kill("SIGKILL"));
    await agent.says("following", /KV_B is (polled|backed up in real time)/);
    await bucket.put("k", "overwritten");
    const moment = await story.moment();
    await bucket.put("k", "newest");
    await eventually(async () => assert.equal((await stateOf(repository, "KV_B")).entry.lastSequence, 2));

    await using browser = await openBrowser();
    const page = await browser.newPage();
    page.setDefaultTimeout(waitTimeoutMs);
    const home = `http://127.0.0.1:${port}/`;
    await eventually(() => page.goto(`${home}#token=${tokenIn(server.directory)}`), 500);
    await page.getByRole("link", { name: "KV_B" }).first().click();
    await page.getByText("Continuous backup since").waitFor();
    await page.getByText("newest", { exact: true }).first().click();
    await page.getByRole("button", { name: "Show history" }).click();
    await page.getByRole("list", { name: "Values of k" }).getByText("overwritten").waitFor();
    await page.goto(`${home}#/streams/%24G/KV_B?at=${moment}`);
    await page.getByText("overwritten", { exact: true }).first().waitFor();
    await page.goto(`${home}#/streams/%24G/SLOW`);
    await page.getByText("target 15 min").waitFor();
    assert.equal(await page.getByText("Continuous backup since").count(), 0);

    await page.goto(home);
    const title = page.getByRole("heading", { level: 1 });
    await title.getByText("2 streams are protected").waitFor();
    for (const until = Date.now() + 12_000; Date.now() < until; await sleep(500))
      assert.match((await title.textContent()) ?? "", /2 streams are protected/);
    agent.signal("SIGKILL");
    await title.getByText("Backups are overdue").waitFor();
  });
});
